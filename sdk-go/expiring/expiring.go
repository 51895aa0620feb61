// Package expiring has values and counters that disappear by themselves: sessions, tokens and rate limits.
//
// A read ignores what is past its deadline by the cluster's time. The value and the counters of one key are independent.
// A time to live and a window are between 1 ms and 3,650 days; any other duration is numax.ErrInvalid.
package expiring

import (
	"time"

	"numax.dev/sdk"
	host "numax.dev/sdk/internal/bind/numax_runtime_expiring"
	"numax.dev/sdk/internal/call"
)

// Key names an expiring value for live.Recheck. It cannot be watched or followed.
type Key string

// Pattern is that of numax.Named.
func (k Key) Pattern() (family, keys string) { return "expiring", string(k) }

// Get is the value; nil if there is none, or if it has expired.
func Get(key string) (numax.Value, error) {
	value, err := host.Get(key)
	return value.SomeOr(nil), err
}

// Set writes a string, []byte or numax.JSON(x) that expires after ttl. Of concurrent writes the later one wins, with its deadline.
func Set(key string, value any, ttl time.Duration) error {
	bytes, err := call.Stored[numax.Value](value)
	if err != nil {
		return err
	}
	return host.Set(key, bytes, call.Milliseconds(ttl))
}

// Remove removes the key's value and resets its counters.
func Remove(key string) error { return host.Remove(key) }

// Increment adds to the counter of the current window, and returns the window's total on this node, with other open turns.
// Windows are aligned to the Unix epoch. Each window length has its own counter.
func Increment(key string, by uint64, window time.Duration) (uint64, error) {
	return host.Increment(key, by, call.Milliseconds(window))
}

// Count is the total of the current window on this node, with other open turns.
func Count(key string, window time.Duration) (uint64, error) {
	return host.Count(key, call.Milliseconds(window))
}
