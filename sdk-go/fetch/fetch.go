// Package fetch sends requests to the origins under network.outbound in the policy. Each ends the turn.
// Errors are numax.ErrDenied, ErrInvalid and ErrUnavailable. Tests use http.DefaultTransport.
package fetch

import (
	"net/http"
	"time"
)

// Client sends requests that may take so long, their whole answers included. With 0 the request's context decides.
// Redirects are not followed.
func Client(timeout time.Duration) *http.Client {
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport{timeout}, CheckRedirect: stay}
}

// Get is that of Client(0). The caller closes the answer's body.
func Get(url string) (*http.Response, error) { return Client(0).Get(url) }

type transport struct{ timeout time.Duration }
