package numax

import (
	"cmp"
	"iter"

	counters "numax.dev/sdk/internal/bind/numax_runtime_counters"
	lists "numax.dev/sdk/internal/bind/numax_runtime_lists"
	maps "numax.dev/sdk/internal/bind/numax_runtime_maps"
	pnCounters "numax.dev/sdk/internal/bind/numax_runtime_pn_counters"
	registers "numax.dev/sdk/internal/bind/numax_runtime_registers"
	sets "numax.dev/sdk/internal/bind/numax_runtime_sets"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/listing"
)

// Counter is a counter that only grows. Its value is the sum of what every node added.
type Counter string

// Pattern names it.
func (c Counter) Pattern() (family, keys string) { return "counters", string(c) }

// Increment adds by. ErrInvalid when what this node has added would pass 2^64-1.
func (c Counter) Increment(by uint64) error { return counters.Increment(string(c), by) }

// Get is the value.
func (c Counter) Get() (uint64, error) { return counters.Get(string(c)) }

// PnCounter is a counter that goes both ways, and below zero when two nodes take away what was there once.
type PnCounter string

// Pattern names it.
func (c PnCounter) Pattern() (family, keys string) { return "pn-counters", string(c) }

// Increment adds by.
func (c PnCounter) Increment(by uint64) error { return pnCounters.Increment(string(c), by) }

// Decrement takes by away.
func (c PnCounter) Decrement(by uint64) error { return pnCounters.Decrement(string(c), by) }

// Add adds an amount that can be negative.
func (c PnCounter) Add(amount int64) error {
	if amount < 0 {
		return c.Decrement(-uint64(amount))
	}
	return c.Increment(uint64(amount))
}

// Get is the value.
func (c PnCounter) Get() (int64, error) { return pnCounters.Get(string(c)) }

// Register is one value; of concurrent writes the later one wins.
type Register string

// Pattern names it.
func (r Register) Pattern() (family, keys string) { return "registers", string(r) }

// Get is the value; nil when there is none.
func (r Register) Get() (Value, error) { return maybe(registers.Get(string(r))) }

// Contains says whether there is a value.
func (r Register) Contains() (bool, error) { return registers.Contains(string(r)) }

// Set writes the value: a string, []byte or JSON(x).
func (r Register) Set(x any) error {
	return keep(x, func(b []byte) error { return registers.Set(string(r), b) })
}

// SetDefault writes a value where there is none. It gives way to any other write, wherever and whenever that was made.
func (r Register) SetDefault(x any) error {
	return keep(x, func(b []byte) error { return registers.SetDefault(string(r), b) })
}

// Remove removes the value.
func (r Register) Remove() error { return registers.Remove(string(r)) }

// Map is fields, each like a Register.
type Map string

// Pattern names it.
func (m Map) Pattern() (family, keys string) { return "maps", string(m) }

// Get is a field's value; nil when there is none.
func (m Map) Get(field string) (Value, error) { return maybe(maps.Get(string(m), field)) }

// GetMany is the values of several fields.
func (m Map) GetMany(fields ...string) ([]Value, error) {
	return many(func(names []string) ([]Value, error) { return values(maps.GetMany(string(m), names)) }, fields)
}

// Contains says whether a field has a value.
func (m Map) Contains(field string) (bool, error) { return maps.Contains(string(m), field) }

// Set writes a field: a string, []byte or JSON(x).
func (m Map) Set(field string, x any) error {
	return keep(x, func(b []byte) error { return maps.Set(string(m), field, b) })
}

// SetDefault is as that of a Register.
func (m Map) SetDefault(field string, x any) error {
	return keep(x, func(b []byte) error { return maps.SetDefault(string(m), field, b) })
}

// Remove removes a field; nothing happens when there is none.
func (m Map) Remove(field string) error { return maps.Remove(string(m), field) }

// Entries walks over the fields.
func (m Map) Entries(within ...Range) iter.Seq2[Entry, error] {
	return listing.Pages(listing.Bounds("", within), func(r bounds) (maps.Page, error) { return maps.Entries(string(m), r) }, entry)
}

// All is every field, for what fits in memory; the function All reads them from JSON.
func (m Map) All() ([]Entry, error) { return all(m.Entries()) }

// Size is the number of fields.
func (m Map) Size() (uint64, error) { return maps.Size(string(m)) }

