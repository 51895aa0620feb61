//go:build !wasm

package memory

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"numax.dev/sdk/internal/bind/numax_runtime_common"
	"numax.dev/sdk/internal/bind/numax_runtime_lists"
	"numax.dev/sdk/internal/wit/types"
)

// item is a name, the value under it, and where that stands.
type item struct {
	name  string
	value any
	at    string
}

func size(value any) int {
	switch value := value.(type) {
	case string:
		return len(value)
	case []byte:
		return len(value)
	}
	return 0
}

// check is that a call may be made: of this family, with a key and other names, and a value.
func check(family, key string, value any, names ...string) {
	if Here.Denied[family] {
		panic(numax_runtime_common.MakeErrorDenied(fmt.Sprintf("%s = [%q]", family, key)))
	}
	if strings.HasPrefix(key, "__nx/") {
		invalid("keys that begin with __nx/ are reserved")
	}
	if slices.ContainsFunc(append(names, key), func(name string) bool { return len(name) > maxName }) {
		invalid("a name has at most %d bytes", maxName)
	}
	if size(value) > maxValue {
		invalid("a value has at most %d bytes", maxValue)
	}
}

func latest(writes map[dot]write) any {
	var last dot
	var value any
	when := int64(-1)
	for d, w := range writes {
		if cmp.Or(cmp.Compare(w.time, when), cmp.Compare(d.time, last.time), cmp.Compare(d.writer, last.writer)) > 0 {
			last, when, value = d, w.time, w.value
		}
	}
	return value
}

func read(family, key, entry string) any { return latest(Here.rows[row{family, key}][entry]) }

func put(family, key, entry string, value any, when int64) {
	check(family, key, value, entry)
	Here.charge(len(key) + len(entry) + size(value))
	Here.write(family, key, entry, value, when)
}

func sorted(items []item) []item {
	slices.SortFunc(items, func(a, b item) int { return cmp.Compare(a.at, b.at) })
	return items
}

// every is the latest of every entry of a value, in byte order.
func every(family, key string) []item {
	var items []item
	for entry, writes := range Here.rows[row{family, key}] {
		items = append(items, item{entry, latest(writes), entry})
	}
	return sorted(items)
}

// keysOf is a family's keys, each with what value says.
func keysOf(family string, value func(key string) any) []item {
	check(family, "", nil)
	var items []item
	for r := range Here.rows {
		if r.family == family {
			items = append(items, item{r.key, value(r.key), r.key})
		}
	}
	return sorted(items)
}

func same(name string) string { return name }

// within is what lies within a range, whose bounds stands finds in the order.
func within(items []item, r numax_runtime_common.Range, stands func(string) string) []item {
	found := slices.DeleteFunc(items, func(i item) bool {
		return !strings.HasPrefix(i.name, r.Prefix) || r.After.IsSome() && i.at <= stands(r.After.Some()) ||
			r.Before.IsSome() && i.at >= stands(r.Before.Some())
	})
	if r.Backwards {
		slices.Reverse(found)
	}
	return found
}

func page(items []item, r numax_runtime_common.Range, stands func(string) string) ([]item, types.Option[string]) {
	found := within(items, r, stands)
	limit := maxEntries
	if r.Limit > 0 {
		limit = min(limit, int(r.Limit))
	}
	count, bytes := 0, 0
	for count < min(len(found), limit) {
		bytes += len(found[count].name) + size(found[count].value)
		if count > 0 && bytes > maxValue {
			break
		}
		count++
	}
	if count == len(found) {
		return found, types.None[string]()
	}
	return found[:count], types.Some(found[count-1].name)
}

// entries is a page of names with values.
func entries[T any](items []item, r numax_runtime_common.Range, stands func(string) string) ([]types.Tuple2[string, T], types.Option[string]) {
	found, next := page(items, r, stands)
	pairs := make([]types.Tuple2[string, T], len(found))
	for i, f := range found {
		pairs[i] = types.Tuple2[string, T]{F0: f.name, F1: f.value.(T)}
	}
	return pairs, next
}

func names(items []item, r numax_runtime_common.Range) numax_runtime_common.KeyPage {
	found, next := page(items, r, same)
	keys := make([]string, len(found))
	for i, f := range found {
		keys[i] = f.name
	}
	return numax_runtime_common.KeyPage{Keys: keys, Next: next}
}

func keys(family string) func(numax_runtime_common.Range) numax_runtime_common.KeyPage {
	return func(r numax_runtime_common.Range) numax_runtime_common.KeyPage {
		return names(keysOf(family, func(string) any { return nil }), r)
	}
}

// clear removes what lies within a range, as far as the turn goes.
func clear(items []item, r numax_runtime_common.Range, remove func(string), stands func(string) string) bool {
	wanted := within(items, r, stands)
	if r.Limit > 0 {
		wanted = wanted[:min(len(wanted), int(r.Limit))]
	}
	room := min(len(wanted), maxOperations-Here.operations)
	for _, i := range wanted[:room] {
		remove(i.name)
	}
	return room == len(wanted)
}

