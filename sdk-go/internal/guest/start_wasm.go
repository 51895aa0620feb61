package guest

import (
	_ "unsafe" // for linkname

	_ "numax.dev/sdk/internal/startup"
)

// A module is a library to Go, whose main nobody calls. It registers the guest's handlers, so the first export does.
//
//go:linkname program main.main
func program()

var started bool

// start calls the guest's main once, before anything else.
func start() {
	if !started {
		started = true
		program()
	}
}
