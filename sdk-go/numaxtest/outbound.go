//go:build !wasm

package numaxtest

import (
	"net/http"
	"net/url"
	"sync"

	"numax.dev/sdk/internal/testhost"
)

// watch counts the open calls, which can be nested or concurrent. The last one restores the transport.
var watch struct {
	sync.Mutex
	calls   int
	restore func()
}

// watchRequests makes each request through http.DefaultTransport end the turn, until stop is called.
func watchRequests() (stop func()) {
	watch.Lock()
	defer watch.Unlock()
	if watch.calls++; watch.calls == 1 {
		watch.restore = wrapTransport()
	}
	return func() {
		watch.Lock()
		defer watch.Unlock()
		if watch.calls--; watch.calls == 0 {
			watch.restore()
		}
	}
}

func wrapTransport() (restore func()) {
	original := http.DefaultTransport
	standard, is := original.(*http.Transport)
	if !is {
		http.DefaultTransport = waiting{original}
		return func() { http.DefaultTransport = original }
	}
	// Programs assert this type to clone it, so it stays. It asks Proxy once for each request.
	proxy := standard.Proxy
	standard.Proxy = func(request *http.Request) (*url.URL, error) {
		if err := beginFetch(request); err != nil || proxy == nil {
			return nil, err
		}
		return proxy(request)
	}
	return func() { standard.Proxy = proxy }
}

type waiting struct{ http.RoundTripper }

func (w waiting) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := beginFetch(request); err != nil {
		return nil, err
	}
	return w.RoundTripper.RoundTrip(request)
}

func beginFetch(request *http.Request) error {
	return testhost.BeginFetch(request.URL.Scheme + "://" + request.URL.Host)
}
