package answer

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"numax.dev/sdk"
	_ "numax.dev/sdk/internal/testhost"
)

// memory is a sink that keeps the answer.
type memory struct {
	status   int
	header   http.Header
	body     strings.Builder
	writes   int
	finished bool
	complete bool
	broken   bool
}

func (m *memory) Head(status int, header http.Header) { m.status, m.header = status, header.Clone() }
func (m *memory) Flush() error                        { return nil }
func (m *memory) Finish(complete bool)                { m.finished, m.complete = true, complete }
func (m *memory) Write(p []byte) error {
	if m.broken {
		return io.ErrClosedPipe
	}
	m.writes++
	m.body.Write(p)
	return nil
}

func answer(method string, m *memory, f http.HandlerFunc) *memory {
	Serve(f, httptest.NewRequest(method, "/", nil), m)
	return m
}

func TestASmallAnswerHasItsLengthAndType(t *testing.T) {
	m := answer("GET", &memory{}, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "hel")
		io.WriteString(w, "lo")
	})
	if m.status != 200 || m.body.String() != "hello" || m.writes != 1 || !m.complete {
		t.Fatalf("%+v", m)
	}
	if m.header.Get("Content-Length") != "5" || m.header.Get("Content-Type") != "text/plain; charset=utf-8" {
		t.Fatal(m.header)
	}
}

func TestALargeAnswerIsStreamed(t *testing.T) {
	part := strings.Repeat("x", 3000)
	m := answer("GET", &memory{}, func(w http.ResponseWriter, _ *http.Request) {
		for range 5 {
			io.WriteString(w, part)
		}
	})
	if m.body.Len() != 15000 || m.header.Get("Content-Length") != "" || m.writes < 4 {
		t.Fatalf("%d bytes in %d writes, %v", m.body.Len(), m.writes, m.header)
	}
}

func TestFlushSendsTheHead(t *testing.T) {
	m := &memory{}
	answer("GET", m, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, "data: 1\n\n")
		w.(http.Flusher).Flush()
		if m.status != 200 || m.body.String() != "data: 1\n\n" {
			t.Errorf("%+v", m)
		}
		w.WriteHeader(500) // too late
	})
	if m.status != 200 || m.header.Get("Content-Length") != "" {
		t.Fatalf("%+v", m)
	}
}

func TestAnswersWithoutABody(t *testing.T) {
	m := answer("GET", &memory{}, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(204)
		if _, err := io.WriteString(w, "x"); err != http.ErrBodyNotAllowed {
			t.Error(err)
		}
	})
	if m.status != 204 || m.body.Len() != 0 || m.header.Get("Content-Length") != "" {
		t.Fatalf("%+v", m)
	}
	m = answer("HEAD", &memory{}, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })
	if m.header.Get("Content-Length") != "5" || m.body.Len() != 0 {
		t.Fatalf("%+v", m)
	}
	m = answer("GET", &memory{}, func(http.ResponseWriter, *http.Request) {})
	if m.status != 200 || m.header.Get("Content-Length") != "0" || !m.complete {
		t.Fatalf("%+v", m)
	}
}

func TestAPanicBeforeTheHeadIsA500(t *testing.T) {
	m := answer("GET", &memory{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Half", "1")
		io.WriteString(w, "half")
		panic("boom")
	})
	if m.status != 500 || !strings.HasPrefix(m.body.String(), "Internal") || m.header.Get("X-Half") != "" || !m.complete {
		t.Fatalf("%+v", m)
	}
}

func TestAPanicInTheMiddleBreaksTheAnswerOff(t *testing.T) {
	m := answer("GET", &memory{}, func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		panic("boom")
	})
	if m.status != 200 || !m.finished || m.complete {
		t.Fatalf("%+v", m)
	}
	m = answer("GET", &memory{}, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	if !m.finished || m.complete {
		t.Fatalf("%+v", m)
	}
}

func TestAClientThatIsGoneIsAnError(t *testing.T) {
	m := answer("GET", &memory{broken: true}, func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		if _, err := io.WriteString(w, "x"); err != io.ErrClosedPipe {
			t.Error(err)
		}
	})
	if !m.finished || m.complete {
		t.Fatalf("%+v", m)
	}
}

func TestAnAnswerThatIsBrokenOffTakesBack(t *testing.T) {
	Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, _, err := net.SplitHostPort(r.RemoteAddr); err != nil {
			t.Error(err)
		}
		numax.Counter("tries").Increment(1)
		panic(http.ErrAbortHandler)
	}), &http.Request{}, &memory{})
	if tries, err := numax.Counter("tries").Get(); tries != 0 || err != nil {
		t.Error(tries, err)
	}
}

func TestALargeFirstWriteHasItsType(t *testing.T) {
	page := "<html>" + strings.Repeat("x", smallBody)
	m := answer("GET", &memory{}, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, page) })
	if m.header.Get("Content-Type") != "text/html; charset=utf-8" || m.body.String() != page {
		t.Fatal(m.header, m.body.Len())
	}
}

func TestTheContextEndsWithTheHandler(t *testing.T) {
	var request *http.Request
	var during error
	answer("GET", &memory{}, func(_ http.ResponseWriter, r *http.Request) { request, during = r, r.Context().Err() })
	if after := request.Context().Err(); during != nil || after == nil {
		t.Fatal(during, after)
	}
}

// atOnce is a sink that also takes whole answers, unless it refuses them.
type atOnce struct {
	memory
	refuses bool
	taken   bool
}

func (a *atOnce) Whole(status int, header http.Header, body []byte) bool {
	if a.taken = !a.refuses; a.taken {
		a.Head(status, header)
		a.body.Write(body)
		a.complete = true
	}
	return a.taken
}

func TestOnlyACompleteSmallAnswerIsTakenWhole(t *testing.T) {
	write := func(size int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, size)) }
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		whole   bool
	}{
		"empty":   {write(0), true},
		"small":   {write(smallBody), true},
		"panic":   {func(http.ResponseWriter, *http.Request) { panic("boom") }, true},
		"large":   {write(smallBody + 1), false},
		"flushed": {func(w http.ResponseWriter, _ *http.Request) { w.(http.Flusher).Flush() }, false},
		"aborted": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, false},
	} {
		for _, method := range []string{"GET", "HEAD"} {
			want := answer(method, &memory{}, c.handler)
			for _, got := range []*atOnce{{}, {refuses: true}} {
				Serve(c.handler, httptest.NewRequest(method, "/", nil), got)
				if got.taken != (c.whole && !got.refuses) || got.finished == got.taken {
					t.Errorf("%s %s: taken %v, finished %v", method, name, got.taken, got.finished)
				}
				if got.status != want.status || !reflect.DeepEqual(got.header, want.header) ||
					got.body.String() != want.body.String() || got.complete != want.complete {
					t.Errorf("%s %s: got %d %v, want %d %v", method, name, got.status, got.header, want.status, want.header)
				}
			}
		}
	}
}

func TestAWriteAfterTheHandlerFails(t *testing.T) {
	for _, to := range []Sink{&memory{}, &atOnce{}} {
		var kept http.ResponseWriter
		Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { kept = w }), &http.Request{}, to)
		if _, err := io.WriteString(kept, "late"); err != errFinished {
			t.Error(err)
		}
	}
}
