//go:build !wasm

package fetch

import (
	"net/http"

	"numax.dev/sdk/turn"
)

func (transport) RoundTrip(request *http.Request) (*http.Response, error) {
	turn.Commit()
	return http.DefaultTransport.RoundTrip(request)
}
