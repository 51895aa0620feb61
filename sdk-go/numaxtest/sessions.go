//go:build !wasm

package numaxtest

import (
	changes "numax.dev/sdk/internal/bind/numax_runtime_changes"
	"numax.dev/sdk/internal/guest"
	"numax.dev/sdk/internal/testhost"
)

// begun is the host's answer to a new call. Without a session, it has refused a request with this response.
type begun struct {
	Session  int
	Response *testhost.Response
}

// event waits for a handler on a node.
type event struct {
	Node, Session int
	Event         struct {
		Tag string
		Val any
	}
}

func (n *Node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// request sends a request about this node.
func (n *Node) request(op string, fields testhost.Fields, result any) {
	n.t.Helper()
	fields["node"] = n.host.Number
	n.check(testhost.Request(op, fields, result))
}

// turn runs f in a new session, and then the handlers that hear of what it did.
func (n *Node) turn(kind string, f func() error) {
	n.t.Helper()
	defer testhost.Exclusive()()
	n.call(n.begin(testhost.Fields{"kind": kind}).Session, testhost.Fields{}, f)
	n.deliver()
}

func (n *Node) begin(fields testhost.Fields) (b begun) {
	n.t.Helper()
	// A call inside a turn of the test sees what that turn has written.
	if outer := testhost.Current(); outer != nil && !outer.IsOwn() {
		outer.Commit()
	}
	n.request("begin", fields, &b)
	return b
}

// call runs f in a session, and ends that with these fields. An error, a panic or t.Fatal rolls the last turn back.
func (n *Node) call(number int, ending testhost.Fields, f func() error) {
	n.t.Helper()
	defer n.leave(testhost.Current())
	defer watchRequests()()
	session := n.host.Begin(number)
	ending["failed"] = true
	defer func() {
		if err := session.Request("end", ending, nil); err != nil {
			n.t.Error(err)
		}
	}()
	if err := f(); err != nil {
		n.t.Error(err)
		return
	}
	ending["failed"] = false
}

// leave returns to the call that was interrupted. Without one, the test's own calls go to this node from now on.
func (n *Node) leave(outer *testhost.Session) {
	if outer == nil || outer.IsOwn() {
		outer = n.host.Own()
	}
	outer.Enter()
}

// deliver calls the handlers of all changes, messages and members that wait in the cluster. It reports whether there were any.
func (n *Node) deliver() (hasDelivered bool) {
	n.t.Helper()
	defer n.leave(testhost.Current())
	for {
		var due *event
		if n.request("event", testhost.Fields{}, &due); due == nil {
			return hasDelivered
		}
		node := n.cluster[due.Node]
		node.call(due.Session, testhost.Fields{}, func() error { return node.handle(due.Event.Tag, due.Event.Val) })
		hasDelivered = true
	}
}

func (n *Node) handle(tag string, payload any) error {
	switch tag {
	case "peer":
		return notify(n.guest.Peers, payload)
	case "message":
		return notify(n.guest.Messages, payload)
	}
	var changed struct{ Changes []changes.Change }
	testhost.Decode(payload, &changed)
	return guest.Each(n.guest.Changes, changed.Changes)
}

func notify[T any](handlers []func(T) error, payload any) error {
	var value T
	testhost.Decode(payload, &value)
	return guest.Each(handlers, value)
}
