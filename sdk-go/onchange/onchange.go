// Package onchange has functions called when values change.
package onchange

import (
	"strings"

	"numax.dev/sdk"
	_ "numax.dev/sdk/internal/bind/exports/change"
	_ "numax.dev/sdk/internal/bind/exports/lifecycle"
	"numax.dev/sdk/internal/bind/numax_runtime_changes"
	"numax.dev/sdk/internal/guest"
)

// Watch has f called when these values change; not for what this instance wrote itself. After an error they come again.
func Watch(values numax.Named, f func([]numax.Change) error) {
	family, keys := values.Pattern()
	prefix, many := strings.CutSuffix(keys, "*")
	guest.Here.Asks = append(guest.Here.Asks, func() error { return numax_runtime_changes.Watch(family, keys) })
	guest.Here.Changes = append(guest.Here.Changes, func(all []numax_runtime_changes.Change) error {
		var its []numax.Change
		for _, c := range all {
			if c.Family == family && (c.Key == keys || many && strings.HasPrefix(c.Key, prefix)) {
				its = append(its, numax.Change{
					Family: c.Family, Key: c.Key, Entries: c.Entries, Removed: c.Removed, Remote: c.Remote, Node: c.Node.SomeOr(""),
				})
			}
		}
		if len(its) == 0 {
			return nil
		}
		return f(its)
	})
}
