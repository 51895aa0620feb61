//go:build !wasm

package memory

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	host "numax.dev/sdk/internal/bind/numax_runtime_sql"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/policy"
)

const maxRows, maxResultBytes = 10_000, 4 << 20

// A test node has no quotas, but an endless query must not hang the test.
const maxQueryTime = 10 * time.Second

// withDatabase builds an SQLite database from the node's values, and calls f if the statement may run on it.
func withDatabase(text string, values []host.Value, f func(*database, statement)) {
	require(len(Here.Tables) > 0, "the module has no tables; declare them with numaxtest.Tables")
	d := openDatabase(Here.Driver)
	defer d.Close()
	for _, table := range Here.Tables {
		d.add(table, Here.tableRows(table))
	}
	s := parseStatement(text, values)
	s.check(d, Here.Tables)
	f(d, s)
}

func query(text string, values []host.Value) (result host.Rows) {
	withDatabase(text, values, func(d *database, s statement) {
		for _, table := range Here.Tables {
			if Here.hasUncommitted(table) {
				// The statement reads a table exactly if it does not compile without it.
				d.remove(table)
				_, err := d.explain(s)
				require(err == nil, "the query reads the table %s, to which this turn has uncommitted writes; commit first", table.Name)
			}
		}
		result = run(d, s)
	})
	return result
}

func (n *Node) hasUncommitted(table policy.Table) bool {
	return slices.ContainsFunc(n.log[n.committed:], func(w *write) bool {
		_, isCovered := table.ID(string(w.family), w.key)
		return isCovered
	})
}

func run(d *database, s statement) (result host.Rows) {
	ctx, cancel := context.WithTimeout(context.Background(), maxQueryTime)
	defer cancel()
	var err error
	bytes := 0
	result.Columns, err = d.eachRow(ctx, s.withSearchTerms(), func(cells []any) {
		row := make([]host.Value, len(cells))
		for i, cell := range cells {
			var size int
			row[i], size = resultValue(cell)
			bytes += max(size, 8)
		}
		require(len(result.Rows) < maxRows, "the result has more than %d rows; add a LIMIT clause", maxRows)
		require(bytes <= maxResultBytes, "the result has more than %d bytes; select less", maxResultBytes)
		result.Rows = append(result.Rows, row)
	})
	if err != nil && ctx.Err() != nil {
		panic(&call.Error{Kind: call.ErrQuota, Detail: "the query has run for " + maxQueryTime.String()})
	}
	require(err == nil, "%v", err)
	return result
}

func parameter(value host.Value) any {
	switch value.Tag() {
	case host.ValueInteger:
		return value.Integer()
	case host.ValueReal:
		return value.Real()
	case host.ValueText:
		return value.Text()
	case host.ValueBlob:
		return append([]byte{}, value.Blob()...) // a driver would bind nil as NULL
	}
	return nil
}

func resultValue(cell any) (value host.Value, size int) {
	switch cell := cell.(type) {
	case int64:
		return host.MakeValueInteger(cell), 0
	case float64:
		return host.MakeValueReal(cell), 0
	case string:
		cell = strings.ReplaceAll(cell, separator, "")
		return host.MakeValueText(strings.ToValidUTF8(cell, "\ufffd")), len(cell)
	case []byte:
		return host.MakeValueBlob(append([]byte{}, cell...)), len(cell)
	}
	return host.MakeValueNull(), 0
}

func init() {
	host.Memory.Query = query
	host.Memory.Follow = func(text string, values []host.Value) {
		follow("sql", "", fmt.Sprint(text, values))
		withDatabase(text, values, func(*database, statement) {})
	}
}
