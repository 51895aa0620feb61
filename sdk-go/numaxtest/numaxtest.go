//go:build !wasm

// Package numaxtest has in-memory nodes for tests. They run in the numax program, which must be on the PATH or named by the variable
// NUMAX. The module runs in the test's process.
//
// A node has the policy of the test's project, and grants everything if there is none. Values that a test names itself, such as
// numax.Counter("a"), are those of the node that this test has made or called last. Parallel tests and goroutines use the nodes one
// call at a time.
package numaxtest

import (
	"maps"
	"runtime"
	"testing"
	"time"

	"numax.dev/sdk/internal/guest"
	"numax.dev/sdk/internal/testhost"
)

// Node is a node in memory. An error of what is not called by HTTP fails the test.
type Node struct {
	t       testing.TB
	guest   guest.Registered
	host    *testhost.Node
	maxBody int
	// cluster has the nodes that this one was ever linked with, directly or through others, by their number.
	cluster map[int]*Node
}

// New is an empty node that runs this program: New(t, main).
func New(t testing.TB, main func(), options ...Option) *Node {
	t.Helper()
	testhost.BeginTest(t)
	defer testhost.Exclusive()()
	n := &Node{t: t}
	_, caller, _, _ := runtime.Caller(1)
	chosen := settings{t: t, env: map[string]string{}, maxBody: 16 << 20, policy: projectPolicy(caller)}
	for _, option := range options {
		option(&chosen)
	}
	host, err := testhost.NewNode(chosen.policy, chosen.env)
	n.check(err)
	n.host = host
	n.maxBody = chosen.maxBody
	n.cluster = map[int]*Node{host.Number: n}
	n.register(main)
	n.turn("init", n.guest.Begin)
	return n
}

// register runs main with the node's settings.
func (n *Node) register(main func()) {
	defer n.leave(testhost.Current())
	n.host.Begin(n.host.Number)
	guest.Here = guest.Registered{}
	main()
	n.guest = guest.Here
}

// ID is the node's id, as changes and messages name it.
func (n *Node) ID() string { return n.host.ID }

// Concurrently calls f(0) to f(count-1) concurrently; f usually calls HTTP. Each request has its own turns and locks. They are
// interleaved in a fixed order that exposes races, and only one runs at a time. Watchers and subscribers get the writes when all
// calls have returned.
//
// The node cannot see time.Sleep, so use numax.Sleep. A handler must not wait for another request through a mutex or a channel.
func (n *Node) Concurrently(count int, f func(i int)) {
	n.t.Helper()
	n.Turn(func() error {
		return testhost.Fork(count, func(i int) {
			n.Turn(func() error { f(i); return nil })
		})
	})
}

// Tick calls every function that the clock calls, once.
func (n *Node) Tick() {
	n.t.Helper()
	for _, timer := range n.guest.Timers {
		n.turn("event", timer.Call)
	}
}

// Run runs the module's command.
func (n *Node) Run() { n.t.Helper(); n.turn("handler", n.guest.Command) }

// Shutdown lets the module go.
func (n *Node) Shutdown() { n.t.Helper(); n.turn("event", n.guest.End) }

// Turn does something there as one turn, which an error takes back.
func (n *Node) Turn(f func() error) { n.t.Helper(); n.turn("test", f) }

// Deny denies these families, such as "sets", or "locks".
func (n *Node) Deny(families ...string) {
	n.t.Helper()
	n.request("deny", testhost.Fields{"grants": families}, nil)
}

// At stops the node's clock at this time; only numax.Sleep and Advance move it. The module reads it through numax.Now and numax.ID. It
// decides which of two concurrent writes wins, and what has expired. It does not move time.Now, timers or deadlines.
func (n *Node) At(now time.Time) { n.t.Helper(); n.check(n.host.At(now)) }

// Sync links two nodes: they exchange what they have, and from now on everything at once. Both become voters for each other's
// claims, and stay so after a Cut.
func (n *Node) Sync(other *Node) {
	n.t.Helper()
	defer testhost.Exclusive()()
	maps.Copy(n.cluster, other.cluster)
	for _, node := range n.cluster {
		node.cluster = n.cluster
	}
	n.setLink("link", other)
}

// Cut cuts them off from each other.
func (n *Node) Cut(other *Node) { n.t.Helper(); n.setLink("cut", other) }

func (n *Node) setLink(op string, other *Node) {
	n.t.Helper()
	defer testhost.Exclusive()()
	n.check(testhost.Request(op, testhost.Fields{"nodes": []int{n.host.Number, other.host.Number}}, nil))
	n.deliver()
}
