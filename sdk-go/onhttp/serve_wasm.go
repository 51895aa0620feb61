package onhttp

import (
	"net/http"

	"numax.dev/sdk/internal/answer"
	"numax.dev/sdk/internal/bind/wasi_http_types"
	"numax.dev/sdk/internal/guest"
)

func init() { guest.Serve = serve }

func serve(in *wasi_http_types.IncomingRequest, out *wasi_http_types.ResponseOutparam) {
	defer in.Drop()
	request, body, err := receive(in)
	defer body.Close()
	handler, is := guest.Here.HTTP.(http.Handler)
	if !is {
		handler = http.NotFoundHandler() // onhttp is imported, and nothing was registered
	}
	if err != nil {
		request = &http.Request{}
		handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, err.Error(), http.StatusBadRequest) })
	}
	answer.Serve(handler, request, &outgoing{param: out})
}
