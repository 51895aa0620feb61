//go:build !wasm

package memory

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	host "numax.dev/sdk/internal/bind/numax_runtime_expiring"
	"numax.dev/sdk/internal/wit/types"
)

// The entry "" of an expiring key holds the deadline and the value. Every other entry is one task's share of one window's counter.
const expiring family = "expiring"

const maxDurationMs = 3650 * 24 * 3_600_000

func nowMs() uint64 { return uint64(max(Here.wallClock().UnixMilli(), 0)) }

// duration refuses what the host refuses.
func duration(what string, ms uint64) uint64 {
	require(ms >= 1 && ms <= maxDurationMs, "the %s is %d ms; use a duration from 1 ms to %d ms (3,650 days)", what, ms, uint64(maxDurationMs))
	return ms
}

// number is the number at the start of an entry; 0 if the entry is missing.
func number(entry []byte) uint64 {
	if entry == nil {
		return 0
	}
	return binary.BigEndian.Uint64(entry)
}

func numberBytes(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func saturatingAdd(a, b uint64) uint64 { return a + min(b, math.MaxUint64-a) }

// window is how the entries of the current window begin.
func window(ms uint64) string { return fmt.Sprintf("%d %d ", ms, nowMs()/duration("window", ms)) }

func windowTotal(key, window string) (total uint64) {
	shares := map[string][]byte{}
	for _, name := range expiring.names(key) {
		shares[name] = expiring.read(key, name)
	}
	// A total includes the increments of other open turns.
	for _, other := range Here.queue {
		for _, w := range other.writes {
			if w.row == (row{expiring, key}) && w.value != nil {
				shares[w.entry] = w.value
			}
		}
	}
	for name, share := range shares {
		if strings.HasPrefix(name, window) {
			total = saturatingAdd(total, number(share))
		}
	}
	return total
}

func init() {
	host.Memory.Get = func(key string) types.Option[[]byte] {
		if entry := expiring.read(key, ""); number(entry) > nowMs() {
			return types.Some(entry[8:])
		}
		return types.None[[]byte]()
	}
	host.Memory.Set = func(key string, value []byte, ttlMs uint64) {
		expiring.set(key, "", append(numberBytes(nowMs()+duration("ttl", ttlMs)), value...))
	}
	host.Memory.Remove = func(key string) {
		for _, name := range expiring.names(key) {
			expiring.remove(key, name)
		}
	}
	host.Memory.Increment = func(key string, by, windowMs uint64) uint64 {
		current := window(windowMs)
		if own := fmt.Sprint(current, Here.ID, Here.task.number); by > 0 {
			expiring.set(key, own, numberBytes(saturatingAdd(number(expiring.read(key, own)), by)))
		}
		return windowTotal(key, current)
	}
	host.Memory.Count = func(key string, windowMs uint64) uint64 { return windowTotal(key, window(windowMs)) }
}
