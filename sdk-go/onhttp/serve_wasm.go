package onhttp

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	"numax.dev/sdk/internal/answer"
	"numax.dev/sdk/internal/bind/numax_runtime_request_handler"
	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bodies"
	"numax.dev/sdk/internal/guest"
	"numax.dev/sdk/internal/headers"
	"numax.dev/sdk/internal/wit/types"
)

func init() { guest.Serve, guest.ServeWhole = serve, serveWhole }

// serve answers a request of wasi:http.
func serve(in *wasi_http_types.IncomingRequest, out *wasi_http_types.ResponseOutparam) {
	defer in.Drop()
	body := bodies.NewReader(in.Consume())
	defer body.Close()
	var request http.Request
	err := receive(&request, in, body)
	dispatch(&request, err, &outgoing{param: out})
}

// serveWhole answers a request that the host passes in one call.
func serveWhole(method, url string, lines, body []byte, out *wasi_http_types.ResponseOutparam) types.Option[numax_runtime_request_handler.Response] {
	_, url, _ = strings.Cut(url, "://")
	path := strings.IndexByte(url, '/')
	request := http.Request{Method: method, Host: url[:path], RequestURI: url[path:], Header: headers.Parse(string(lines))}
	if len(body) > 0 {
		request.Body = io.NopCloser(bytes.NewReader(body))
	}
	to := &returned{outgoing: outgoing{param: out}}
	dispatch(&request, complete(&request), to)
	return to.response
}

// dispatch calls the app's handler, or answers with 400 if the request has an error.
func dispatch(request *http.Request, err error, to answer.Sink) {
	handler, is := guest.Here.HTTP.(http.Handler)
	if !is {
		handler = http.NotFoundHandler() // onhttp is imported, and nothing was registered
	}
	if err != nil {
		*request = http.Request{}
		handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, err.Error(), http.StatusBadRequest) })
	}
	answer.Serve(handler, request, to)
}
