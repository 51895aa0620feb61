// Package wait blocks one goroutine on the host while timers and other goroutines keep running.
//
// A poll of the host blocks the whole instance, and commits its turn. So one goroutine polls for all others, and only when none of
// them can run. It learns that from Go's network poller, through a function that numax build puts in front of poll_oneoff.
package wait
