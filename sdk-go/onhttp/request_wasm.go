package onhttp

import (
	"net/http"
	"net/url"
	"strconv"

	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bodies"
)

// methods are in the order of the WIT variant; the last case is any other.
var methods = [...]string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"}

// smallRequest is read before the handler runs: reading it there would end the handler's turn.
const smallRequest = 1 << 20

// receive reads a request of wasi:http.
func receive(request *http.Request, in *wasi_http_types.IncomingRequest, body *bodies.Reader) error {
	if method := in.Method(); int(method.Tag()) < len(methods) {
		request.Method = methods[method.Tag()]
	} else {
		request.Method = method.Other()
	}
	request.RequestURI = in.PathWithQuery().SomeOr("/")
	if err := body.Fill(smallRequest); err != nil {
		return err
	}
	if !body.IsEmpty() {
		request.Body = body
	}
	request.Header = http.Header{}
	fields := in.Headers()
	for _, field := range fields.Entries() {
		request.Header.Add(field.F0, string(field.F1))
	}
	fields.Drop()
	request.Host = in.Authority().SomeOr(request.Header.Get("Host"))
	request.Header.Del("Host")
	return complete(request)
}

// complete derives the other fields from RequestURI, Header and Body, as net/http's server would. Body is nil if it is empty.
func complete(request *http.Request) (err error) {
	request.Proto, request.ProtoMajor, request.ProtoMinor = "HTTP/1.1", 1, 1
	if request.Body == nil {
		request.Body = http.NoBody
	} else if n, err := strconv.ParseInt(request.Header.Get("Content-Length"), 10, 64); err == nil && n >= 0 {
		request.ContentLength = n
	} else {
		request.ContentLength = -1
	}
	request.URL, err = url.ParseRequestURI(request.RequestURI)
	return err
}
