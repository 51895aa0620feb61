//go:build !wasm

package memory

import (
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"

	blobsHost "numax.dev/sdk/internal/bind/numax_runtime_blobs"
	changesHost "numax.dev/sdk/internal/bind/numax_runtime_changes"
	claimsHost "numax.dev/sdk/internal/bind/numax_runtime_claims"
	clusterHost "numax.dev/sdk/internal/bind/numax_runtime_cluster"
	countersHost "numax.dev/sdk/internal/bind/numax_runtime_counters"
	docsHost "numax.dev/sdk/internal/bind/numax_runtime_docs"
	expiringHost "numax.dev/sdk/internal/bind/numax_runtime_expiring"
	listsHost "numax.dev/sdk/internal/bind/numax_runtime_lists"
	liveHost "numax.dev/sdk/internal/bind/numax_runtime_live"
	localHost "numax.dev/sdk/internal/bind/numax_runtime_local"
	mapsHost "numax.dev/sdk/internal/bind/numax_runtime_maps"
	messagingHost "numax.dev/sdk/internal/bind/numax_runtime_messaging"
	pnCountersHost "numax.dev/sdk/internal/bind/numax_runtime_pn_counters"
	registersHost "numax.dev/sdk/internal/bind/numax_runtime_registers"
	setsHost "numax.dev/sdk/internal/bind/numax_runtime_sets"
	timersHost "numax.dev/sdk/internal/bind/numax_runtime_timers"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/policy"
)

var writingCalls = strings.Fields("Add ApplyUpdate Begin Claim Clear Decrement Increment Insert Move Release Remove Set SetDefault")

// SetGrants makes the node enforce these grants inside handlers.
func (n *Node) SetGrants(grants *policy.Grants) {
	n.grants = grants
	guardInterfaces()
}

// Grants are those of the node's policy, or nil.
func (n *Node) Grants() *policy.Grants { return n.grants }

// AsHandler binds the running task to the node's grants, until end is called. A test's own calls are not bound.
func (n *Node) AsHandler() (end func()) {
	task, outer := n.task, n.task.grants
	task.grants = n.grants
	return func() { task.grants = outer }
}

// CheckOrigin returns the host's error if the running task cannot call this URL.
func (n *Node) CheckOrigin(target *url.URL) (err error) {
	defer call.Catch(&err)
	need(n.task.grants.Origin(target), "network.outbound = [%q]", target.Scheme+"://"+target.Host)
	return nil
}

// need ends the call as denied unless it is granted. The error names the policy line to add.
func need(isGranted bool, line string, values ...any) {
	if !isGranted {
		panic(&call.Error{Kind: call.ErrDenied, Detail: fmt.Sprintf(line, values...)})
	}
}

func needFlag(name string) { need(Here.task.grants.Flag(name), "%s = true", name) }

func needKey(family, mode, key string) {
	need(Here.task.grants.Key(family, mode, key), "%s = { %s = [%q] }", family, mode, key)
}

func needSomeKey(family, keys string) {
	need(Here.task.grants.SomeKey(family, keys), "%s = { read = [%q] }", family, keys)
}

func needTopics(mode, topics string) {
	need(Here.task.grants.Topics(mode, topics), "messaging.%s = [%q]", mode, topics)
}

// needCall checks the grants that wit/table.md lists for a call.
func needCall(name, function string, args []reflect.Value) {
	switch {
	case name == "timers":
		needFlag("time")
	case name == "cluster":
		needFlag(name)
	case function == "Publish":
		needTopics("publish", args[0].String())
	case function == "Subscribe" || function == "Listen":
		needTopics("subscribe", args[0].String())
	case function == "Edit":
		needKey("docs", "read", args[0].String())
		if args[1].Bool() {
			needKey("docs", "write", args[0].String())
		}
	case name == "changes" || name == "live":
		needSomeKey(args[0].String(), args[1].String())
	default:
		needValues(name, function, args[0].Interface())
	}
}

// needValues has no case for the number of an upload, which was checked when it began.
func needValues(family, function string, subject any) {
	switch subject := subject.(type) {
	case bounds:
		if function == "Clear" {
			needKey(family, "write", subject.Prefix+"*")
		} else {
			needSomeKey(family, subject.Prefix+"*")
		}
	case []string:
		for _, key := range subject {
			needKey(family, "read", key)
		}
	case string:
		writes := slices.Contains(writingCalls, function)
		if writes {
			needKey(family, "write", subject)
		}
		if !writes || family+function == "docsSet" || family+function == "expiringIncrement" {
			needKey(family, "read", subject)
		}
	}
}

// guardInterfaces puts needCall in front of each function. It cannot run in init, because other files set the functions there.
var guardInterfaces = sync.OnceFunc(func() {
	interfaces := map[string]any{
		"blobs": &blobsHost.Memory, "changes": &changesHost.Memory, "claims": &claimsHost.Memory, "cluster": &clusterHost.Memory,
		"counters": &countersHost.Memory, "docs": &docsHost.Memory, "expiring": &expiringHost.Memory, "lists": &listsHost.Memory,
		"live": &liveHost.Memory, "local": &localHost.Memory, "maps": &mapsHost.Memory, "messaging": &messagingHost.Memory,
		"pn-counters": &pnCountersHost.Memory, "registers": &registersHost.Memory, "sets": &setsHost.Memory, "timers": &timersHost.Memory,
	}
	for name, pointer := range interfaces {
		functions := reflect.ValueOf(pointer).Elem()
		for i := range functions.NumField() {
			field, original := functions.Type().Field(i), reflect.ValueOf(functions.Field(i).Interface())
			functions.Field(i).Set(reflect.MakeFunc(field.Type, func(args []reflect.Value) []reflect.Value {
				needCall(name, field.Name, args)
				if original.IsNil() { // a registration: the test calls what was registered
					return nil
				}
				return original.Call(args)
			}))
		}
	}
})
