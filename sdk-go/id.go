package numax

import (
	"fmt"
	"time"

	"numax.dev/sdk/internal/clock"
)

// ID is a new id. Ids sort by time, and each is greater than the earlier ones of its instance. It needs random = true and
// time = true in the policy.
func ID() string { return clock.NewID() }

// IDAt is the bound of a range: ids made since then come after it.
func IDAt(t time.Time) string { return fmt.Sprintf("%012x", t.UnixMilli()) }
