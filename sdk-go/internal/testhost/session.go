//go:build !wasm

package testhost

import (
	"runtime"
	"strings"

	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/wit/types"
)

// Session is one call on a node. The session with its node's number has the test's own calls outside a turn.
type Session struct {
	Node   *Node
	Number int
	// hasEnv says whether the node's settings are in the process's environment while this session runs.
	hasEnv bool

	goroutine string // the one that has begun the call
}

// Begin makes the session with this number the current one, for a call on the caller's goroutine.
func (n *Node) Begin(number int) *Session {
	s := &Session{Node: n, Number: number, hasEnv: true, goroutine: goroutine()}
	s.Enter()
	return s
}

// goroutine identifies the caller by the start of its stack trace: "goroutine 7 [running]".
func goroutine() string {
	var trace [64]byte
	return strings.Fields(string(trace[:runtime.Stack(trace[:], false)]))[1]
}

// Response is one that the node sends in place of the guest's. Without a body, the guest's body is sent.
type Response struct {
	Status  int
	Headers [][]string
	Body    types.Option[[]byte]
}

// Current is the session that gets the caller's calls. It is nil before the first node.
func Current() *Session { return ownTask().session.Load() }

// Here is like Current. A test that has made no node gets one that grants everything.
func Here() *Session {
	if Current() == nil {
		node, err := NewNode(Fields{}, nil)
		if err != nil {
			panic(err)
		}
		node.Own().Enter()
	}
	return Current()
}

// Enter makes this the current session.
func (s *Session) Enter() {
	ownTask().session.Store(s)
	showEnv(s)
}

// IsOwn reports whether the session has the test's own calls outside a turn.
func (s *Session) IsOwn() bool { return s.Number == s.Node.Number }

// Request sends a request about this session. A goroutine that the guest has started gets an ordinary error in place of a
// *Stopped, because its panic would end all tests.
func (s *Session) Request(op string, fields Fields, result any) error {
	fields["session"] = s.Number
	err := Request(op, fields, result)
	if stopped, is := err.(*Stopped); is && !s.IsOwn() && s.goroutine != goroutine() {
		return &call.Error{Kind: call.ErrUnavailable, Detail: stopped.Reason}
	}
	return err
}

// Commit ends the turn.
func (s *Session) Commit() {
	refusal(s.Request("call", Fields{"name": "turn.commit", "args": []any{}}, nil))
}

// Wait is the commit point before a "sleep" or before more of a "body".
func (s *Session) Wait(reason string) { refusal(s.Request("wait", Fields{"reason": reason}, nil)) }

// BeginFetch is the commit point before an outbound request of the current session. The error says that the policy does not grant the URL.
func BeginFetch(url string) error {
	defer exclusiveForSDK()()
	hasFetched.Store(true)
	return refusal(Here().Request("wait", Fields{"reason": "fetch", "url": url}, nil))
}

// refusal returns an error that is meant for the guest, and panics with any other.
func refusal(err error) error {
	if _, is := err.(*call.Error); !is {
		must(err)
	}
	return err
}

// must ends the guest's call with a panic. The bindings turn a *call.Error into their result.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
