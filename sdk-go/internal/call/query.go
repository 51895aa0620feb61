package call

import (
	"errors"
	"slices"
	"strings"
)

// badValues is how SQLite's errors begin for a search text, a pattern or a LIMIT that it cannot use.
var badValues = []string{
	"fts5", "unterminated string", "unknown special query", "expected integer",
	"LIKE or GLOB pattern too complex", "datatype mismatch",
}

// QueryError wraps the ErrInvalid of a query. Its text can quote the query, so no client may see it.
type QueryError struct {
	error
	// IsBadValue says that a parameter is wrong, and not the query. A parameter usually comes from the client.
	IsBadValue bool
}

func (e *QueryError) Unwrap() error { return e.error }

// OfQuery wraps an ErrInvalid in a QueryError. texts has each parameter's text, or "" for a parameter of another type.
func OfQuery(err error, texts []string) error {
	var refused *Error
	if !errors.As(err, &refused) || refused.Kind != ErrInvalid {
		return err
	}
	// A search for e-mail or to:ada names a column.
	column, isColumn := strings.CutPrefix(refused.Detail, "no such column: ")
	isSearched := isColumn && slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(text, column) })
	isValue := slices.ContainsFunc(badValues, func(start string) bool { return strings.HasPrefix(refused.Detail, start) })
	return &QueryError{err, isSearched || isValue && len(texts) > 0}
}
