package sql_test

import (
	"testing"

	"numax.dev/sdk"
	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/sql"
)

func TestSearchTermsFindAllWordsAndTheLastAsAPrefix(t *testing.T) {
	node := numaxtest.New(t, func() {}, tables(t, policy+`search = ["title"]`))
	node.Turn(func() error { return numax.Map("article:a").Set("title", "E-mail or dragons 在北京") })
	for want, texts := range [][]string{
		{"", " ", `"`, "*", "drag mail", "mail NOT x", "title:mail"},
		{"e-mail drag", ` OR "drag `, "(mail* - ^dragons:", "or\x00mail\xff", "北京\u3000dr"},
	} {
		for _, text := range texts {
			node.Turn(func() error {
				ids, err := sql.Query[string]("SELECT id FROM articles_search WHERE articles_search MATCH ?", sql.SearchTerms(text))
				if err != nil || len(ids) != want {
					t.Errorf("%q: %v, %v", text, ids, err)
				}
				return nil
			})
		}
	}
}
