package outbound

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"numax.dev/sdk/internal/bind/wasi_http_outgoing_handler"
	wasi "numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bodies"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/wait"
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

// Timeouts are those of wasi:http. Three equal values limit the whole exchange. Zero leaves it to the context's deadline, and
// without one to the host.
type Timeouts struct{ Connect, FirstByte, BetweenBytes time.Duration }

func (t Timeouts) options(ctx context.Context) *wasi.RequestOptions {
	if deadline, ok := ctx.Deadline(); ok {
		// Later than the context, so that the caller gets the context's error.
		silence := time.Until(deadline.Add(time.Minute))
		t.FirstByte = cmp.Or(t.FirstByte, silence)
		t.BetweenBytes = cmp.Or(t.BetweenBytes, silence)
	}
	options := wasi.MakeRequestOptions()
	if t.Connect > 0 {
		options.SetConnectTimeout(types.Some(uint64(t.Connect)))
	}
	if t.FirstByte > 0 {
		options.SetFirstByteTimeout(types.Some(uint64(t.FirstByte)))
	}
	if t.BetweenBytes > 0 {
		options.SetBetweenBytesTimeout(types.Some(uint64(t.BetweenBytes)))
	}
	return options
}

// Send makes one round trip. It ends the turn.
func Send(request *http.Request, timeouts Timeouts) (*http.Response, error) {
	ctx := request.Context()
	content, err := readBody(request)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	} else if err != nil {
		return nil, err
	}
	outgoing := head(request, len(content))
	if outgoing == nil {
		return nil, errInvalid
	}
	// The host would send an empty body without a length in chunks.
	var body bodies.Writer
	if len(content) > 0 {
		body = bodies.NewWriter(outgoing.Body())
		body.Wait = func(ready *bodies.Pollable) error { return wait.For(ctx, ready) }
	}
	sent := wasi_http_outgoing_handler.Handle(outgoing, types.Some(timeouts.options(ctx))) // takes both
	if len(content) > 0 {
		// The answer says why a body was not taken.
		body.Finish(sent.IsOk() && body.Write(content) == nil)
	}
	if sent.IsErr() {
		return nil, errInvalid
	}
	defer sent.Ok().Drop()
	if err := wait.For(ctx, sent.Ok().Subscribe()); err != nil {
		return nil, err
	}
	answer := sent.Ok().Get().Some().Ok()
	if answer.IsErr() {
		return nil, failed(request.URL.Scheme+"://"+request.URL.Host, answer.Err().Tag())
	}
	return receive(request, answer.Ok()), nil
}

// readBody reads and closes a request's body.
func readBody(request *http.Request) ([]byte, error) {
	if request.Body == nil {
		return nil, nil
	}
	// Closing a pipe ends a read that waits for its writer.
	stop := context.AfterFunc(request.Context(), func() { request.Body.Close() })
	content, err := io.ReadAll(request.Body)
	if stop() {
		request.Body.Close()
	}
	if err == nil && request.ContentLength > 0 && request.ContentLength != int64(len(content)) {
		err = call.Invalid("ContentLength is %d, but the body has %d bytes", request.ContentLength, len(content))
	}
	return content, err
}

// head is nil if the host does not take a part of it. Texts that are not UTF-8 would trap at the border.
func head(request *http.Request, length int) *wasi.OutgoingRequest {
	method, url, fields, good := cmp.Or(request.Method, "GET"), request.URL, wasi.MakeFields(), true
	for name, values := range request.Header {
		for _, value := range values {
			if name == "User-Agent" && value == "" { // net/http's way to send none
				continue
			}
			good = good && utf8.ValidString(name) && fields.Append(name, []byte(value)).IsOk()
		}
	}
	if _, ok := request.Header["User-Agent"]; !ok {
		fields.Append("user-agent", []byte("Go-http-client/1.1"))
	}
	fields.Delete("content-length")
	if length > 0 || method == "POST" || method == "PUT" || method == "PATCH" {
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

// timeout is an error for which os.IsTimeout and net.Error report a timeout.
type timeout struct{ error }

func (t timeout) Unwrap() error { return t.error }
func (timeout) Timeout() bool   { return true }
func (timeout) Temporary() bool { return true }

func failed(origin string, code uint8) error {
	switch code {
	case wasi.ErrorCodeHttpRequestUriInvalid:
		return errInvalid
	case wasi.ErrorCodeHttpRequestDenied:
		return &call.Error{Kind: call.ErrDenied, Detail: fmt.Sprintf("network.outbound = [%q]", origin)}
	case wasi.ErrorCodeDestinationIpProhibited:
		return &call.Error{Kind: call.ErrDenied, Detail: "the address of " + origin + "; see the node's log"}
	}
	err := &call.Error{Kind: call.ErrUnavailable, Detail: origin + ": " + cmp.Or(reasons[code], fmt.Sprint("wasi:http error ", code))}
	if code == wasi.ErrorCodeDnsTimeout || code == wasi.ErrorCodeConnectionTimeout || code == wasi.ErrorCodeHttpResponseTimeout {
		return timeout{err}
	}
	return err
}
