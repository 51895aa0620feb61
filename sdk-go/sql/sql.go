// Package sql runs read-only SQL, in SQLite's dialect, on the tables that the policy declares under [tables] and [database].
// Each node derives [tables] from its merged values: to change a row, write the value that it comes from. Package database writes to
// the tables of [database].
//
//	type Article struct {
//		ID    string
//		Title string `db:"headline"`
//	}
//
//	articles, err := sql.Query[Article]("SELECT id, headline FROM articles WHERE author = ? LIMIT ?", author, 20)
//
// # Parameters
//
// A parameter is nil, a bool, a number, a string, a []byte, a pointer to one of these, or a [database/sql/driver.Valuer].
// A numax.Value is bound as text, so numax.JSON(ids) passes a list: WHERE id IN (SELECT value FROM json_each(?)).
//
// # Errors
//
// A query fails with numax.ErrInvalid unless it is one SELECT statement with a result of at most 10,000 rows and 4 MiB. It fails
// with numax.ErrQuota when it uses up the module's CPU time.
package sql

import (
	"fmt"
	"reflect"

	host "numax.dev/sdk/internal/bind/numax_runtime_sql"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/cells"
)

// Result is an untyped result. A cell is nil, an int64, a float64, a string or a []byte.
type Result struct {
	Columns []string
	Rows    [][]any
}

// Rows runs one SELECT statement, and returns its rows as they are. It sees what this node had committed when the call began.
func Rows(statement string, parameters ...any) (Result, error) {
	values, err := cells.BindAll(parameters)
	if err != nil {
		return Result{}, err
	}
	raw, err := host.Query(statement, values)
	rows := make([][]any, len(raw.Rows))
	for i, values := range raw.Rows {
		rows[i] = make([]any, len(values))
		for j, value := range values {
			rows[i][j] = cells.Plain(value)
		}
	}
	return Result{raw.Columns, rows}, withCause(err, values)
}

// Query runs one SELECT statement, and decodes each row into a T. Without an error, the slice is never nil.
//
// If T is a struct, each column needs an exported field. A field takes the column that its tag `db:"name"` names. Without a tag it
// takes the column with its own name, ignoring case and underscores. If T is a map with string keys, it takes all columns.
// Any other T takes the only column.
//
// NULL leaves the zero value; use a pointer to tell the two apart. A struct, a map or a slice is parsed from its column's JSON
// text. A type can also implement [database/sql.Scanner] or [encoding.TextUnmarshaler].
func Query[T any](statement string, parameters ...any) ([]T, error) {
	result, err := Rows(statement, parameters...)
	if err != nil {
		return nil, err
	}
	rows := make([]T, len(result.Rows))
	if err := decode(result, reflect.ValueOf(rows)); err != nil {
		// The mistake is the program's, so this is not ErrInvalid, which would blame the client.
		return nil, fmt.Errorf("a row does not fit %v: %w", reflect.TypeFor[T](), err)
	}
	return rows, nil
}

// First is the first row of [Query]. found is false if there is none.
func First[T any](statement string, parameters ...any) (row T, found bool, err error) {
	rows, err := Query[T](statement, parameters...)
	if len(rows) == 0 {
		return row, false, err
	}
	return rows[0], true, nil
}

// Follow is like numax.Follow, for a query of at most 1,000 rows. The client receives the result, and the whole result again
// whenever it changes. Events number the queries of a request from 0. It is numax.ErrInvalid outside a GET request.
func Follow(statement string, parameters ...any) error {
	values, err := cells.BindAll(parameters)
	if err != nil {
		return err
	}
	return withCause(host.Follow(statement, values), values)
}

// FollowKeyed is like Follow, for at most 10,000 rows. After the first result, the client receives only the rows that differ.
// key names the column that identifies a row. It is numax.ErrInvalid unless each row has another integer, text or blob there.
func FollowKeyed(key, statement string, parameters ...any) error {
	values, err := cells.BindAll(parameters)
	if err != nil {
		return err
	}
	return withCause(host.FollowKeyed(statement, values, key), values)
}

// withCause records whether an error is the query's or a parameter's, for the status of the response.
func withCause(err error, parameters []host.Value) error {
	if err == nil {
		return nil
	}
	texts := make([]string, len(parameters))
	for i, parameter := range parameters {
		texts[i], _ = cells.Plain(parameter).(string)
	}
	return call.OfQuery(err, texts)
}
