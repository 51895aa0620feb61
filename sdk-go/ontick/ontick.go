// Package ontick has functions called by the clock.
package ontick

import (
	"fmt"
	"time"

	_ "numax.dev/sdk/internal/bind/exports/lifecycle"
	_ "numax.dev/sdk/internal/bind/exports/tick"
	"numax.dev/sdk/internal/bind/numax_runtime_timers"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/guest"
)

// Every has f called on every node that runs the module, so long after its last call has ended; at most every millisecond.
func Every(period time.Duration, f func() error) {
	add(fmt.Sprintf("every %v", period), f, func(name string) error {
		if period.Milliseconds() >= 1<<32 {
			return call.Invalid("a period has at most 49 days; take Cron")
		}
		return numax_runtime_timers.Every(name, uint32(max(period.Milliseconds(), 1)))
	})
}

// Cron has f called by a cron expression of five fields, in UTC, on one node of the cluster.
func Cron(expression string, f func() error) { cron(expression, f, numax_runtime_timers.ScopeOneNode) }

// CronEverywhere is Cron on every node.
func CronEverywhere(expression string, f func() error) {
	cron(expression, f, numax_runtime_timers.ScopeEveryNode)
}

func cron(expression string, f func() error, scope numax_runtime_timers.Scope) {
	add(expression, f, func(name string) error { return numax_runtime_timers.Cron(name, expression, scope) })
}

func add(when string, f func() error, ask func(name string) error) {
	name := fmt.Sprintf("%s (%d)", when, len(guest.Here.Timers)+1)
	guest.Here.Timers = append(guest.Here.Timers, guest.Timer{Name: name, Call: f})
	guest.Here.Asks = append(guest.Here.Asks, func() error { return ask(name) })
}
