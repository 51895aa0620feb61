//go:build !wasm

package leftovers

// Goroutines is 0 in a test, which has no instances.
func Goroutines() int { return 0 }

// Check does nothing in a test.
func Check(int) {}
