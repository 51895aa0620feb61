// A shopping list that every node of the cluster shares. Its page is public/index.html.
package main

import (
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"numax.dev/sdk"
	"numax.dev/sdk/onhttp"
)

const items = numax.Set("my-app:items")

func main() {
	mux := http.NewServeMux()
	mux.Handle("GET /feed", onhttp.Func(func(*http.Request) (any, error) { return nil, numax.Follow(items) }))
	mux.Handle("GET /items", list(func(string) error { return nil }))
	mux.Handle("PUT /items/{item}", list(items.Add))
	mux.Handle("DELETE /items/{item}", list(items.Remove))
	onhttp.Handle(mux)
}

// list answers with the list after a change.
func list(change func(item string) error) http.Handler {
	return onhttp.Func(func(r *http.Request) (any, error) {
		if !utf8.ValidString(r.PathValue("item")) {
			return nil, onhttp.Fail(http.StatusBadRequest, "the path is not percent-encoded UTF-8")
		}
		err := change(strings.ToLower(r.PathValue("item")))
		all, err1 := items.All()
		return all, errors.Join(err, err1)
	})
}