// Clear removes the fields within a range, or as many as this turn still takes; false when some are left for another turn.
func (m Map) Clear(within ...Range) (bool, error) {
	return maps.Clear(string(m), listing.Bounds("", within))
}

// Sweep removes all of a range, in as many turns as it takes.
// Beyond ops_per_sec it fails with a quota error; what it has committed stays removed, so call it again later.
func (m Map) Sweep(within ...Range) error { return sweep(m.Clear, within) }

// Set is a set in which an addition wins over a concurrent removal.
type Set string

// Pattern names it.
func (s Set) Pattern() (family, keys string) { return "sets", string(s) }

// Add adds an element.
func (s Set) Add(element string) error { return sets.Add(string(s), element) }

// Remove removes an element; nothing happens when it is not in the set.
func (s Set) Remove(element string) error { return sets.Remove(string(s), element) }

// Contains says whether an element is in the set.
func (s Set) Contains(element string) (bool, error) { return sets.Contains(string(s), element) }

// Entries walks over the elements.
func (s Set) Entries(within ...Range) iter.Seq2[string, error] {
	return listing.Pages(listing.Bounds("", within), func(r bounds) (sets.Page, error) { return sets.Entries(string(s), r) }, same)
}

// All is every element, for what fits in memory.
func (s Set) All() ([]string, error) { return all(s.Entries()) }

// Size is the number of elements.
func (s Set) Size() (uint64, error) { return sets.Size(string(s)) }

// Clear is as that of a Map.
func (s Set) Clear(within ...Range) (bool, error) {
	return sets.Clear(string(s), listing.Bounds("", within))
}

// Sweep is as that of a Map.
func (s Set) Sweep(within ...Range) error { return sweep(s.Clear, within) }

// List is a list whose elements have ids.
type List string

// Place is where in a list. A neighbour that is gone still says where it stood.
type Place = lists.Place

// The ends of a list.
var (
	First = lists.MakePlaceFirst()
	Last  = lists.MakePlaceLast()
)

// Before is right before the element of this id.
func Before(id string) Place { return lists.MakePlaceBefore(id) }

// Behind is right behind the element of this id.
func Behind(id string) Place { return lists.MakePlaceBehind(id) }

// checked is call.Check for a place, which that package cannot know: the bindings of lists import it.
func checked(where Place) error {
	switch where.Tag() {
	case lists.PlaceBefore:
		return call.Check(where.Before())
	case lists.PlaceBehind:
		return call.Check(where.Behind())
	}
	return nil
}

// Pattern names it.
func (l List) Pattern() (family, keys string) { return "lists", string(l) }

// Insert puts a value there and gives its id. Name the neighbour that it belongs to.
func (l List) Insert(where Place, x any) (id string, err error) {
	bytes, err := stored(x)
	if err = cmp.Or(err, checked(where)); err != nil {
		return "", err
	}
	return lists.Insert(string(l), where, bytes)
}

// Move moves an element, which keeps its id. ErrInvalid when it is gone.
func (l List) Move(id string, where Place) error {
	if err := checked(where); err != nil {
		return err
	}
	return lists.Move(string(l), id, where)
}

// Get is an element's value; nil when it is gone.
func (l List) Get(id string) (Value, error) { return maybe(lists.Get(string(l), id)) }

// Set writes an element anew, where it stands. ErrInvalid when it is gone.
func (l List) Set(id string, x any) error {
	return keep(x, func(b []byte) error { return lists.Set(string(l), id, b) })
}

// Remove removes an element; nothing happens when it is gone.
func (l List) Remove(id string) error { return lists.Remove(string(l), id) }

// Entries walks over the elements: ids with values.
func (l List) Entries(within ...Range) iter.Seq2[Entry, error] {
	return listing.Pages(listing.Bounds("", within), func(r bounds) (lists.Page, error) { return lists.Entries(string(l), r) }, entry)
}

// All is every element, for what fits in memory.
func (l List) All() ([]Entry, error) { return all(l.Entries()) }

// Size is the number of elements.
func (l List) Size() (uint64, error) { return lists.Size(string(l)) }

// Clear is as that of a Map.
func (l List) Clear(within ...Range) (bool, error) {
	return lists.Clear(string(l), listing.Bounds("", within))
}

// Sweep is as that of a Map.
func (l List) Sweep(within ...Range) error { return sweep(l.Clear, within) }
