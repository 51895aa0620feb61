// Package turn locks, commits and takes back turns by hand.
package turn

import "numax.dev/sdk/internal/bind/numax_runtime_turn"

// LockHere holds the lock of this name until the turn ends: who reads, decides and writes takes it first. Other nodes are not
// asked. ErrUnavailable after 10 s, and when two wait for each other. A turn holds at most 100 locks; one more is
// ErrInvalid.
func LockHere(name string) error { return numax_runtime_turn.LockHere(name) }

// Commit ends the turn and begins another.
func Commit() { numax_runtime_turn.Commit() }

// Rollback takes back what the turn has written and published, and goes on.
func Rollback() { numax_runtime_turn.Rollback() }

// Usage is how much the turn has used of its closest limit, in percent: operations, bytes, locks, messages or document edits.
func Usage() int { return int(numax_runtime_turn.Usage()) }
