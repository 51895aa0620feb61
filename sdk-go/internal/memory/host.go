//go:build !wasm

package memory

import (
	"crypto/rand"
	"fmt"
	"math"
	"strings"

	cluster "numax.dev/sdk/internal/bind/numax_runtime_cluster"
	common "numax.dev/sdk/internal/bind/numax_runtime_common"
	counters "numax.dev/sdk/internal/bind/numax_runtime_counters"
	docs "numax.dev/sdk/internal/bind/numax_runtime_docs"
	info "numax.dev/sdk/internal/bind/numax_runtime_info"
	lists "numax.dev/sdk/internal/bind/numax_runtime_lists"
	live "numax.dev/sdk/internal/bind/numax_runtime_live"
	local "numax.dev/sdk/internal/bind/numax_runtime_local"
	maps "numax.dev/sdk/internal/bind/numax_runtime_maps"
	messaging "numax.dev/sdk/internal/bind/numax_runtime_messaging"
	passwords "numax.dev/sdk/internal/bind/numax_runtime_passwords"
	pnCounters "numax.dev/sdk/internal/bind/numax_runtime_pn_counters"
	registers "numax.dev/sdk/internal/bind/numax_runtime_registers"
	sets "numax.dev/sdk/internal/bind/numax_runtime_sets"
	turn "numax.dev/sdk/internal/bind/numax_runtime_turn"
	"numax.dev/sdk/internal/wit/types"
)

type (
	result[T any] = types.Result[T, common.Error]
	bounds        = common.Range
	unit          = types.Unit
)

// answer is what f returns, or the error that it ended with.
func answer[T any](f func() T) (r result[T]) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case common.Error:
			r = types.Err[T, common.Error](e)
		default:
			panic(e)
		}
	}()
	return types.Ok[T, common.Error](f())
}

func one[A, T any](f func(A) T) func(A) result[T] {
	return func(a A) result[T] { return answer(func() T { return f(a) }) }
}

func two[A, B, T any](f func(A, B) T) func(A, B) result[T] {
	return func(a A, b B) result[T] { return answer(func() T { return f(a, b) }) }
}

func three[A, B, C, T any](f func(A, B, C) T) func(A, B, C) result[T] {
	return func(a A, b B, c C) result[T] { return answer(func() T { return f(a, b, c) }) }
}

func four[A, B, C, D, T any](f func(A, B, C, D) T) func(A, B, C, D) result[T] {
	return func(a A, b B, c C, d D) result[T] { return answer(func() T { return f(a, b, c, d) }) }
}

func each[T any](get func(string) T) func([]string) []T {
	return func(keys []string) []T {
		found := make([]T, len(keys))
		for i, key := range keys {
			found[i] = get(key)
		}
		return found
	}
}

// of is f for the entries of one key.
func of[T any](key string, f func(key, entry string) T) func(string) T {
	return func(entry string) T { return f(key, entry) }
}

// single is f for values of one entry.
func single[T any](f func(key, entry string) T) func(string) T {
	return func(key string) T { return f(key, "") }
}

func noYjs[T any]() T {
	panic(common.MakeErrorUnavailable("a node in memory has no Yjs updates; test with numax run"))
}

func follow(name, keys string) unit {
	family(name).row(keys, "")
	return require(Here.Serving, "no request is being served")
}

// salted differs each time like the host's hashes, and protects nothing.
func salted(password, salt string) string {
	require(len(password) <= 4096, "a password has at most 4096 bytes")
	return fmt.Sprintf("$test$%s$%x", salt, password)
}

