package fetch

import (
	"net/http"

	"numax.dev/sdk/internal/outbound"
)

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	return outbound.Send(request, outbound.Timeouts{Connect: t.timeout, FirstByte: t.timeout, BetweenBytes: t.timeout})
}
