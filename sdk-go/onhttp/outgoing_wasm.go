package onhttp

import (
	"fmt"
	"net/http"
	"os"
	"unicode/utf8"

	"numax.dev/sdk/internal/bind/numax_runtime_request_handler"
	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bodies"
	"numax.dev/sdk/internal/headers"
	"numax.dev/sdk/internal/wit/types"
)

// outgoing is the answer in the host.
type outgoing struct {
	param *wasi_http_types.ResponseOutparam
	bodies.Writer
}

func (o *outgoing) Head(status int, header http.Header) {
	fields := wasi_http_types.MakeFields()
	for name, values := range header {
		for _, value := range values {
			// A name that is not UTF-8 would trap at the border.
			if !utf8.ValidString(name) || fields.Append(name, []byte(value)).IsErr() {
				fmt.Fprintf(os.Stderr, "http: the header %q was left out: the host does not accept it\n", name)
			}
		}
	}
	response := wasi_http_types.MakeOutgoingResponse(fields) // takes the fields
	if status != http.StatusOK && response.SetStatusCode(uint16(status)).IsErr() {
		fmt.Fprintf(os.Stderr, "http: %d is no status; answering 500\n", status)
		response.SetStatusCode(http.StatusInternalServerError)
	}
	o.Writer = bodies.NewWriter(response.Body())
	answer := types.Ok[*wasi_http_types.OutgoingResponse, wasi_http_types.ErrorCode](response)
	wasi_http_types.ResponseOutparamSet(o.param, answer) // takes both
}

// returned is an answer that the export returns if it is whole. Any other goes through the outparam.
type returned struct {
	outgoing
	response types.Option[numax_runtime_request_handler.Response]
}

// Whole leaves an unusual status or header to Head, which reports what the host refuses.
func (r *returned) Whole(status int, header http.Header, body []byte) bool {
	lines, ok := headers.Format(header)
	if !ok || status > 599 {
		return false
	}
	r.response = types.Some(numax_runtime_request_handler.Response{Status: uint16(status), Headers: lines, Body: body, Unused: r.param})
	return true
}
