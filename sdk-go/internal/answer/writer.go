// Package answer makes what a http.Handler writes into an answer, as net/http's own server does.
package answer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"strconv"

	"numax.dev/sdk/info"
	"numax.dev/sdk/turn"
)

// smallBody is held back before the head is sent: the length of an answer that fits is known and stands in its head, as
// with net/http's own server.
const smallBody = 4 << 10

// sniffed is how many bytes http.DetectContentType looks at.
const sniffed = 512

// Sink is where an answer goes.
type Sink interface {
	// Head sends the head; once, and first.
	Head(status int, header http.Header)
	// Write sends a part of the body.
	Write(p []byte) error
	// Flush waits until the parts sent have left.
	Flush() error
	// Finish ends the body; not complete breaks it off, so that the client sees it is.
	Finish(complete bool)
}

// WholeSink is a Sink that can take a complete answer in one call.
type WholeSink interface {
	// Whole replaces all calls of the Sink, unless it returns false.
	Whole(status int, header http.Header, body []byte) bool
}

// errFinished is the result of a write after the handler has returned.
var errFinished = errors.New("http: write after the handler has returned")

// writer is a http.ResponseWriter on a sink.
type writer struct {
	to      Sink
	header  http.Header
	status  int // 0 before WriteHeader
	sent    bool
	isHead  bool
	small   []byte
	failure error
}

// Serve answers a request with h. A panic is logged, and answered with 500 as long as nothing has been sent.
func Serve(h http.Handler, r *http.Request, to Sink) {
	// The host gives no port, and middleware fails on an address without one.
	r.RemoteAddr = net.JoinHostPort(cmp.Or(info.ClientAddress(), "0.0.0.0"), "0")
	w := newWriter(to, r.Method == http.MethodHead)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	w.close(run(h, w, r.WithContext(ctx)))
}

func newWriter(to Sink, isHead bool) *writer {
	return &writer{to: to, header: http.Header{}, isHead: isHead}
}

func (w *writer) Header() http.Header { return w.header }

func (w *writer) WriteHeader(status int) {
	if w.status == 0 && status >= 200 { // the host has no way to send 1xx
		w.status = status
		if w.isFromError() {
			turn.Rollback()
		}
	}
}

// isFromError recognises http.Error by the headers that it sets. They reach this writer through any middleware, even one that buffers.
func (w *writer) isFromError() bool {
	return w.status >= http.StatusBadRequest &&
		w.header.Get("X-Content-Type-Options") == "nosniff" && w.header.Get("Content-Type") == "text/plain; charset=utf-8"
}

func (w *writer) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if !bodyAllowed(w.status) {
		return 0, http.ErrBodyNotAllowed
	}
	if w.failure != nil {
		return 0, w.failure
	}
	if !w.sent && len(w.small)+len(p) <= smallBody {
		w.small = append(w.small, p...)
		return len(p), nil
	}
	rest := p
	if !w.sent && len(w.small) < sniffed {
		w.small, rest = append(w.small, p[:sniffed]...), p[sniffed:]
	}
	w.send()
	if w.failure == nil && !w.isHead {
		w.failure = w.to.Write(rest)
	}
	if w.failure != nil {
		return 0, w.failure
	}
	return len(p), nil
}

// Flush sends what there is, as http.Flusher.
func (w *writer) Flush() { _ = w.FlushError() }

// FlushError is Flush for http.ResponseController.
func (w *writer) FlushError() error {
	w.WriteHeader(http.StatusOK)
	w.send()
	if w.failure == nil {
		w.failure = w.to.Flush()
	}
	return w.failure
}

// send sends the head and what was held back, unless it has been sent.
func (w *writer) send() {
	if !w.sent {
		w.stream(w.seal(false))
	}
}

// seal completes the header, and returns the part of the body that was held back. whole says that no more will follow.
func (w *writer) seal(whole bool) []byte {
	body := w.small
	w.sent, w.small = true, nil
	if len(body) > 0 && w.lacks("Content-Type") && w.lacks("Content-Encoding") {
		w.header["Content-Type"] = []string{http.DetectContentType(body)}
	}
	// An answer to HEAD that wrote nothing may have any length.
	known := whole && bodyAllowed(w.status) && !(w.isHead && len(body) == 0)
	if known && w.lacks("Content-Length") {
		w.header["Content-Length"] = []string{strconv.Itoa(len(body))}
	}
	if w.isHead {
		return nil
	}
	return body
}

// lacks reports whether a header is missing or empty. The name is canonical.
func (w *writer) lacks(name string) bool {
	values := w.header[name]
	return len(values) == 0 || values[0] == ""
}

func (w *writer) stream(body []byte) {
	w.to.Head(w.status, w.header)
	if len(body) > 0 {
		w.failure = w.to.Write(body)
	}
}

func (w *writer) close(complete bool) {
	w.WriteHeader(http.StatusOK)
	if !w.sent {
		body := w.seal(complete)
		if to, is := w.to.(WholeSink); is && complete && to.Whole(w.status, w.header, body) {
			w.failure = errFinished
			return
		}
		w.stream(body)
	}
	w.to.Finish(complete && w.failure == nil)
	w.failure = errFinished
}

func bodyAllowed(status int) bool {
	return status != http.StatusNoContent && status != http.StatusNotModified
}

// run calls the handler and says whether its answer is complete. A panic is logged, and answered as long as nothing has
// been sent.
func run(h http.Handler, w *writer, r *http.Request) (complete bool) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		turn.Rollback()
		if p != http.ErrAbortHandler {
			// The message comes last: the host's line about this request quotes the end of its output.
			fmt.Fprintf(os.Stderr, "%shttp: panic serving %s %s: %v\n", debug.Stack(), r.Method, r.URL, p)
		}
		if !w.sent && p != http.ErrAbortHandler {
			w.header, w.status, w.small = http.Header{}, 0, nil
			http.Error(w, http.StatusText(http.StatusInternalServerError), http.StatusInternalServerError)
			complete = true
		}
	}()
	h.ServeHTTP(w, r)
	return true
}
