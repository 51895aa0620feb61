// Package database registers the database/sql driver "numax", for the SQLite database that the policy declares under [database].
//
//	import _ "numax.dev/sdk/database"
//
//	db, err := sql.Open("numax", "")
//
// A call runs one statement, and parameters are positional. Values are converted as by github.com/mattn/go-sqlite3: a column of the
// type DATE, DATETIME or TIMESTAMP gives a time.Time, and a BOOLEAN column gives a bool. A numax.Value is bound as text.
//
// All connections of a request share one transaction, so a second Begin fails until the first transaction has ended. A transaction that
// has written must end before the turn does. Its writes belong to the turn, so a 5xx response rolls them back even after Commit.
//
// An error of SQLite is an [*Error]. A write that needs a majority and has none fails with numax.ErrUnavailable.
package database

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"time"

	"numax.dev/sdk"
	host "numax.dev/sdk/internal/bind/numax_runtime_database"
	"numax.dev/sdk/internal/cells"
)

// DriverName is the driver's name for sql.Open.
const DriverName = "numax"

func init() { sql.Register(DriverName, connection{}) }

// Error is an error of SQLite, such as a violated constraint. The statement has changed nothing. GORM reads the field ExtendedCode.
type Error struct {
	// Code is the primary result code, such as 19 for any constraint.
	Code int
	// ExtendedCode is the extended result code, such as 2067 for UNIQUE, 1555 for a primary key and 787 for a foreign key.
	ExtendedCode int
	// Message is SQLite's own text.
	Message string
}

func (e *Error) Error() string { return e.Message }

func execute(text string, parameters ...any) (host.Changed, error) {
	values, err := cells.BindAll(parameters)
	if err != nil {
		return host.Changed{}, err
	}
	outcome, err := host.Execute(text, values)
	if err != nil {
		return host.Changed{}, err
	}
	if outcome.Tag() == host.OutcomeFailed {
		failure := outcome.Failed()
		return host.Changed{}, &Error{int(failure.Code & 0xff), int(failure.Code), failure.Message}
	}
	return outcome.Done(), nil
}

// connection has no state, because the node keeps the transaction. It is also the driver.
type connection struct{}

func (connection) Open(name string) (driver.Conn, error) {
	if name != "" {
		return nil, errors.New(`the data source name must be "", because [database] in the policy names the database`)
	}
	return connection{}, nil
}

func (connection) Close() error { return nil }

func (connection) Prepare(text string) (driver.Stmt, error) { return statement(text), nil }

func (connection) Begin() (driver.Tx, error) {
	_, err := execute("BEGIN")
	return transaction{}, err
}

// BeginTx ignores the options, as go-sqlite3 does.
func (c connection) BeginTx(context.Context, driver.TxOptions) (driver.Tx, error) { return c.Begin() }

// CheckNamedValue keeps the results of numax.JSON from the default conversion, which would make them blobs.
func (connection) CheckNamedValue(parameter *driver.NamedValue) error {
	switch parameter.Value.(type) {
	case numax.Value, error:
		return nil
	}
	return driver.ErrSkip
}

type transaction struct{}

func (t transaction) Commit() error {
	_, err := execute("COMMIT")
	if err != nil {
		t.Rollback() // database/sql takes the transaction for ended, and would not pass a Rollback on
	}
	return err
}

func (transaction) Rollback() error {
	_, err := execute("ROLLBACK")
	return err
}

type statement string

func (statement) Close() error { return nil }

// NumInput leaves the count of the parameters to the node.
func (statement) NumInput() int { return -1 }

func (s statement) Exec(values []driver.Value) (driver.Result, error) {
	changed, err := s.run(values)
	return result{changed.LastId.SomeOr(0), int64(changed.Changes)}, err
}

func (s statement) Query(values []driver.Value) (driver.Rows, error) {
	changed, err := s.run(values)
	if err != nil {
		return nil, err
	}
	return newRows(changed), nil
}

func (s statement) run(values []driver.Value) (host.Changed, error) {
	parameters := make([]any, len(values))
	for i, value := range values {
		if moment, is := value.(time.Time); is {
			value = moment.Format(timeLayouts[0])
		} else if bytes, is := value.([]byte); is && bytes == nil {
			value = nil
		}
		parameters[i] = value
	}
	return execute(string(s), parameters...)
}

type result struct{ lastID, changes int64 }

// LastInsertId is 0 unless the statement has inserted into a table with an INTEGER PRIMARY KEY.
func (r result) LastInsertId() (int64, error) { return r.lastID, nil }

func (r result) RowsAffected() (int64, error) { return r.changes, nil }
