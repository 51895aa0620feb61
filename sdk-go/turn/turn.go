// Package turn locks, commits and takes back turns by hand.
package turn

import (
	"time"

	"numax.dev/sdk/internal/bind/numax_runtime_turn"
	"numax.dev/sdk/internal/call"
)

// Lock locks these names in the whole cluster, until the turn ends. The turn then sees all that earlier holders wrote. A name has
// 1 to 1,024 bytes. The call needs locks = true in the policy.
//
// Pass all names in one call: the node sorts them, so two turns cannot wait for each other. Only [Commit], the response and the
// end of the call may end the turn. A request, a sleep, a claim or waiting for a body stops the guest and rolls the turn back.
//
// It is numax.ErrUnavailable without a majority of the voters, and after 5 s of waiting, or 10 s if the holder has failed.
// It is numax.ErrInvalid for more than 100 locks in one turn, and if the turn has already edited a document.
func Lock(names ...string) error { return numax_runtime_turn.Lock(names) }

// Once returns true for the first turn with this key, on any node, and false for repeats in the next 24 hours. It locks the key
// as [Lock] does, and writes a receipt in the open turn. A rollback leaves no receipt.
func Once(key string) (bool, error) { return OnceFor(key, 24*time.Hour) }

// OnceFor is like [Once], and remembers the key for this long. It is numax.ErrInvalid unless that is between 1 ms and 3,650 days.
func OnceFor(key string, remember time.Duration) (bool, error) {
	return numax_runtime_turn.Once(key, call.Milliseconds(remember))
}

// LockHere holds the lock of this name until the turn ends: who reads, decides and writes takes it first. Other nodes are not
// asked. ErrUnavailable after 10 s, and when two wait for each other. A turn holds at most 100 locks; one more is
// ErrInvalid. Waiting for a timer, a body or a response under the lock stops the guest, and rolls the turn back.
func LockHere(name string) error { return numax_runtime_turn.LockHere(name) }

// Commit ends the turn and begins another.
func Commit() { numax_runtime_turn.Commit() }

// Rollback takes back what the turn has written and published, and goes on.
func Rollback() { numax_runtime_turn.Rollback() }

// Usage is how much the turn has used of its closest limit, in percent: operations, bytes, locks, messages or document edits.
func Usage() int { return int(numax_runtime_turn.Usage()) }
