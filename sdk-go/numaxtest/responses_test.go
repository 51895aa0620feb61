package numaxtest

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/expiring"
	"numax.dev/sdk/live"
	"numax.dev/sdk/passwords"
)

func TestAnUnavailableCallShowsNoDetailsToTheClient(t *testing.T) {
	response := serving(t, func(*http.Request) (any, error) {
		return nil, &numax.Error{Kind: numax.ErrUnavailable, Detail: "n2 lacks --voter"}
	}).HTTP("GET", "/", "")
	equal(t, []any{response.Code, response.Header().Get("Retry-After"), response.Body}, "[503 1 temporarily unavailable; try again\n]")
}

func TestATotalIncludesTheIncrementsOfConcurrentRequests(t *testing.T) {
	node, totals := serving(t, func(*http.Request) (any, error) {
		total, err := expiring.Increment("rate", 1, 3650*24*time.Hour)
		must(passwords.Hash("tea"))
		return total, err
	}), make([]string, 3)
	node.Concurrently(3, func(i int) { totals[i] = node.HTTP("POST", "/", "").Body.String() })
	equal(t, totals, "[1 2 3]")
}

func TestAnExpiringValueCanBeRecheckedButNotFollowed(t *testing.T) {
	response := serving(t, func(*http.Request) (any, error) {
		return errors.Is(numax.Follow(expiring.Key("session")), numax.ErrInvalid), live.Recheck(expiring.Key("session"))
	}).HTTP("GET", "/", "")
	equal(t, response.Body, "true")
}
