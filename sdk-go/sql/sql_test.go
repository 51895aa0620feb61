package sql_test

import (
	stdsql "database/sql"
	"errors"
	"math"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"numax.dev/sdk"
	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/sql"
	"numax.dev/sdk/turn"
)

const policy = `
version = 1

[capabilities]
maps = ["article:*"]
network.serve = true

[tables.articles]
maps    = "article:*"
columns = { title = "text", word_count = "integer", draft = "integer", tags = "json", cover = "blob" }
each    = ["tags"]
`

func tables(t *testing.T, policy string) numaxtest.Option {
	file := filepath.Join(t.TempDir(), "policy.toml")
	if err := os.WriteFile(file, []byte(policy), 0o600); err != nil {
		t.Fatal(err)
	}
	return numaxtest.Tables(file, "sqlite") // needs no driver
}

func withArticles(t *testing.T, main func()) *numaxtest.Node {
	node := numaxtest.New(t, main, tables(t, policy))
	node.Turn(func() error {
		a := numax.Map("article:a")
		return errors.Join(a.Set("title", "Dragons"), a.Set("word_count", "300"), a.Set("draft", "true"),
			a.Set("tags", numax.JSON([]string{"x", "y"})), a.Set("cover", []byte{0, 255}), numax.Map("article:b").Set("title", "Whales"))
	})
	return node
}

func expect[T any](t *testing.T, wanted []T, statement string, parameters ...any) {
	t.Helper()
	if got, err := sql.Query[T](statement, parameters...); err != nil || !reflect.DeepEqual(got, wanted) {
		t.Errorf("%s: %#v, %v; want %#v", statement, got, err, wanted)
	}
}

func TestRowsAreStructsMapsOrSingleValues(t *testing.T) {
	withArticles(t, func() {})
	type Key struct{ ID string }
	type Article struct {
		Key
		Headline  string `db:"title"`
		Title     string `db:"-"`
		WordCount *uint16
		Draft     bool
		Tags      []string
		Cover     []byte
	}
	words := uint16(300)
	articles := []Article{{Key{"a"}, "Dragons", "", &words, true, []string{"x", "y"}, []byte{0, 255}}, {Key: Key{"b"}, Headline: "Whales"}}
	expect(t, articles, "SELECT * FROM articles ORDER BY id")
	expect(t, []*Key{{"b"}}, "SELECT id FROM articles WHERE tags IS NULL")
	expect(t, []Key{}, "SELECT id FROM articles WHERE 0")
	expect(t, []map[string]any{{"n": int64(2), "none": nil}}, "SELECT count(*) AS n, NULL AS none FROM articles")
	expect(t, []float64{300, 0}, "SELECT word_count FROM articles ORDER BY id")
	expect(t, []stdsql.NullInt64{{Int64: 300, Valid: true}, {}}, "SELECT word_count FROM articles ORDER BY id")
	expect(t, []float64{math.Inf(1), math.Inf(-1)}, "SELECT ? UNION ALL SELECT -9e999", math.Inf(1))
	expect(t, []netip.Addr{netip.IPv6Loopback()}, "SELECT '::1'")

	if title, found, err := sql.First[string]("SELECT title FROM articles ORDER BY id DESC"); title != "Whales" || !found || err != nil {
		t.Error(title, found, err)
	}
	if _, found, err := sql.First[string]("SELECT title FROM articles WHERE 0"); found || err != nil {
		t.Error(found, err)
	}
	all := []string{"id", "title", "word_count", "draft", "tags", "cover"}
	if result, err := sql.Rows("SELECT * FROM articles WHERE 0"); err != nil || !reflect.DeepEqual(result.Columns, all) {
		t.Error(result, err)
	}
}

func failure[T any](statement string, parameters ...any) error {
	_, err := sql.Query[T](statement, parameters...)
	return err
}

func TestMistakesOfTheProgramAreNamedAndAreNotInvalid(t *testing.T) {
	withArticles(t, func() {})
	for says, err := range map[string]error{
		`column "title" has no field`:                             failure[struct{ ID string }]("SELECT id, title FROM articles WHERE 0"),
		"two columns go to the field ID":                          failure[struct{ ID string }]("SELECT id, id FROM articles"),
		`column "word_count": the integer 300 does not fit uint8`: failure[uint8]("SELECT word_count FROM articles"),
		"the integer -1 does not fit uint64":                      failure[uint64]("SELECT -1"),
		"a text does not fit int":                                 failure[int]("SELECT title FROM articles"),
		"a float64 does not fit int":                              failure[int]("SELECT 1.5"),
		"invalid character":                                       failure[[]string]("SELECT title FROM articles"),
		"2 columns instead of 1":                                  failure[int]("SELECT 1, 2"),
		"parameter 2: SQL has no value for a []int":               failure[int]("SELECT ? + ?", 1, []int{1}),
		"unsupported type":                                        failure[int]("SELECT ?", numax.JSON(func() {})),
	} {
		if err == nil || !strings.Contains(err.Error(), says) || errors.Is(err, numax.ErrInvalid) {
			t.Errorf("%v; want %q", err, says)
		}
	}
}

func TestParametersHaveTheirTypes(t *testing.T) {
	withArticles(t, func() {})
	type name string
	seven := 7
	for wanted, parameter := range map[string]any{
		"1": true, "7": &seven, "NULL": (*int)(nil), "0.5": float32(0.5), "'a''b'": name("a'b"), "X''": []byte(nil),
		"9223372036854775807": uint64(math.MaxInt64), "'x'": stdsql.NullString{String: "x", Valid: true}, "'[1]'": numax.JSON([]int{1}),
	} {
		expect(t, []string{wanted}, "SELECT quote(?)", parameter)
	}
	expect(t, []string{"b"}, "SELECT id FROM articles WHERE id IN (SELECT value FROM json_each(?))", numax.JSON([]string{"b", "c"}))
	for _, parameter := range []any{uint64(math.MaxInt64) + 1, "\xff"} {
		if err := failure[any]("SELECT ?", parameter); !errors.Is(err, numax.ErrInvalid) {
			t.Errorf("%q: %v", parameter, err)
		}
	}
}

func TestAQuerySeesTheWritesOfItsTurn(t *testing.T) {
	withArticles(t, func() {}).Turn(func() error {
		if err := numax.Map("article:c").Set("title", "Owls"); err != nil {
			t.Error(err)
		}
		expect(t, []int{3}, "SELECT count(*) FROM articles")
		turn.Rollback()
		expect(t, []int{2}, "SELECT count(*) FROM articles")
		return nil
	})
}

func TestALiveQueryIsCheckedAtOnce(t *testing.T) {
	node := withArticles(t, func() {
		onhttp.Handle(onhttp.Func(func(r *http.Request) (any, error) { return "", sql.Follow(r.URL.Query().Get("q"), "a") }))
	})
	for statement, status := range map[string]int{
		"SELECT title FROM articles WHERE id = ?": 200, "SELECT title FROM articles": 500,
		"SELECT missing FROM articles WHERE id = ?": 500, "WITH x AS (SELECT 1) DELETE FROM articles WHERE id = ?": 500,
	} {
		if response := node.HTTP("GET", "/?q="+url.QueryEscape(statement), ""); response.Code != status {
			t.Errorf("%s: %d %s", statement, response.Code, response.Body)
		}
	}
}
