//go:build !wasm

package fetch

import "net/http"

// RoundTrip uses the transport that a test node watches.
func (transport) RoundTrip(request *http.Request) (*http.Response, error) {
	return http.DefaultTransport.RoundTrip(request)
}
