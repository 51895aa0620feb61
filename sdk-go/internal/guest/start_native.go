//go:build !wasm

package guest

// start is what the guest's main does on a host; a test calls main itself.
func start() {}
