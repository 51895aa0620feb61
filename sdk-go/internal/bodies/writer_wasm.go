package bodies

import (
	"io"

	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bind/wasi_io_streams"
	"numax.dev/sdk/internal/wit/types"
)

// Writer writes a body.
type Writer struct {
	// Wait waits for a pollable and drops it. By default it blocks the whole instance.
	Wait func(*Pollable) error

	body   *wasi_http_types.OutgoingBody
	stream *wasi_io_streams.OutputStream
}

// NewWriter writes what a message's Body has given, which fails only when it is asked twice.
func NewWriter(body types.Result[*wasi_http_types.OutgoingBody, types.Unit]) Writer {
	return Writer{block, body.Ok(), body.Ok().Write().Ok()}
}

func block(ready *Pollable) error {
	ready.Block()
	ready.Drop()
	return nil
}

// Write sends as much at a time as the host has room for, and waits when it has none.
func (o *Writer) Write(p []byte) error {
	for len(p) > 0 {
		room := o.stream.CheckWrite()
		if room.IsErr() {
			return streamError(room.Err(), io.ErrClosedPipe)
		}
		n := int(min(room.Ok(), uint64(len(p))))
		if n == 0 {
			if err := o.Wait(o.stream.Subscribe()); err != nil {
				return err
			}
			continue
		}
		if r := o.stream.Write(p[:n]); r.IsErr() {
			return streamError(r.Err(), io.ErrClosedPipe)
		}
		p = p[n:]
	}
	return nil
}

// Flush waits until the host has taken what was written.
func (o *Writer) Flush() error {
	if r := o.stream.BlockingFlush(); r.IsErr() {
		return streamError(r.Err(), io.ErrClosedPipe)
	}
	return nil
}

// Finish lets the handles go, children before what they belong to.
func (o *Writer) Finish(complete bool) {
	o.stream.Drop()
	if complete {
		wasi_http_types.OutgoingBodyFinish(o.body, types.None[*wasi_http_types.Fields]())
	} else {
		o.body.Drop() // unfinished: the other side sees a broken body
	}
}
