package database

import (
	"database/sql/driver"
	"io"
	"strings"
	"time"

	host "numax.dev/sdk/internal/bind/numax_runtime_database"
	"numax.dev/sdk/internal/cells"
)

// timeLayouts are the texts that a time column can hold. The first is written. Parsing accepts a fraction after any seconds.
var timeLayouts = []string{
	"2006-01-02 15:04:05.999999999-07:00", "2006-01-02T15:04:05-07:00",
	"2006-01-02 15:04:05", "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04", "2006-01-02",
}

// maxSeconds is the greatest integer in a time column that counts seconds. Greater ones count milliseconds.
const maxSeconds = 1e12

type rows struct {
	columns []string
	types   []string
	unread  [][]host.Value
}

func newRows(changed host.Changed) *rows {
	for i, declared := range changed.Types {
		changed.Types[i] = strings.ToUpper(declared)
	}
	return &rows{changed.Columns, changed.Types, changed.Rows.Values()}
}

func (r *rows) Columns() []string { return r.columns }

func (r *rows) ColumnTypeDatabaseTypeName(column int) string { return r.types[column] }

func (r *rows) Close() error { return nil }

func (r *rows) Next(into []driver.Value) error {
	if len(r.unread) == 0 {
		return io.EOF
	}
	for i, value := range r.unread[0] {
		into[i] = typed(cells.Plain(value), r.types[i])
	}
	r.unread = r.unread[1:]
	return nil
}

// typed converts a cell to its column's declared type. A cell that does not fit stays as it is, so that Scan reports it.
func typed(cell any, declared string) any {
	isTime := declared == "DATE" || declared == "DATETIME" || declared == "TIMESTAMP"
	switch cell := cell.(type) {
	case int64:
		switch {
		case declared == "BOOLEAN":
			return cell != 0
		case isTime && (cell > maxSeconds || cell < -maxSeconds):
			return time.UnixMilli(cell).UTC()
		case isTime:
			return time.Unix(cell, 0).UTC()
		}
	case string:
		if !isTime {
			break
		}
		for _, layout := range timeLayouts {
			if moment, err := time.ParseInLocation(layout, strings.TrimSuffix(cell, "Z"), time.UTC); err == nil {
				return moment
			}
		}
	}
	return cell
}
