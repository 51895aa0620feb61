package leftovers

import (
	"math"
	"runtime"
	"time"
	_ "unsafe" // for linkname

	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/wait"
)

// never is the delay of a timer that does not fire.
const never = time.Duration(math.MaxInt64)

// unfinished stays reachable, so that the garbage collector does not drop it.
var unfinished *wasi_http_types.OutgoingBody

// Goroutines counts the program's goroutines. Call it before a handler, and pass the result to Check.
func Goroutines() int { return runtime.NumGoroutine() - wait.Goroutines() }

// Check makes the node end the instance after this call if the handler has left a goroutine or a timer.
func Check(goroutinesBefore int) {
	if Goroutines() > goroutinesBefore || hasTimer() {
		// A node never reuses an instance that has an unfinished body. No client receives this one.
		unfinished = wasi_http_types.MakeOutgoingResponse(wasi_http_types.MakeFields()).Body().Ok()
	}
}

func hasTimer() bool {
	if nextTimer() == math.MaxInt64 {
		return false
	}
	// The runtime keeps stopped timers, such as that of a cancelled context, until another timer starts.
	time.AfterFunc(never, func() {}).Stop()
	return nextTimer() != math.MaxInt64
}

// nextTimer is the time at which the earliest timer fires, or math.MaxInt64.
//
//go:linkname nextTimer runtime.timeSleepUntil
func nextTimer() int64
