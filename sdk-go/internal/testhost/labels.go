//go:build !wasm

package testhost

import (
	"context"
	"runtime"
	"runtime/pprof"
	"sync"
	"unsafe"
	"weak"
)

// owners has what a goroutine works for, by its profiler labels: a *test, a *task, or openCall. A goroutine inherits the labels, so
// those that a test or a handler starts have the same owner.
var owners sync.Map

//go:linkname goroutineLabels runtime/pprof.runtime_getProfLabel
func goroutineLabels() unsafe.Pointer

//go:linkname setGoroutineLabels runtime/pprof.runtime_setProfLabel
func setGoroutineLabels(unsafe.Pointer)

func labelsKey() any { return weak.Make((*byte)(goroutineLabels())) }

// owner is that of the caller's goroutine, or nil.
func owner() any {
	found, _ := owners.Load(labelsKey())
	return found
}

// setOwner gives the caller's goroutine new labels with this owner. It returns their key in owners.
func setOwner(owner any) (key any) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("numax", "test")))
	key = labelsKey()
	owners.Store(key, owner)
	runtime.AddCleanup((*byte)(goroutineLabels()), owners.Delete, key)
	return key
}
