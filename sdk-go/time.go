package numax

import (
	"time"

	"numax.dev/sdk/internal/clock"
)

// Now is time.Now, except that a test can set it with At of numaxtest.
func Now() time.Time { return clock.Now() }

// Sleep is time.Sleep, which ends the turn. A test node cannot see time.Sleep, but it sees this function.
func Sleep(d time.Duration) { clock.Sleep(d) }
