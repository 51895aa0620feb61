//go:build !wasm

package numaxtest

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"numax.dev/sdk/internal/answer"
	"numax.dev/sdk/internal/testhost"
)

// smallBody is how much of a request's body is there before the handler runs.
const smallBody = 1 << 20

// HTTP is the answer to a request; headers are pairs of names and values.
func (n *Node) HTTP(method, target, body string, headers ...string) *httptest.ResponseRecorder {
	n.t.Helper()
	defer testhost.Exclusive()()
	handler, is := n.guest.HTTP.(http.Handler)
	if !is {
		n.t.Fatal("main has not called onhttp.Handle")
	}
	request := httptest.NewRequest(method, target, strings.NewReader(body))
	if len(body) > smallBody {
		request.Body = io.NopCloser(io.MultiReader(io.LimitReader(request.Body, smallBody), arrival{}, request.Body))
	}
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	head := testhost.Fields{
		"method": request.Method, "path": request.URL.EscapedPath(), "headers": lines(request.Header),
		"length": len(body), "max-body": n.maxBody,
	}
	to := &sink{recorder: httptest.NewRecorder(), t: n.t}
	if b := n.begin(testhost.Fields{"kind": "handler", "request": head}); b.Response != nil {
		to.replace(*b.Response)
	} else {
		n.call(b.Session, testhost.Fields{}, func() error { to.serve(handler, request); return nil })
	}
	n.deliver()
	return to.recorder
}

func lines(header http.Header) (pairs [][]string) {
	for name, values := range header {
		for _, value := range values {
			pairs = append(pairs, []string{name, value})
		}
	}
	return pairs
}

// arrival separates the first part of a body from the rest: waiting for the rest ends the turn.
type arrival struct{}

func (arrival) Read([]byte) (int, error) {
	testhost.Here().Wait("body")
	return 0, io.EOF
}

// sink puts an answer into a recorder.
type sink struct {
	recorder *httptest.ResponseRecorder
	t        testing.TB
	session  *testhost.Session
	hasHead  bool
	// hasBody says that the node has sent a body in place of the guest's.
	hasBody bool
}

// serve runs the handler. If the node stops it, the node answers.
func (s *sink) serve(handler http.Handler, request *http.Request) {
	s.session = testhost.Current()
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *testhost.Stopped:
			fmt.Fprintf(os.Stderr, "%s %s: %v\n", request.Method, request.URL.EscapedPath(), p)
			if s.hasHead {
				s.Finish(false)
			} else {
				s.replace(p.Response)
			}
		default:
			panic(p)
		}
	}()
	answer.Serve(handler, request, s)
}

// replace sends a response of the node.
func (s *sink) replace(response testhost.Response) {
	for _, line := range response.Headers {
		s.recorder.Header().Add(line[0], line[1])
	}
	s.recorder.WriteHeader(response.Status)
	s.recorder.Body.Write(response.Body.SomeOr(nil))
	s.hasBody = response.Body.IsSome()
}

func (s *sink) Head(status int, header http.Header) {
	var sent *testhost.Response
	if err := s.session.Request("respond", testhost.Fields{"status": status, "headers": lines(header)}, &sent); err != nil {
		panic(err)
	}
	s.hasHead = true
	if sent != nil {
		s.replace(*sent)
		return
	}
	maps.Copy(s.recorder.Header(), header)
	s.recorder.WriteHeader(status)
}

func (s *sink) Write(p []byte) error {
	s.session.Commit()
	if s.hasBody {
		return nil
	}
	_, err := s.recorder.Write(p)
	return err
}

func (s *sink) Flush() error {
	s.session.Commit()
	s.recorder.Flush()
	return nil
}

func (s *sink) Finish(complete bool) {
	s.t.Helper()
	if !complete {
		s.t.Error("the answer was broken off")
	}
}
