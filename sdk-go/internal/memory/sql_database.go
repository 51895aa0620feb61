//go:build !wasm

package memory

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/policy"
)

// database is an SQLite database in memory. Declared names are plain identifiers, so brackets are enough to quote them.
type database struct{ *sql.DB }

func mustBuild(err error) {
	if err == nil {
		return
	}
	detail := "cannot build the SQL tables: " + err.Error()
	if strings.Contains(detail, "no such module: fts5") {
		detail += "; with github.com/mattn/go-sqlite3, run go test -tags sqlite_fts5"
	}
	panic(&call.Error{Kind: call.ErrUnavailable, Detail: detail})
}

func openDatabase(driver string) *database {
	db, err := sql.Open(driver, ":memory:")
	mustBuild(err)
	db.SetMaxOpenConns(1) // another connection would have another database
	d := &database{db}
	d.useUnicodeCase()
	return d
}

// useUnicodeCase replaces lower and upper, which convert only ASCII, if the driver can add functions to a connection.
func (d *database) useUnicodeCase() {
	connection, err := d.Conn(context.Background())
	mustBuild(err)
	defer connection.Close()
	mustBuild(connection.Raw(func(raw any) error {
		driver, canRegister := raw.(interface{ RegisterFunc(string, any, bool) error })
		if !canRegister {
			return nil
		}
		return cmp.Or(driver.RegisterFunc("lower", onText(strings.ToLower), true), driver.RegisterFunc("upper", onText(strings.ToUpper), true))
	}))
}

func onText(convert func(string) string) func(any) any {
	return func(x any) any {
		bytes, isBytes := x.([]byte)
		switch {
		case !isBytes:
			return convert(fmt.Sprint(x))
		case bytes == nil: // NULL
			return nil
		}
		return convert(string(bytes))
	}
}

func (d *database) exec(format string, values ...any) {
	_, err := d.Exec(fmt.Sprintf(format, values...))
	mustBuild(err)
}

func (d *database) insert(table string, cells []any) {
	_, err := d.Exec(fmt.Sprintf("INSERT INTO [%s] VALUES (?%s)", table, strings.Repeat(", ?", len(cells)-1)), cells...)
	mustBuild(err)
}

func quoted(names []string) string { return "[" + strings.Join(names, "], [") + "]" }

func (d *database) add(table policy.Table, rows [][]any) {
	name, keys := table.Name, []string{"id"}
	switch table.Source {
	case "fields":
		keys = append(keys, "field")
	case "sets":
		keys = append(keys, "element")
	}
	key, keyColumns := quoted(keys), strings.Join(keys, " text, ")+" text"
	columns := keyColumns
	if strings.HasSuffix(table.Source, "counters") {
		columns += ", value integer"
	}
	for _, column := range table.Columns {
		columns += fmt.Sprintf(", [%s] %s", column.Name, strings.Replace(column.Type, "json", "text", 1))
	}
	d.exec("CREATE TABLE [%s] (%s, PRIMARY KEY (%s))", name, columns, key)
	for _, cells := range rows {
		d.insert(name, cells)
	}
	for number, index := range table.Indexes {
		d.exec("CREATE INDEX [%s %d] ON [%[1]s] (%[3]s)", name, number, quoted(index))
	}
	for _, column := range table.Each {
		d.exec("CREATE TABLE [%s_%s] (%s, value, PRIMARY KEY (%s, value)) WITHOUT ROWID", name, column, keyColumns, key)
		d.exec(`INSERT OR IGNORE INTO [%s_%s] SELECT t.%s, e.atom FROM [%[1]s] t, json_each(t.[%[2]s]) e
			WHERE typeof(e.key) = 'integer' AND e.atom NOT NULL`, name, column, strings.Join(keys, ", t."))
	}
	if len(table.Search) > 0 {
		d.exec("CREATE VIRTUAL TABLE [%s_search] USING fts5(%s UNINDEXED, %s, tokenize = %s)", name, strings.Join(keys, " UNINDEXED, "), quoted(table.Search), tokenizer)
		for _, cells := range rows {
			values := slices.Clone(cells[:len(keys)])
			for _, searched := range table.Search {
				column := slices.IndexFunc(table.Columns, func(column policy.Column) bool { return column.Name == searched })
				values = append(values, indexed(cells[len(keys)+column]))
			}
			d.insert(name+"_search", values)
		}
	}
}

func (d *database) remove(table policy.Table) {
	for _, name := range table.Names() {
		d.exec("DROP TABLE [%s]", name)
	}
}

// eachRow runs a statement, and returns the names of its columns. f must not keep the slice.
func (d *database) eachRow(ctx context.Context, s statement, f func(cells []any)) ([]string, error) {
	rows, err := d.QueryContext(ctx, s.text, s.parameters...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	cells, targets := make([]any, len(columns)), make([]any, len(columns))
	for i := range cells {
		targets[i] = &cells[i]
	}
	for err == nil && rows.Next() {
		if err = rows.Scan(targets...); err == nil {
			f(cells)
		}
	}
	return columns, cmp.Or(err, rows.Err())
}

// instruction is one step of a compiled statement.
type instruction struct{ opcode, p1, p2, p4 string }

func (d *database) explain(s statement) (program []instruction, err error) {
	s.text = "EXPLAIN " + s.text
	_, err = d.eachRow(context.Background(), s, func(cells []any) {
		program = append(program, instruction{fmt.Sprint(cells[1]), fmt.Sprint(cells[2]), fmt.Sprint(cells[3]), fmt.Sprint(cells[5])})
	})
	return program, err
}
