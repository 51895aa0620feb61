// Package clock has the time and the ids of the SDK. A test node replaces them with its own.
package clock

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync"
	"time"
)

var instance IDs

// These are the functions of a real node, until package memory replaces them.
var (
	Now   = time.Now
	Sleep = time.Sleep
	NewID = func() string {
		now := time.Now()
		if now.UnixMilli() == 0 {
			// The clock of a module that may not read it stands still: its ids would not sort, and be stored like that for good.
			panic("denied: time = true")
		}
		return instance.Next(now)
	}
)

// IDs makes increasing ids: 12 hexadecimal digits of time, 4 of a counter, and 16 random ones.
type IDs struct {
	mutex sync.Mutex
	last  uint64 // the time and the counter; a counter that overflows carries into the time
}

// Next is an id that is greater than all earlier ones, even if the clock stands still or goes back.
func (ids *IDs) Next(now time.Time) string {
	var random [10]byte
	rand.Read(random[:])
	ids.mutex.Lock()
	defer ids.mutex.Unlock()
	if milliseconds := uint64(max(now.UnixMilli(), 0)); milliseconds > ids.last>>16 {
		ids.last = milliseconds<<16 | uint64(binary.BigEndian.Uint16(random[:])>>1)
	} else {
		ids.last++
	}
	return fmt.Sprintf("%016x%x", ids.last, random[2:])
}
