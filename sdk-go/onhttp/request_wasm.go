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

// receive is the request as net/http's server would make it. The body is never nil.
func receive(in *wasi_http_types.IncomingRequest) (*http.Request, *bodies.Reader, error) {
	body := bodies.NewReader(in.Consume())
	method := in.Method()
	name := ""
	if t := int(method.Tag()); t < len(methods) {
		name = methods[t]
	} else {
		name = method.Other()
	}
	target := in.PathWithQuery().SomeOr("/")
	address, err := url.ParseRequestURI(target)
	if err != nil {
		return nil, body, err
	}
	if err := body.Fill(smallRequest); err != nil {
		return nil, body, err
	}
	request := &http.Request{
		Method: name, URL: address, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: body,
	}
	fields := in.Headers()
	for _, field := range fields.Entries() {
		request.Header.Add(field.F0, string(field.F1))
	}
	fields.Drop()
	request.Host = in.Authority().SomeOr(request.Header.Get("Host"))
	request.Header.Del("Host")
	request.RequestURI = target
	request.ContentLength = -1
	if body.IsEmpty() {
		request.ContentLength, request.Body = 0, http.NoBody
	} else if n, err := strconv.ParseInt(request.Header.Get("Content-Length"), 10, 64); err == nil && n >= 0 {
		request.ContentLength = n
	}
	return request, body, nil
}
