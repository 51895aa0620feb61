//go:build !wasm

package testhost

import (
	"maps"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"numax.dev/sdk/internal/clock"
)

// nodesPerCollection bounds the unused nodes. Each has threads in the host, and too little memory here to start the collector.
const nodesPerCollection = 32

// Node is a node of the host, which drops it when this value is unreachable.
type Node struct {
	Number int
	ID     string
	env    map[string]string

	mutex sync.Mutex // a handler's goroutines can sleep and make ids at the same time
	now   *time.Time // where the test has stopped the clock
	ids   *clock.IDs
}

var nodes struct {
	sync.Mutex
	created int
	unused  []int
}

// NewNode creates a node with those of the settings that its policy grants. With an empty policy, it grants everything.
func NewNode(policy Fields, env map[string]string) (*Node, error) {
	if err := dropUnused(); err != nil {
		return nil, err
	}
	var created struct {
		Node     int
		Id       string
		Searched []string
	}
	if err := Request("node", Fields{"policy": policy}, &created); err != nil {
		return nil, err
	}
	for _, file := range created.Searched {
		// go test repeats a cached test only for a change of the files that this process has tried to open.
		_, _ = os.ReadFile(file)
	}
	n := &Node{Number: created.Node, ID: created.Id, env: map[string]string{}, ids: &clock.IDs{}}
	runtime.AddCleanup(n, markUnused, n.Number)
	var granted []string
	err := Request("env", Fields{"node": n.Number, "names": slices.Collect(maps.Keys(env))}, &granted)
	for _, name := range granted {
		n.env[name] = env[name]
	}
	return n, err
}

func markUnused(number int) {
	nodes.Lock()
	defer nodes.Unlock()
	nodes.unused = append(nodes.unused, number)
}

func dropUnused() error {
	nodes.Lock()
	unused := nodes.unused
	nodes.unused = nil
	nodes.created++
	mustCollect := nodes.created%nodesPerCollection == 0
	nodes.Unlock()
	if mustCollect {
		runtime.GC()
	}
	if len(unused) == 0 {
		return nil
	}
	return Request("drop", Fields{"nodes": unused}, nil)
}

// Own is the session for the test's own calls outside a turn.
func (n *Node) Own() *Session { return &Session{Node: n, Number: n.Number} }

// Now reads the node's clock.
func (n *Node) Now() time.Time {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.now == nil {
		return time.Now()
	}
	return *n.now
}

// Time converts a time of the host, which counts milliseconds. It gets the zone of a stopped clock and its fraction of a
// millisecond, so a job is due exactly its delay after Now.
func (n *Node) Time(unixMs int64) time.Time {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.now == nil {
		return time.UnixMilli(unixMs)
	}
	fraction := time.Duration(n.now.Nanosecond()) % time.Millisecond
	return time.UnixMilli(unixMs).Add(fraction).In(n.now.Location())
}

// At stops the clock at this time.
func (n *Node) At(now time.Time) error {
	isEarlier := now.Before(n.Now())
	n.mutex.Lock()
	if isEarlier {
		n.ids = &clock.IDs{}
	}
	n.now = &now
	n.mutex.Unlock()
	return Request("clock", Fields{"node": n.Number, "now": max(now.UnixMilli(), 0)}, nil)
}

// MoveTo moves a stopped clock forward to this time. It leaves a running or later clock alone.
func (n *Node) MoveTo(later time.Time) error {
	n.mutex.Lock()
	isBehind := n.now != nil && n.now.Before(later)
	n.mutex.Unlock()
	if !isBehind {
		return nil
	}
	return n.At(later)
}

func (s *Session) sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	end := s.Node.Now().Add(d)
	deadline := time.Now().Add(d)
	s.Wait("sleep")
	time.Sleep(time.Until(deadline))
	must(s.Node.MoveTo(end))
}

func (s *Session) newID() string {
	if !s.IsOwn() {
		must(s.Request("check", Fields{"grants": []string{"time", "random"}}, nil))
	}
	s.Node.mutex.Lock()
	ids := s.Node.ids
	s.Node.mutex.Unlock()
	return ids.Next(s.Node.Now())
}

// Before the first node, the clock is the machine's, and needs no host.
func init() {
	newID := clock.NewID
	clock.Now = func() time.Time {
		defer exclusiveForSDK()()
		if s := Current(); s != nil {
			return s.Node.Now()
		}
		return time.Now()
	}
	clock.Sleep = func(d time.Duration) {
		defer exclusiveForSDK()()
		if s := Current(); s != nil {
			s.sleep(d)
		} else {
			time.Sleep(d)
		}
	}
	clock.NewID = func() string {
		defer exclusiveForSDK()()
		if s := Current(); s != nil {
			return s.newID()
		}
		return newID()
	}
}
