// Package startup lets a node snapshot the start of Go's runtime and standard library, so that instances skip it.
//
// The program's own packages and its dependencies are still initialised in every instance. They see that instance's environment,
// clock and random numbers.
//
// The package depends on internals of the runtime, so it is built only for the Go versions that it was tested with. Under other
// versions, every instance starts the runtime itself.
package startup
