package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"time"
)

// An upload returns after the node has compiled the component, which can take minutes.
const requestTimeout = 15 * time.Minute

// client calls the REST API of one node.
type client struct {
	baseURL string
	token   string
	caCert  string
	http    *http.Client
}

// requestBody is the content of a request. The zero value is no content.
type requestBody struct {
	contentType string
	content     []byte
}

// problem is an error response (RFC 9457).
type problem struct {
	Status int    `json:"status"`
	Detail string `json:"detail"`
}

func (p *problem) Error() string {
	return cmp.Or(p.Detail, "the response is not from a numax API; check the endpoint")
}

// isNotFound reports whether the node itself responded with 404. A proxy's 404 page does not count,
// because it must not remove resources from the state.
func isNotFound(err error) bool {
	var p *problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound
}

func newClient(endpoint, token, caCert string) (*client, error) {
	parsed, err := url.Parse(endpoint)
	if err != nil || parsed.Host == "" || (parsed.Scheme != "http" && parsed.Scheme != "https") {
		return nil, fmt.Errorf("endpoint %q is not a URL such as https://HOST:9102", endpoint)
	}
	if host := parsed.Hostname(); parsed.Scheme == "http" && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, fmt.Errorf("endpoint %q would send the token unencrypted; use https", endpoint)
	}
	if token = strings.TrimSpace(token); token == "" {
		return nil, errors.New("the admin token is missing; set token or NX_API_TOKEN")
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if caCert != "" {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM([]byte(caCert)) {
			return nil, errors.New(`ca_cert contains no PEM certificate; use file("ca.pem") to read a file`)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &client{
		baseURL: strings.TrimSuffix(strings.TrimRight(endpoint, "/"), "/api/v1") + "/api/v1/",
		token:   token,
		caCert:  caCert,
		http: &http.Client{
			Transport: transport,
			Timeout:   requestTimeout,
			// Following a redirect can turn a change into a GET that appears to succeed.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

// call sends a request and decodes the JSON response into result, unless result is nil.
func (c *client) call(ctx context.Context, method, route string, body requestBody, result any) error {
	request, err := http.NewRequestWithContext(ctx, method, c.baseURL+route, bytes.NewReader(body.content))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	if body.contentType != "" {
		request.Header.Set("Content-Type", body.contentType)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode >= http.StatusMultipleChoices {
		failure := &problem{}
		_ = json.NewDecoder(response.Body).Decode(failure) // An empty problem has its own message.
		return fmt.Errorf("%s %s: %s: %w", method, request.URL, response.Status, failure)
	}
	if result == nil {
		return nil
	}
	if err := json.NewDecoder(response.Body).Decode(result); err != nil {
		return fmt.Errorf("%s %s: invalid response: %w", method, request.URL, err)
	}
	return nil
}

func (c *client) get(ctx context.Context, route string, result any) error {
	return c.call(ctx, http.MethodGet, route, requestBody{}, result)
}

// runProgram runs a command of the numax program against the node. The token is not on its command line.
func (c *client) runProgram(ctx context.Context, command string, flags []string, operand string) error {
	arguments := append([]string{command, "--node=" + strings.TrimSuffix(c.baseURL, "/api/v1/")}, flags...)
	if c.caCert != "" {
		file, err := os.CreateTemp("", "numax-ca-*.pem")
		if err != nil {
			return err
		}
		defer os.Remove(file.Name())
		_, err = file.WriteString(c.caCert)
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
		arguments = append(arguments, "--ca-file="+file.Name())
	}
	program := exec.CommandContext(ctx, "numax", append(arguments, "--", operand)...)
	program.Env = append(os.Environ(), "NX_API_TOKEN="+c.token)
	if output, err := program.CombinedOutput(); err != nil {
		return fmt.Errorf("numax %s: %w\n%s", command, err, output)
	}
	return nil
}

// delete also succeeds if the object is already gone.
func (c *client) delete(ctx context.Context, route string) error {
	if err := c.call(ctx, http.MethodDelete, route, requestBody{}, nil); !isNotFound(err) {
		return err
	}
	return nil
}
