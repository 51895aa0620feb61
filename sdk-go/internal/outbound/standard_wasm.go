package outbound

import (
	"net/http"
	"unsafe"

	"numax.dev/sdk/internal/call"
)

// standard is an http.Transport under another name. numax build redirects that type's roundTrip to RoundTrip below. Replacing
// http.DefaultTransport would miss the many libraries that build their own transport, and break those that clone the default.
type standard struct{}

// The linker keeps the method only if the program calls a RoundTripper. Other programs do not import outgoing HTTP.
var linked http.RoundTripper

func init() { link((*standard)(nil)) }

//go:noinline
func link(transport http.RoundTripper) { linked = transport }

func (s *standard) RoundTrip(request *http.Request) (*http.Response, error) {
	transport := (*http.Transport)(unsafe.Pointer(s))
	if err := checkSettings(transport, request); err != nil {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, err
	}
	return Send(request, Timeouts{FirstByte: transport.ResponseHeaderTimeout})
}

// checkSettings refuses the settings that the host cannot apply, and that would be unsafe to ignore.
func checkSettings(transport *http.Transport, request *http.Request) error {
	if request.URL == nil {
		return errInvalid
	}
	if transport.Proxy != nil {
		if proxy, err := transport.Proxy(request); err != nil {
			return err
		} else if proxy != nil {
			return call.Invalid("a module cannot use a proxy; remove Transport.Proxy, HTTP_PROXY and HTTPS_PROXY")
		}
	}
	if tls := transport.TLSClientConfig; tls != nil && request.URL.Scheme == "https" {
		verifies := tls.RootCAs != nil || tls.VerifyConnection != nil || tls.VerifyPeerCertificate != nil
		if verifies || len(tls.Certificates) > 0 || tls.GetClientCertificate != nil {
			return call.Invalid("the node makes TLS connections, so TLSClientConfig cannot have certificates or verify them; " +
				"to trust another CA, start the node with SSL_CERT_FILE")
		}
	}
	return nil
}