func init() {
	const counter, pn, register, own, fields, set family = "counters", "pn-counters", "registers", "local", "maps", "sets"

	count := func(key string) uint64 { return counter.sum(key, 0, math.MaxUint64).Uint64() }
	counters.Get, counters.GetMany = one(count), one(each(count))
	counters.Increment = two(counter.add("+"))
	counters.Entries = one(func(r bounds) counters.Page { return pairs(counter.keysIn(r), count) })

	balance := func(key string) int64 { return pn.sum(key, math.MinInt64, math.MaxInt64).Int64() }
	pnCounters.Get, pnCounters.GetMany = one(balance), one(each(balance))
	pnCounters.Increment, pnCounters.Decrement = two(pn.add("+")), two(pn.add("-"))
	pnCounters.Entries = one(func(r bounds) pnCounters.Page { return pairs(pn.keysIn(r), balance) })

	registers.Get, registers.GetMany = one(single(register.get)), one(each(single(register.get)))
	registers.Contains, registers.Remove = one(single(register.contains)), one(single(register.remove))
	registers.Set = two(func(key string, value []byte) unit { return register.set(key, "", value) })
	registers.SetDefault = two(func(key string, value []byte) unit { return register.setDefault(key, "", value) })
	registers.Entries = one(func(r bounds) registers.Page { return pairs(register.keysIn(r), single(register.read)) })

	local.Get, local.GetMany = one(single(own.get)), one(each(single(own.get)))
	local.Contains, local.Remove = one(single(own.contains)), one(single(own.remove))
	local.Set = two(func(key string, value []byte) unit { return own.set(key, "", value) })
	local.Entries = one(func(r bounds) local.Page { return pairs(own.keysIn(r), single(own.read)) })
	local.Clear = one(func(r bounds) bool { return removeAll(own.keysIn(r), single(own.remove)) })

	maps.Get, maps.Contains = two(fields.get), two(fields.contains)
	maps.GetMany = two(func(key string, names []string) []types.Option[[]byte] { return each(of(key, fields.get))(names) })
	maps.Set, maps.SetDefault, maps.Remove = three(fields.set), three(fields.setDefault), two(fields.remove)
	maps.Size, maps.Clear, maps.Keys = one(fields.size), two(fields.clear), one(fields.keys)
	maps.Entries = two(func(key string, r bounds) maps.Page { return pairs(fields.namesIn(key, r), of(key, fields.read)) })

	sets.Add = two(func(key, element string) unit { return set.set(key, element, nil) })
	sets.Contains, sets.Remove = two(set.contains), two(set.remove)
	sets.Size, sets.Clear, sets.Keys = one(set.size), two(set.clear), one(set.keys)
	sets.Entries = two(func(key string, r bounds) sets.Page { return first(set.namesIn(key, r)) })

	lists.Insert, lists.Get, lists.Remove = three(insert), two(byID(list.get)), two(byID(list.remove))
	lists.Move = three(func(key, id string, where lists.Place) unit {
		return moves.set(key, present(key, id), []byte(position(key, where)))
	})
	lists.Set = three(func(key, id string, value []byte) unit { return list.set(key, present(key, id), value) })
	lists.Size, lists.Clear, lists.Keys = one(list.size), two(list.clear), one(list.keys)
	lists.Entries = two(func(key string, r bounds) lists.Page { return pairs(list.namesIn(key, r), of(key, list.read)) })

	docs.Get, docs.Json, docs.Set, docs.Keys = two(text), one(docJSON), three(setText), one(doc.keys)
	docs.Insert = four(func(key, part string, index uint32, chunk string) unit { return edit(key, part, index, 0, chunk) })
	docs.Remove = four(func(key, part string, index, length uint32) unit { return edit(key, part, index, length, "") })
	docs.Clear = one(func(key string) unit { return setText(key, "text", "") })
	docs.StateVector = one(func(string) []byte { return noYjs[[]byte]() })
	docs.Diff = two(func(string, types.Option[[]byte]) []byte { return noYjs[[]byte]() })
	docs.ApplyUpdate = two(func(string, []byte) unit { return noYjs[unit]() })

	// One call at a time runs on nodes in memory, so a lock is always free.
	turn.LockHere = one(func(string) unit { return unit{} })
	turn.Commit = func() { Here.Commit() }
	turn.Rollback = func() { Here.Rollback() }

	messaging.Publish = two(func(topic string, payload []byte) unit {
		require(len(payload) <= 64<<10, "a payload has at most 65536 bytes")
		return family("messaging").set(topic, "", payload)
	})

	live.Follow = three(func(family, keys string, _ bool) unit { return follow(family, keys) })
	live.Edit = three(func(key string, _ bool, _ string) unit { return follow("docs", key) })
	live.Listen = two(func(topics string, _ bool) unit { return follow("messaging", topics) })
	live.Recheck = three(func(family, key string, _ types.Option[string]) unit { return follow(family, key) })

	info.Name = func() string { return "test" }
	info.Grants = func() []string { return nil }
	info.Node = func() result[string] { return types.Ok[string, common.Error](Here.ID) }
	alive := func(id string) cluster.Peer { return cluster.Peer{Id: id, State: cluster.PeerStateAlive} }
	cluster.Peers = func() result[[]cluster.Peer] { return one(each(alive))(Here.Peers) }

	passwords.Hash = one(func(password string) string { return salted(password, rand.Text()) })
	passwords.Verify = two(func(password, hash string) bool {
		require(strings.HasPrefix(hash, "$test$"), "this is no hash of a node in memory")
		return salted(password, strings.Split(hash, "$")[2]) == hash
	})
}
