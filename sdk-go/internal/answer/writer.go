// Package answer makes what a http.Handler writes into an answer, as net/http's own server does.
package answer

import (
	"cmp"
	"context"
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
	}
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
	w.send(false)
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
	w.send(false)
	if w.failure == nil {
		w.failure = w.to.Flush()
	}
	return w.failure
}

// send sends the head and what was held back; whole says that this is all there will be.
func (w *writer) send(whole bool) {
	if w.sent {
		return
	}
	w.sent = true
	if len(w.small) > 0 && w.header.Get("Content-Type") == "" && w.header.Get("Content-Encoding") == "" {
		w.header.Set("Content-Type", http.DetectContentType(w.small))
	}
	// An answer to HEAD that wrote nothing may have any length.
	known := whole && bodyAllowed(w.status) && !(w.isHead && len(w.small) == 0)
	if known && w.header.Get("Content-Length") == "" {
		w.header.Set("Content-Length", strconv.Itoa(len(w.small)))
	}
	w.to.Head(w.status, w.header)
	if len(w.small) > 0 && !w.isHead {
		w.failure = w.to.Write(w.small)
	}
	w.small = nil
}

func (w *writer) close(complete bool) {
	w.WriteHeader(http.StatusOK)
	w.send(complete)
	w.to.Finish(complete && w.failure == nil)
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
