package fetch

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"unicode/utf8"

	"numax.dev/sdk/internal/bind/wasi_http_outgoing_handler"
	wasi "numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bodies"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/wit/types"
)

var errInvalid = call.Invalid("the request has a URL, a method or a header that cannot be sent")

var reasons = map[uint8]string{
	wasi.ErrorCodeDnsTimeout:              "looking up its name took too long",
	wasi.ErrorCodeDnsError:                "its name has no address",
	wasi.ErrorCodeDestinationIpUnroutable: "there is no route to it",
	wasi.ErrorCodeConnectionRefused:       "the connection was refused",
	wasi.ErrorCodeConnectionTimeout:       "connecting took too long",
	wasi.ErrorCodeConnectionLimitReached:  "the module has too many connections",
	wasi.ErrorCodeTlsProtocolError:        "the TLS handshake failed",
	wasi.ErrorCodeTlsCertificateError:     "its certificate is not trusted",
	wasi.ErrorCodeHttpResponseTimeout:     "its answer took too long",
}

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	var content []byte
	if request.Body != nil {
		defer request.Body.Close()
		var err error
		if content, err = io.ReadAll(request.Body); err != nil {
			return nil, err
		}
	}
	outgoing := head(request, len(content))
	if outgoing == nil {
		return nil, errInvalid
	}
	body, options := bodies.NewWriter(outgoing.Body()), wasi.MakeRequestOptions()
	if limit := types.Some(uint64(t.timeout)); t.timeout > 0 {
		options.SetConnectTimeout(limit)
		options.SetFirstByteTimeout(limit)
		options.SetBetweenBytesTimeout(limit)
	}
	sent := wasi_http_outgoing_handler.Handle(outgoing, types.Some(options)) // takes both
	// The answer says why a body was not taken.
	body.Finish(sent.IsOk() && body.Write(content) == nil)
	if sent.IsErr() {
		return nil, errInvalid
	}
	defer sent.Ok().Drop()
	ready := sent.Ok().Subscribe()
	ready.Block()
	ready.Drop()
	answer := sent.Ok().Get().Some().Ok()
	if answer.IsErr() {
		return nil, failed(request.URL.Scheme+"://"+request.URL.Host, answer.Err().Tag())
	}
	return receive(request, answer.Ok()), nil
}

// head is nil if the host does not take a part of it. Texts that are not UTF-8 would trap at the border.
func head(request *http.Request, length int) *wasi.OutgoingRequest {
	method, url, fields, good := cmp.Or(request.Method, "GET"), request.URL, wasi.MakeFields(), true
	for name, values := range request.Header {
		for _, value := range values {
			good = good && utf8.ValidString(name) && fields.Append(name, []byte(value)).IsOk()
		}
	}
	if length > 0 || method != "GET" && method != "HEAD" {
		fields.Delete("content-length")
		fields.Append("content-length", []byte(strconv.Itoa(length)))
	}
	outgoing := wasi.MakeOutgoingRequest(fields) // takes the fields
	if good && utf8.ValidString(method+" "+url.Scheme+" "+url.Host+" "+url.RequestURI()) &&
		outgoing.SetMethod(wasi.MakeMethodOther(method)).IsOk() &&
		outgoing.SetScheme(types.Some(wasi.MakeSchemeOther(url.Scheme))).IsOk() &&
		outgoing.SetAuthority(types.Some(url.Host)).IsOk() &&
		outgoing.SetPathWithQuery(types.Some(url.RequestURI())).IsOk() {
		return outgoing
	}
	outgoing.Drop()
	return nil
}

func receive(request *http.Request, in *wasi.IncomingResponse) *http.Response {
	defer in.Drop()
	status, fields := int(in.Status()), in.Headers()
	defer fields.Drop()
	response := &http.Response{
		Status: fmt.Sprint(status, " ", http.StatusText(status)), StatusCode: status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, ContentLength: -1, Body: answerBody{bodies.NewReader(in.Consume()), request.URL.Host}, Request: request,
	}
	for _, field := range fields.Entries() {
		response.Header.Add(field.F0, string(field.F1))
	}
	return response
}

// answerBody fails as its request would.
type answerBody struct {
	io.ReadCloser
	host string
}

func (b answerBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = &call.Error{Kind: call.ErrUnavailable, Detail: b.host + ": the answer broke off: " + err.Error()}
	}
	return n, err
}

func failed(origin string, code uint8) error {
	switch code {
	case wasi.ErrorCodeHttpRequestUriInvalid:
		return errInvalid
	case wasi.ErrorCodeHttpRequestDenied:
		return &call.Error{Kind: call.ErrDenied, Detail: fmt.Sprintf("network.outbound = [%q]", origin)}
	case wasi.ErrorCodeDestinationIpProhibited:
		return &call.Error{Kind: call.ErrDenied, Detail: "the address of " + origin + "; see the node's log"}
	}
	return &call.Error{Kind: call.ErrUnavailable, Detail: origin + ": " + cmp.Or(reasons[code], fmt.Sprint("wasi:http error ", code))}
}
