package database_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/fstest"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/database"
	"numax.dev/sdk/numaxtest"
	queries "numax.dev/sdk/sql"
)

const policy = `
version = 1

[database]
name   = "test"
schema = "schema.sql"
`

const schema = "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, admin boolean, joined DATETIME, photo BLOB);"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// inTurn runs f in a turn of a new node.
func inTurn(t *testing.T, f func(db *sql.DB)) {
	folder := t.TempDir()
	files := fstest.MapFS{"policy.toml": {Data: []byte(policy)}, "schema.sql": {Data: []byte(schema)}}
	if err := os.CopyFS(folder, files); err != nil {
		t.Fatal(err)
	}
	node := numaxtest.New(t, func() {}, numaxtest.Policy(filepath.Join(folder, "policy.toml")))
	db := must(sql.Open("numax", ""))
	defer db.Close()
	node.Turn(func() error {
		f(db)
		return nil
	})
}

func TestValuesComeBackWithTheTypesOfTheirColumns(t *testing.T) {
	inTurn(t, func(db *sql.DB) {
		joined := time.Date(2030, 1, 2, 3, 4, 5, 6, time.UTC)
		const insert = "INSERT INTO users (name, admin, joined, photo) VALUES (?, ?, ?, ?)"
		must(db.Exec(insert, "ada", true, joined, []byte{0, 255}))
		result := must(db.Exec(insert, numax.JSON([]int{1}), false, 60, []byte(nil)))
		if id, changes := must(result.LastInsertId()), must(result.RowsAffected()); id != 2 || changes != 1 {
			t.Errorf("the id is %d, with %d changes", id, changes)
		}
		for _, want := range [][]any{
			{int64(1), "ada", true, joined, []byte{0, 255}, 0.5},
			{int64(2), "[1]", false, time.Unix(60, 0).UTC(), nil, 1.0},
		} {
			got := make([]any, 6)
			row := db.QueryRow("SELECT *, id / 2.0 AS id FROM users WHERE id = ?", want[0])
			if err := row.Scan(&got[0], &got[1], &got[2], &got[3], &got[4], &got[5]); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %#v, %v; want %#v", got, err, want)
			}
		}
	})
}

func TestErrorsOfSQLiteHaveItsCodes(t *testing.T) {
	inTurn(t, func(db *sql.DB) {
		_, err := db.Exec("INSERT INTO users (name) VALUES ('ada'), ('ada')")
		var failure *database.Error
		want := database.Error{Code: 19, ExtendedCode: 2067, Message: "UNIQUE constraint failed: users.name"}
		if !errors.As(err, &failure) || *failure != want {
			t.Errorf("a duplicate: %#v", err)
		}
		if _, err := db.Exec("DROP TABLE users"); !errors.Is(err, numax.ErrInvalid) {
			t.Errorf("a change of the schema: %v", err)
		}
		if _, err := db.Exec("SELECT :a", sql.Named("a", 1)); err == nil {
			t.Error("a named parameter is accepted")
		}
		if err := must(sql.Open("numax", "app.db")).Ping(); err == nil {
			t.Error("the name of a file is accepted")
		}
	})
}

func TestOneTransactionAtATimeCommitsOrRollsBack(t *testing.T) {
	inTurn(t, func(db *sql.DB) {
		for i, end := range []func(*sql.Tx) error{(*sql.Tx).Rollback, (*sql.Tx).Commit} {
			tx := must(db.Begin())
			must(tx.Exec("INSERT INTO users (name) VALUES (?)", fmt.Sprint("user ", i)))
			if _, err := db.Begin(); err == nil {
				t.Error("a second transaction has begun")
			}
			if err := end(tx); err != nil {
				t.Error(err)
			}
		}
		if names := must(queries.Query[string]("SELECT name FROM users")); !reflect.DeepEqual(names, []string{"user 1"}) {
			t.Errorf("the users are %q", names)
		}
	})
}
