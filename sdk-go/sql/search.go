package sql

import (
	"strings"
	"unicode"
)

// SearchTerms turns a user's text into a value for MATCH that finds the rows with all of its words. The last word can be the
// start of a longer one. Nothing in the text is an operator, and a text without words matches no row.
//
//	ids, err := sql.Query[string]("SELECT id FROM articles_search WHERE articles_search MATCH ?", sql.SearchTerms(text))
func SearchTerms(text string) string {
	isSpace := func(r rune) bool { return r == 0 || unicode.IsSpace(r) }
	words := strings.FieldsFunc(strings.ReplaceAll(strings.ToValidUTF8(text, " "), `"`, `""`), isSpace)
	return `"` + strings.Join(words, `" "`) + `"*`
}
