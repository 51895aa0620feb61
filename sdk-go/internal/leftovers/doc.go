// Package leftovers keeps the goroutines and timers of one request or job from running in the next.
//
// Go cannot stop a goroutine, so an instance that has such work left is not reused. The work then ends with the instance, as it
// does without reuse.
package leftovers
