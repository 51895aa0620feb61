//go:build !wasm

package testhost

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"
	"unsafe"
)

// Patience is for how many seconds a goroutine waits for the call of another one, while that sends the host no request.
var Patience = 30

// test owns the goroutines of a test that has made a node.
type test struct {
	identity any
	// own is the session on the node that the test has made or called last. Only the holder of busy uses it.
	own *Session
}

// openCall owns the goroutines that run in a call, or were started in one.
type openCall struct{}

var (
	// busy is full during a call. Calls cannot overlap, because the environment and the host's tasks belong to the whole process.
	busy = make(chan struct{}, 1)
	// hasFetched says that the open call has sent an HTTP request, and so may wait for a server of the test.
	hasFetched   atomic.Bool
	sentRequests atomic.Int64

	callLabels = func() unsafe.Pointer {
		defer setGoroutineLabels(goroutineLabels())
		setOwner(openCall{})
		return goroutineLabels()
	}()
)

// BeginTest keeps the calls of this goroutine, and of those that it starts, apart from the calls of other tests.
func BeginTest(identity any) {
	current := owner()
	if t, isTest := current.(*test); current == nil || isTest && t.identity != identity {
		setOwner(&test{identity: identity})
	}
}

// Exclusive waits until no other goroutine is in a call, and keeps the others out until release is called.
// A goroutine that works for the open call does not wait.
func Exclusive() (release func()) { return exclusive(servesCall) }

// exclusiveForSDK is Exclusive for a function of the SDK. A handler can reach those through a goroutine without an owner, such as
// that of time.AfterFunc.
func exclusiveForSDK() (release func()) {
	return exclusive(func() bool { return servesCall() || owner() == nil && !isCalledBy("testing.tRunner(") })
}

func servesCall() bool { return hasFetched.Load() && isCalledBy(".ServeHTTP(") }

func isCalledBy(function string) bool { return bytes.Contains(debug.Stack(), []byte(function)) }

func exclusive(worksForCall func() bool) (release func()) {
	current := owner()
	t, isTest := current.(*test)
	if current != nil && !isTest {
		return func() {}
	}
	labels := goroutineLabels()
	select {
	case busy <- struct{}{}:
	default:
		if worksForCall() {
			setGoroutineLabels(callLabels)
			return func() { setGoroutineLabels(labels) }
		}
		waitForCall()
	}
	setGoroutineLabels(callLabels)
	if isTest && t.own != nil {
		root.session.Store(t.own)
	}
	return func() {
		if isTest {
			t.own = root.session.Load()
		}
		setGoroutineLabels(labels)
		hasFetched.Store(false)
		<-busy
	}
}

// waitForCall fills busy. It counts short waits, so that a pause in a debugger is only one of them.
func waitForCall() {
	for idleSeconds := 0; idleSeconds < Patience; idleSeconds++ {
		sent := sentRequests.Load()
		select {
		case busy <- struct{}{}:
			return
		case <-time.After(time.Second):
		}
		if sentRequests.Load() != sent {
			idleSeconds = -1
		}
	}
	panic(Failure(fmt.Sprintf("goroutines use test nodes one at a time, and the call of another goroutine has stood still for %d s. "+
		"It must not wait for this goroutine; to overlap calls, use Node.Concurrently", Patience)))
}
