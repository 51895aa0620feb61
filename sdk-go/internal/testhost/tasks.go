//go:build !wasm

package testhost

import (
	"sync"
	"sync/atomic"
)

// task is the test itself, or one of its concurrent functions. The host lets one task run at a time.
type task struct {
	number  int
	session atomic.Pointer[Session]
	replies chan reply

	// mutex is held from a request to its reply. So the other goroutines of a paused task wait, and only the running task sends.
	mutex     sync.Mutex
	hasExited bool
}

var (
	root       = &task{replies: make(chan reply, 1)}
	running    atomic.Pointer[task]
	lastNumber atomic.Int64
	byNumber   sync.Map

	// broken is closed when the host no longer answers. The cause is set before that.
	broken = make(chan struct{})
	cause  error
)

func init() {
	running.Store(root)
	byNumber.Store(root.number, root)
}

// ownTask is the caller's task. A goroutine that belongs to none, such as that of a test's server, acts for the running task.
func ownTask() *task {
	if t, is := owner().(*task); is {
		return t
	}
	return running.Load()
}

func lockOwnTask() *task {
	for {
		t := ownTask()
		t.mutex.Lock()
		if !t.hasExited {
			return t
		}
		t.mutex.Unlock()
	}
}

// Request sends a request, and returns when the host continues the caller's task. result is a pointer, or nil.
func Request(op string, fields Fields, result any) error {
	defer Exclusive()()
	t := lockOwnTask()
	defer t.mutex.Unlock()
	send(op, fields)
	return t.receive().unpack(result)
}

// send passes the next reply to the task that it names.
func send(op string, fields Fields) {
	select {
	case <-broken:
		return
	default:
	}
	sentRequests.Add(1)
	p, err := host()
	var r reply
	if err == nil {
		r, err = p.exchange(op, fields)
	}
	if err != nil {
		cause = err
		running.Store(root)
		close(broken)
		return
	}
	found, _ := byNumber.Load(r.Task)
	next := found.(*task)
	if running.Swap(next) != next {
		showEnv(next.session.Load())
	}
	next.replies <- r
}

func (t *task) receive() reply {
	select {
	case r := <-t.replies:
		return r
	case <-broken:
		return reply{Failed: Failure(cause.Error())}
	}
}

// Fork runs f(0) to f(count-1) as concurrent tasks, and waits for them.
func Fork(count int, f func(int)) error {
	var numbers []int
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for i := range count {
		t := &task{number: int(lastNumber.Add(1)), replies: make(chan reply, 1)}
		t.mutex.Lock()
		byNumber.Store(t.number, t)
		numbers = append(numbers, t.number)
		tasks.Go(func() { t.run(func() { f(i) }) })
	}
	return Request("fork", Fields{"tasks": numbers}, nil)
}

func (t *task) run(f func()) {
	key := setOwner(t)
	first := t.receive()
	t.mutex.Unlock()
	defer func() { // also after t.Fatal
		t.mutex.Lock()
		defer t.mutex.Unlock()
		t.hasExited = true
		owners.Store(key, openCall{})
		byNumber.Delete(t.number)
		send("exit", nil)
	}()
	if first.Failed == "" {
		f()
	}
}
