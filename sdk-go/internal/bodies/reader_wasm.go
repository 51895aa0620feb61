package bodies

import (
	"fmt"
	"io"

	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/bind/wasi_io_poll"
	"numax.dev/sdk/internal/bind/wasi_io_streams"
	"numax.dev/sdk/internal/wit/types"
)

// readSize is asked for at least: readers such as io.ReadAll begin with a few hundred bytes, and every call to the host
// has its price.
const readSize = 16 << 10

// Pollable tells when a stream is ready.
type Pollable = wasi_io_poll.Pollable

// Reader reads a body as it comes.
type Reader struct {
	// Wait waits for a pollable and drops it. If it is nil, a read blocks the whole instance.
	Wait func(*Pollable) error

	body   *wasi_http_types.IncomingBody
	stream *wasi_io_streams.InputStream
	rest   []byte // read and not yet asked for
	end    error  // why there is no more: a body that was cut off must not seem whole to who reads again
}

// NewReader reads what a message's Consume has given, which fails only when it is asked twice.
func NewReader(body types.Result[*wasi_http_types.IncomingBody, types.Unit]) *Reader {
	return &Reader{body: body.Ok(), stream: body.Ok().Stream().Ok(), end: io.EOF}
}

// Fill waits for the end, or for more than so many bytes.
func (b *Reader) Fill(size int) error {
	for len(b.rest) <= size && b.stream != nil {
		part, err := b.next(readSize)
		if err != nil && err != io.EOF {
			return err
		}
		b.rest = append(b.rest, part...)
	}
	return nil
}

// IsEmpty reports whether the body has ended, and has nothing left to read.
func (b *Reader) IsEmpty() bool { return b.stream == nil && len(b.rest) == 0 }

func (b *Reader) Read(p []byte) (int, error) {
	if len(b.rest) == 0 && len(p) > 0 {
		var err error
		if b.rest, err = b.next(max(len(p), readSize)); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// next waits for the next part. At its end the stream is let go, so that nobody waits for it again.
func (b *Reader) next(size int) ([]byte, error) {
	if b.stream == nil {
		return nil, b.end
	}
	if b.Wait != nil {
		if err := b.Wait(b.stream.Subscribe()); err != nil {
			return nil, err
		}
	}
	r := b.stream.BlockingRead(uint64(size))
	if r.IsOk() {
		return r.Ok(), nil
	}
	b.end = streamError(r.Err(), io.EOF)
	b.stream.Drop()
	b.stream = nil
	return nil, b.end
}

// Close lets the handles go, the stream before the body that it belongs to.
func (b *Reader) Close() error {
	if b.stream != nil {
		b.stream.Drop()
		b.stream = nil
	}
	b.body.Drop() // does nothing the second time
	return nil
}

// streamError is closed when the stream is, else what the host says.
func streamError(e wasi_io_streams.StreamError, closed error) error {
	if e.Tag() == wasi_io_streams.StreamErrorClosed {
		return closed
	}
	cause := e.LastOperationFailed()
	defer cause.Drop()
	return fmt.Errorf("http: %s", cause.ToDebugString())
}
