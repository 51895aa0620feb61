//go:build !wasm

package testhost

import (
	"os"
	"sync"
)

// shown is the node whose settings are in the process's environment.
var shown struct {
	sync.Mutex
	node *Node
	undo []func()
}

// showEnv gives the process the settings of a session, in place of the previous session's.
func showEnv(s *Session) {
	var node *Node
	if s != nil && s.hasEnv {
		node = s.Node
	}
	shown.Lock()
	defer shown.Unlock()
	if shown.node == node {
		return
	}
	for _, undo := range shown.undo {
		undo()
	}
	shown.node = node
	shown.undo = nil
	if node == nil {
		return
	}
	for name, value := range node.env {
		if old, was := os.LookupEnv(name); was {
			shown.undo = append(shown.undo, func() { os.Setenv(name, old) })
		} else {
			shown.undo = append(shown.undo, func() { os.Unsetenv(name) })
		}
		os.Setenv(name, value)
	}
}