// A counter has an entry for what each node added, and one for what it took away.

func sum(family, key string, least, most *big.Int) *big.Int {
	check(family, key, nil)
	total := new(big.Int)
	for _, i := range every(family, key) {
		share := new(big.Int).SetUint64(i.value.(uint64))
		if i.name[0] == '-' {
			share.Neg(share)
		}
		total.Add(total, share)
	}
	if total.Cmp(least) < 0 {
		return least
	}
	if total.Cmp(most) > 0 {
		return most
	}
	return total
}

func add(family, sign string) func(string, uint64) types.Unit {
	return func(key string, by uint64) types.Unit {
		check(family, key, nil)
		before, _ := read(family, key, sign+Here.writer).(uint64)
		if by > math.MaxUint64-before {
			invalid("a node counts up to 2^64-1")
		}
		put(family, key, sign+Here.writer, before+by, 0)
		return types.Unit{}
	}
}

// fields is a family whose entries hold a value each.
type fields string

func (f fields) get(key, field string) types.Option[[]byte] {
	check(string(f), key, nil, field)
	if value, is := read(string(f), key, field).([]byte); is {
		return types.Some(value)
	}
	return types.None[[]byte]()
}

func (f fields) contains(key, field string) bool { return f.get(key, field).IsSome() }

func (f fields) getMany(key string, names []string) []types.Option[[]byte] {
	found := make([]types.Option[[]byte], len(names))
	for i, name := range names {
		found[i] = f.get(key, name)
	}
	return found
}

func (f fields) set(key, field string, value []byte) types.Unit {
	put(string(f), key, field, append([]byte{}, value...), 0)
	return types.Unit{}
}

func (f fields) setDefault(key, field string, value []byte) types.Unit {
	if !f.contains(key, field) {
		put(string(f), key, field, append([]byte{}, value...), 1)
	}
	return types.Unit{}
}

func (f fields) remove(key, field string) types.Unit {
	if f.contains(key, field) {
		put(string(f), key, field, nil, 0)
	}
	return types.Unit{}
}

func (f fields) all(key string) []item {
	check(string(f), key, nil)
	return every(string(f), key)
}

func (f fields) size(key string) uint64 { return uint64(len(f.all(key))) }

func (f fields) clear(key string, r numax_runtime_common.Range) bool {
	return clear(f.all(key), r, func(name string) { f.remove(key, name) }, same)
}

// singles is a registers-like family: each key holds a value.
func (f fields) singles() []item {
	return keysOf(string(f), func(key string) any { return read(string(f), key, "") })
}

func (f fields) many(keys []string) []types.Option[[]byte] {
	found := make([]types.Option[[]byte], len(keys))
	for i, key := range keys {
		found[i] = f.get(key, "")
	}
	return found
}

// list is a list; a moved element has a second entry, which says where it stands.
type list string

const lists = fields("lists")

var isID = regexp.MustCompile("^[0-9a-v]+$")

// stands is where an element is, or was.
func (l list) stands(id string) string {
	if !isID.MatchString(id) {
		invalid("%q is no id of an element", id)
	}
	if at, moved := read("lists", string(l), id+" at").(string); moved {
		return at
	}
	return id
}

func (l list) all() []item {
	items := slices.DeleteFunc(lists.all(string(l)), func(i item) bool { return strings.HasSuffix(i.name, " at") })
	for i := range items {
		items[i].at = l.stands(items[i].name)
	}
	return sorted(items)
}

// between is a new position at a place.
func (l list) between(where numax_runtime_lists.Place) string {
	taken := l.all()
	low, high := "", ""
	switch where.Tag() {
	case numax_runtime_lists.PlaceFirst:
		if len(taken) > 0 {
			high = taken[0].at
		}
	case numax_runtime_lists.PlaceLast:
		if len(taken) > 0 {
			low = taken[len(taken)-1].at
		}
	case numax_runtime_lists.PlaceBefore:
		high = l.stands(where.Before())
		for _, i := range taken {
			if i.at < high {
				low = i.at
			}
		}
	case numax_runtime_lists.PlaceBehind:
		low = l.stands(where.Behind())
		for _, i := range slices.Backward(taken) {
			if i.at > low {
				high = i.at
			}
		}
	}
	return position(Here.writer, low, high)
}

func (l list) get(id string) types.Option[[]byte] {
	if strings.HasSuffix(id, " at") {
		return types.None[[]byte]()
	}
	return lists.get(string(l), id)
}

func (l list) present(id string) {
	if l.get(id).IsNone() {
		invalid("there is no element %s", id)
	}
}

func (l list) remove(id string) {
	if l.get(id).IsSome() {
		lists.remove(string(l), id)
		Here.write("lists", string(l), id+" at", nil, 0)
	}
}
