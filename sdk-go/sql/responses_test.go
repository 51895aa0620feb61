package sql_test

import (
	"net/http"
	"testing"

	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/sql"
)

func TestAWrongQueryIs500AndAWrongSearchIs400(t *testing.T) {
	const search = "SELECT 1 FROM articles_search WHERE articles_search MATCH ?"
	for _, c := range []struct {
		statement, value, body string
		status                 int
	}{
		{"SELECT guest FROM articles WHERE id = ?", "a", "internal error\n", 500},
		{search, `"tea`, "invalid search text or value\n", 400},
		{search, "e-mail", "invalid search text or value\n", 400},
	} {
		handler := onhttp.Func(func(*http.Request) (any, error) { return sql.Rows(c.statement, c.value) })
		node := numaxtest.New(t, func() { onhttp.Handle(handler) }, tables(t, policy+`search = ["title"]`))
		if response := node.HTTP("GET", "/", ""); response.Code != c.status || response.Body.String() != c.body {
			t.Errorf("%s with %q: %d %q", c.statement, c.value, response.Code, response.Body)
		}
	}
}
