package outbound

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strconv"
	"sync"

	wasi "numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bodies"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/wait"
)

// receive converts a response, and drops it.
func receive(request *http.Request, in *wasi.IncomingResponse) *http.Response {
	defer in.Drop()
	status, fields := int(in.Status()), in.Headers()
	defer fields.Drop()
	response := &http.Response{
		Status: fmt.Sprint(status, " ", http.StatusText(status)), StatusCode: status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, ContentLength: -1, Body: http.NoBody, Request: request,
	}
	for _, field := range fields.Entries() {
		response.Header.Add(field.F0, string(field.F1))
	}
	if length, err := strconv.ParseUint(response.Header.Get("Content-Length"), 10, 63); err == nil {
		response.ContentLength = int64(length)
	}
	switch {
	case request.Method == http.MethodHead:
	case status == http.StatusNoContent || status == http.StatusNotModified:
		response.ContentLength = 0
	case response.ContentLength != 0:
		response.Body = newBody(request, bodies.NewReader(in.Consume()))
	}
	return response
}

// body is a response body that ends with its request's context. One goroutine may close it while another reads.
type body struct {
	mutex  sync.Mutex
	reader *bodies.Reader
	ctx    context.Context
	cancel context.CancelCauseFunc
	host   string
	err    error
}

func newBody(request *http.Request, reader *bodies.Reader) *body {
	ctx, cancel := context.WithCancelCause(request.Context())
	reader.Wait = func(ready *bodies.Pollable) error { return wait.For(ctx, ready) }
	b := &body{reader: reader, ctx: ctx, cancel: cancel, host: request.URL.Host}
	// A reused instance would otherwise keep the connection of a body that the program has forgotten.
	runtime.AddCleanup(b, func(reader *bodies.Reader) { reader.Close() }, reader)
	return b
}

func (b *body) Read(p []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.reader.Read(p)
	if err == nil {
		return n, nil
	}
	if err != io.EOF && b.ctx.Err() == nil {
		err = &call.Error{Kind: call.ErrUnavailable, Detail: b.host + ": the answer broke off: " + err.Error()}
	}
	b.err = err
	b.cancel(err)
	b.reader.Close()
	return n, err
}

func (b *body) Close() error {
	b.cancel(http.ErrBodyReadAfterClose)
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.err = http.ErrBodyReadAfterClose
	return b.reader.Close()
}
