//go:build !wasm

package memory

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"unicode/utf8"

	"numax.dev/sdk/internal/policy"
)

// tableRows derives the rows of a table from the node's values: the built-in columns, followed by the declared ones.
func (n *Node) tableRows(table policy.Table) (rows [][]any) {
	for _, at := range slices.SortedFunc(maps.Keys(n.rows), func(a, b row) int { return cmp.Compare(a.key, b.key) }) {
		entries := n.rows[at]
		id, isCovered := table.ID(string(at.family), at.key)
		if !isCovered || len(entries) == 0 {
			continue
		}
		switch table.Source {
		case "maps":
			cells := []any{id}
			for _, column := range table.Columns {
				cells = append(cells, fromField(column.Type, entries[column.Name]))
			}
			rows = append(rows, cells)
		case "registers":
			rows = append(rows, append([]any{id}, members(table, entries[""][0].value)...))
		case "fields", "sets":
			for _, name := range slices.Sorted(maps.Keys(entries)) {
				rows = append(rows, append([]any{id, name}, members(table, entries[name][0].value)...))
			}
		case "pn-counters":
			rows = append(rows, []any{id, at.family.sum(at.key, math.MinInt64, math.MaxInt64).Int64()})
		default:
			var value any
			if total := total(entries); total.IsInt64() {
				value = total.Int64()
			}
			rows = append(rows, []any{id, value})
		}
	}
	return rows
}

func fromField(kind string, writes []*write) any {
	if writes == nil {
		return nil
	}
	switch value := writes[0].value; {
	case kind == "blob":
		return value
	case !utf8.Valid(value):
		return nil
	case kind == "text":
		return string(value)
	case !json.Valid(value):
		return nil
	case kind == "json" && fromJSON(kind, value) != nil:
		return string(value)
	default:
		return fromJSON(kind, value)
	}
}

// notFinite stands for NaN and Infinity in an object. It is valid JSON, and fits no column.
const notFinite = "9e99999"

var stringOrConstant = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN|Infinity`)

func members(table policy.Table, value []byte) (cells []any) {
	value = stringOrConstant.ReplaceAllFunc(value, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return []byte(notFinite)
	})
	var object map[string]json.RawMessage
	if !utf8.Valid(value) || json.Unmarshal(value, &object) != nil {
		object = nil
	}
	for _, column := range table.Columns {
		cells = append(cells, fromJSON(column.Type, object[column.Name]))
	}
	return cells
}

// fromJSON converts valid JSON, or nothing, by the host's rules for each column type.
func fromJSON(kind string, raw []byte) any {
	var text string
	switch literal := string(bytes.TrimSpace(raw)); {
	case literal == "" || literal == "null":
	case kind == "json" && bytes.Contains(raw, []byte(notFinite)):
	case kind == "json":
		var compact bytes.Buffer
		json.Compact(&compact, raw) // it is valid
		return compact.String()
	case kind == "text" && json.Unmarshal(raw, &text) == nil:
		return text
	case kind == "blob" && json.Unmarshal(raw, &text) == nil:
		return []byte(text)
	case kind == "integer" && literal == "true":
		return int64(1)
	case kind == "integer" && literal == "false":
		return int64(0)
	case kind == "integer":
		if n, err := strconv.ParseInt(literal, 10, 64); err == nil {
			return n
		}
		if n, err := strconv.ParseFloat(literal, 64); err == nil && n == math.Trunc(n) && math.Abs(n) < 1<<63 {
			return int64(n)
		}
	case kind == "real":
		if n, err := strconv.ParseFloat(literal, 64); err == nil {
			return n
		}
	}
	return nil
}
