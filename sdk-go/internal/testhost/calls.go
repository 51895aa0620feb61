//go:build !wasm

package testhost

import (
	"reflect"

	"numax.dev/sdk/internal/bind/numax_runtime_blobs"
	"numax.dev/sdk/internal/bind/numax_runtime_changes"
	"numax.dev/sdk/internal/bind/numax_runtime_claims"
	"numax.dev/sdk/internal/bind/numax_runtime_cluster"
	"numax.dev/sdk/internal/bind/numax_runtime_counters"
	"numax.dev/sdk/internal/bind/numax_runtime_database"
	"numax.dev/sdk/internal/bind/numax_runtime_docs"
	"numax.dev/sdk/internal/bind/numax_runtime_expiring"
	"numax.dev/sdk/internal/bind/numax_runtime_info"
	"numax.dev/sdk/internal/bind/numax_runtime_jobs"
	"numax.dev/sdk/internal/bind/numax_runtime_lists"
	"numax.dev/sdk/internal/bind/numax_runtime_live"
	"numax.dev/sdk/internal/bind/numax_runtime_local"
	"numax.dev/sdk/internal/bind/numax_runtime_maps"
	"numax.dev/sdk/internal/bind/numax_runtime_messaging"
	"numax.dev/sdk/internal/bind/numax_runtime_passwords"
	"numax.dev/sdk/internal/bind/numax_runtime_pn_counters"
	"numax.dev/sdk/internal/bind/numax_runtime_registers"
	"numax.dev/sdk/internal/bind/numax_runtime_sets"
	"numax.dev/sdk/internal/bind/numax_runtime_sql"
	"numax.dev/sdk/internal/bind/numax_runtime_timers"
	"numax.dev/sdk/internal/bind/numax_runtime_turn"
)

// interfaces has the functions that the native bindings call, by the name of their interface in wit/.
var interfaces = map[string]any{
	"blobs":       &numax_runtime_blobs.Memory,
	"changes":     &numax_runtime_changes.Memory,
	"claims":      &numax_runtime_claims.Memory,
	"cluster":     &numax_runtime_cluster.Memory,
	"counters":    &numax_runtime_counters.Memory,
	"database":    &numax_runtime_database.Memory,
	"docs":        &numax_runtime_docs.Memory,
	"expiring":    &numax_runtime_expiring.Memory,
	"info":        &numax_runtime_info.Memory,
	"jobs":        &numax_runtime_jobs.Memory,
	"lists":       &numax_runtime_lists.Memory,
	"live":        &numax_runtime_live.Memory,
	"local":       &numax_runtime_local.Memory,
	"maps":        &numax_runtime_maps.Memory,
	"messaging":   &numax_runtime_messaging.Memory,
	"passwords":   &numax_runtime_passwords.Memory,
	"pn-counters": &numax_runtime_pn_counters.Memory,
	"registers":   &numax_runtime_registers.Memory,
	"sets":        &numax_runtime_sets.Memory,
	"sql":         &numax_runtime_sql.Memory,
	"timers":      &numax_runtime_timers.Memory,
	"turn":        &numax_runtime_turn.Memory,
}

func init() {
	for name, pointer := range interfaces {
		functions := reflect.ValueOf(pointer).Elem()
		for i := range functions.NumField() {
			field := functions.Type().Field(i)
			functions.Field(i).Set(forward(name+"."+witName(field.Name), field.Type))
		}
	}
	// To reflection, an enum is only a number.
	numax_runtime_timers.Memory.Cron = func(name, expression string, scope numax_runtime_timers.Scope) {
		defer exclusiveForSDK()()
		args := []string{name, expression, scopes[scope]}
		must(Here().Request("call", Fields{"name": "timers.cron", "args": args}, nil))
	}
}

// forward makes a function that calls the host in the current session.
func forward(name string, signature reflect.Type) reflect.Value {
	return reflect.MakeFunc(signature, func(values []reflect.Value) []reflect.Value {
		defer exclusiveForSDK()()
		args := make([]any, len(values))
		for i, value := range values {
			args[i] = value.Interface()
		}
		fields := Fields{"name": name, "args": args}
		if signature.NumOut() == 0 {
			must(Here().Request("call", fields, nil))
			return nil
		}
		result := reflect.New(signature.Out(0))
		must(Here().Request("call", fields, result.Interface()))
		return []reflect.Value{result.Elem()}
	})
}
