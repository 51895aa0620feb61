// Package onhttp serves HTTP with an ordinary net/http handler.
package onhttp

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"slices"

	_ "numax.dev/sdk/internal/bind/exports/http"
	_ "numax.dev/sdk/internal/bind/exports/request"
	"numax.dev/sdk/internal/bind/numax_runtime_turn"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/guest"
)

// Handle registers the handler, such as a *http.ServeMux; call it in main. nil is http.DefaultServeMux, as for ListenAndServe.
//
// http.Error, a panic and any status of 500 or more roll the turn back; other responses commit it. What is written of an answer
// of more than 4 KiB leaves at once, and each part commits what the handler wrote before. A body of up to 1 MiB is there before
// the handler runs; waiting for more of a larger one commits, too. A panic is logged and answered with 500, as net/http's own
// server does, and http.ErrAbortHandler breaks the answer off.
func Handle(h http.Handler) {
	if h == nil {
		h = http.DefaultServeMux
	}
	guest.Here.HTTP = h
}

// Func is a handler that answers with what it returns: a string as text, []byte as it is, nil with 204, a [Blob] with its file,
// anything else as JSON. An error takes back what the turn wrote: one of Fail is that answer; ErrDenied, ErrQuota and
// ErrUnavailable become 403, 429 and 503, and a search text that SQLite cannot parse 400. Any other error becomes 500, also ErrInvalid.
// Every error is logged, except one of Fail with a status below 500. For HTML and other types there is http.HandlerFunc.
type Func func(r *http.Request) (any, error)

// ServeHTTP is that of http.Handler.
func (f Func) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer, err := f(r)
	var body bytes.Buffer
	switch answer := answer.(type) {
	case nil:
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
			return
		}
	case responder:
		if err == nil {
			if err = answer.respond(w); err == nil {
				return
			}
		}
	case string:
		// Left to be guessed, what a user has stored could be served as HTML.
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		body.WriteString(answer)
	case []byte:
		w.Header().Set("Content-Type", "application/octet-stream")
		body.Write(answer)
	default:
		w.Header().Set("Content-Type", "application/json")
		encoder := json.NewEncoder(&body)
		encoder.SetEscapeHTML(false)
		err = errors.Join(err, encoder.Encode(answer))
		body.Truncate(max(body.Len()-1, 0)) // the encoder ends with a line feed
	}
	if err != nil {
		fail(w, r, err)
		return
	}
	w.Write(body.Bytes())
}

type httpError struct {
	status  int
	message string
}

func (e *httpError) Error() string { return e.message }

// Fail is an error that becomes this answer. What the turn wrote is taken back.
func Fail(status int, message string) error { return &httpError{status, message} }

// fail answers with the first error that says what to answer.
func fail(w http.ResponseWriter, r *http.Request, err error) {
	numax_runtime_turn.Rollback()
	var answer *httpError
	var query *call.QueryError
	switch {
	case errors.As(err, &answer):
	case errors.Is(err, call.ErrDenied):
		answer = &httpError{http.StatusForbidden, "denied"}
	// The details of these errors can name nodes, flags or SQL, so only the log has them.
	case errors.Is(err, call.ErrQuota):
		answer = &httpError{http.StatusTooManyRequests, "over quota; try again later"}
	case errors.Is(err, call.ErrUnavailable):
		answer = &httpError{http.StatusServiceUnavailable, "temporarily unavailable; try again"}
	case errors.As(err, &query) && query.IsBadValue:
		answer = &httpError{http.StatusBadRequest, "invalid search text or value"}
	default:
		answer = &httpError{http.StatusInternalServerError, "internal error"}
	}
	if !isDeliberate(err) {
		fmt.Fprintf(os.Stderr, "%s %s: %v\n", r.Method, r.URL.EscapedPath(), err)
	}
	if answer.status == http.StatusServiceUnavailable && w.Header().Get("Retry-After") == "" {
		w.Header().Set("Retry-After", "1")
	}
	http.Error(w, answer.message, answer.status)
}

// isDeliberate reports whether an error consists only of refusals by Fail. One that is joined with them must not be lost.
func isDeliberate(err error) bool {
	switch err := err.(type) {
	case *httpError:
		return err.status < http.StatusInternalServerError
	case interface{ Unwrap() error }:
		return isDeliberate(err.Unwrap())
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(err.Unwrap(), func(part error) bool { return !isDeliberate(part) })
	}
	return false
}

// Query is a parameter of the query as a number or a text, or what stands for it when there is none. The error is a 400.
func Query[T any](r *http.Request, name string, otherwise T) (T, error) {
	query := r.URL.Query()
	if !query.Has(name) {
		return otherwise, nil
	}
	text := query.Get(name)
	value := otherwise
	if v := reflect.ValueOf(&value).Elem(); v.Kind() == reflect.String {
		v.SetString(text)
	} else if err := json.Unmarshal([]byte(text), &value); err != nil {
		return otherwise, Fail(http.StatusBadRequest, fmt.Sprintf("%s must be of the type %T", name, otherwise))
	}
	return value, nil
}

// Body is the request's body, read from JSON. The error is a 400.
func Body[T any](r *http.Request) (T, error) {
	var value T
	if err := json.NewDecoder(r.Body).Decode(&value); err != nil {
		return value, Fail(http.StatusBadRequest, "the body is no such JSON: "+err.Error())
	}
	return value, nil
}
