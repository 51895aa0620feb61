// Package live says what shall become of the connection of a GET request that is answered with success; numax.Follow is the usual
// one.
package live

import (
	"strings"

	"numax.dev/sdk"
	"numax.dev/sdk/internal/bind/numax_runtime_live"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/wit/types"
)

// News streams what changes in these values from now on.
func News(values numax.Named) error {
	if err := call.Followable(values); err != nil {
		return err
	}
	family, keys := values.Pattern()
	return numax_runtime_live.Follow(family, keys, true)
}

// Edit makes the WebSocket an editor of this document, under this name. Without write it may read.
func Edit(doc numax.Doc, write bool, name string) error {
	return numax_runtime_live.Edit(string(doc), write, name)
}

// Listen passes on what modules publish on one topic, which cannot contain * or >. With send, what the browser sends becomes a POST
// to the same address.
func Listen(topic string, send bool) error {
	// The host takes a pattern, and a topic may contain a user's input.
	if strings.ContainsAny(topic, "*>") {
		return call.Invalid("a topic cannot contain * or >; to listen to a pattern, use live.ListenPattern")
	}
	return ListenPattern(topic, send)
}

// ListenPattern is Listen for a pattern: * stands for one segment, and a last > for the rest. Do not build the pattern from user input.
func ListenPattern(topics string, send bool) error { return numax_runtime_live.Listen(topics, send) }

// Recheck counts this value, or this entry of it, as read. The node repeats the request when anything that the handler has read
// changes. An expiring.Key also counts as changed when its value expires.
func Recheck(value numax.Named, entry ...string) error {
	family, key := value.Pattern()
	one := types.None[string]()
	if len(entry) > 0 {
		one = types.Some(entry[0])
	}
	return numax_runtime_live.Recheck(family, key, one)
}
