package wait

import (
	"context"
	"slices"
	"sync"
	"time"
	"unsafe"

	"numax.dev/sdk/internal/bind/wasi_clocks_monotonic_clock"
	"numax.dev/sdk/internal/bind/wasi_io_poll"
)

// recheck is how often a waiter checks for itself. A program is never idle while a goroutine spins, as that of os/signal does.
const recheck = 250 * time.Millisecond

type waiter struct {
	pollable *wasi_io_poll.Pollable
	ready    chan struct{}
}

var (
	mutex   sync.Mutex // guards waiters and polling; any allocation can switch goroutines
	waiters []waiter
	polling bool

	descriptor uintptr // the runtime's handle of the descriptor that is ready when the program is idle
	idleFor    int64   // nanoseconds until the next timer, or -1; written by the function in front of poll_oneoff
)

// For waits until the pollable is ready or the context is done. It drops the pollable.
func For(ctx context.Context, pollable *wasi_io_poll.Pollable) error {
	defer pollable.Drop()
	if ctx.Err() != nil || pollable.Ready() {
		return context.Cause(ctx)
	}
	w := waiter{pollable, make(chan struct{}, 1)}
	add(w)
	defer remove(w)
	ticker := time.NewTicker(recheck)
	defer ticker.Stop()
	for {
		select {
		case <-w.ready:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
			if pollable.Ready() {
				return nil
			}
		}
	}
}

// Goroutines counts this package's own goroutines. The one that polls can outlive the last waiter.
func Goroutines() int {
	if polling {
		return 1
	}
	return 0
}

func add(w waiter) {
	mutex.Lock()
	defer mutex.Unlock()
	waiters = append(waiters, w)
	if !polling {
		polling = true
		go pollWhenIdle()
	}
}

func remove(w waiter) {
	mutex.Lock()
	defer mutex.Unlock()
	waiters = slices.DeleteFunc(waiters, func(other waiter) bool { return other == w })
}

func pollWhenIdle() {
	if descriptor == 0 {
		pollServerInit()
		descriptor, _ = pollOpen(uintptr(unsafe.Pointer(&idleFor)) | 1<<31)
	}
	for more := true; more; more = poll() {
		pollWait(descriptor, 'r')
	}
}

// poll blocks the instance until a waiter or a timer is ready. It returns false if there are no waiters.
func poll() bool {
	mutex.Lock()
	defer mutex.Unlock()
	if len(waiters) == 0 {
		polling = false
		return false
	}
	timer := wasi_clocks_monotonic_clock.SubscribeDuration(min(uint64(idleFor), uint64(recheck)))
	defer timer.Drop()
	pollables := make([]*wasi_io_poll.Pollable, 0, len(waiters)+1)
	for _, w := range waiters {
		pollables = append(pollables, w.pollable)
	}
	for _, index := range wasi_io_poll.Poll(append(pollables, timer)) {
		if int(index) < len(waiters) {
			select {
			case waiters[index].ready <- struct{}{}:
			default:
			}
		}
	}
	return true
}

//go:linkname pollServerInit internal/poll.runtime_pollServerInit
func pollServerInit()

//go:linkname pollOpen internal/poll.runtime_pollOpen
func pollOpen(fd uintptr) (descriptor uintptr, errno int)

//go:linkname pollWait internal/poll.runtime_pollWait
func pollWait(descriptor uintptr, mode int) int
