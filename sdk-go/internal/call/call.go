// Package call has the errors of calls of the host, and what the generated bindings make them with.
package call

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"numax.dev/sdk/internal/bind/numax_runtime_common"
	"numax.dev/sdk/internal/wit/types"
)

// The kinds of errors; package numax documents them.
var (
	ErrDenied      = errors.New("denied")
	ErrInvalid     = errors.New("invalid")
	ErrQuota       = errors.New("quota")
	ErrUnavailable = errors.New("unavailable")
)

// Error is why a call was refused.
type Error struct {
	Kind   error
	Detail string
}

func (e *Error) Error() string { return e.Kind.Error() + ": " + e.Detail }
func (e *Error) Unwrap() error { return e.Kind }

// Invalid is an error about an argument that is not handed to the host.
func Invalid(format string, values ...any) error {
	return &Error{ErrInvalid, fmt.Sprintf(format, values...)}
}

// Value is a result's value or error.
func Value[T any](r types.Result[T, numax_runtime_common.Error]) (T, error) {
	if r.IsOk() {
		return r.Ok(), nil
	}
	var none T
	switch e := r.Err(); e.Tag() {
	case numax_runtime_common.ErrorDenied:
		return none, &Error{ErrDenied, e.Denied()}
	case numax_runtime_common.ErrorInvalid:
		return none, &Error{ErrInvalid, e.Invalid()}
	case numax_runtime_common.ErrorQuota:
		return none, &Error{ErrQuota, e.Quota()}
	default:
		return none, &Error{ErrUnavailable, e.Unavailable()}
	}
}

// Catch is deferred by calls of a node in memory, which refuses by a panic.
func Catch(err *error) {
	switch e := recover().(type) {
	case nil:
	case *Error:
		*err = e
	default:
		panic(e)
	}
}

// Check is an error if an argument has a string that is not UTF-8: such a one would end the instance at the border.
func Check(arguments ...any) (err error) {
	for _, argument := range arguments {
		switch x := argument.(type) {
		case string:
			err = text(x)
		case []string:
			err = text(x...)
		case types.Option[string]:
			err = text(x.SomeOr(""))
		case numax_runtime_common.Range:
			err = text(x.Prefix, x.After.SomeOr(""), x.Before.SomeOr(""))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func text(strings ...string) error {
	for _, x := range strings {
		if !utf8.ValidString(x) {
			return Invalid("%q must be Unicode text; it is not UTF-8", x)
		}
	}
	return nil
}

// Stored is what is stored of x: a string as its text, and bytes as they are. V is numax.Value.
func Stored[V ~[]byte](x any) ([]byte, error) {
	switch x := x.(type) {
	case string:
		return []byte(x), nil
	case []byte:
		return x, nil
	case V:
		return x, nil
	case error:
		return nil, x
	}
	return nil, fmt.Errorf("a value must be a string, []byte or numax.JSON(…), not %T", x)
}

// Milliseconds is a duration as the host takes it. A negative one becomes 0, which the host refuses.
func Milliseconds(d time.Duration) uint64 { return uint64(max(d.Milliseconds(), 0)) }

// Followable refuses a key that the host would take for a pattern. A key may contain a user's input.
func Followable(values any) error {
	if name := reflect.Indirect(reflect.ValueOf(values)); name.Kind() == reflect.String && strings.HasSuffix(name.String(), "*") {
		return Invalid("the key ends in *, so it would select other keys too; to follow a prefix, use Maps(prefix) or the like")
	}
	return nil
}
