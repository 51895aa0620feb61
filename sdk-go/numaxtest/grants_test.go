package numaxtest_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/claims"
	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/ontick"
)

const grants = `[capabilities]
maps = { read = ["note:*"], write = ["note:own", "log:*"] }
claims = { write = ["name:*"] }
messaging.publish = ["orders.*"]
network.outbound = ["https://*.example.com"]
network.serve = true
time = true`

type emptyServer struct{}

func (emptyServer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

func errorOf[T any](_ T, err error) error { return err }

func TestHandlersHaveTheGrantsOfThePolicy(t *testing.T) {
	file := filepath.Join(t.TempDir(), "policy.toml")
	if err := os.WriteFile(file, []byte(grants), 0o600); err != nil {
		t.Fatal(err)
	}
	defer func(original http.RoundTripper) { http.DefaultTransport = original }(http.DefaultTransport)
	http.DefaultTransport = emptyServer{}
	for line, f := range map[string]func() error{
		`maps = { read = ["job:1"] }`:                func() error { return errorOf(numax.Map("job:1").Size()) },
		`maps = { write = ["note:1"] }`:              func() error { return numax.Map("note:1").Remove("absent") },
		`claims = { read = ["name:a"] }`:             func() error { return errorOf(claims.Owner("name:a")) },
		`network.outbound = ["https://example.org"]`: func() error { return errorOf(http.Get("https://example.org/a")) },
		"<nil>": func() error {
			return errors.Join(numax.Map("log:1").Remove("a"), errorOf(claims.Claim("name:a", "ada")), errorOf(http.Get("https://api.example.com")))
		},
	} {
		node := numaxtest.New(t, func() {
			ontick.Every(time.Second, func() error { return nil })
			onhttp.Handle(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, f()) }))
		}, numaxtest.Policy(file))
		node.Turn(func() error { return numax.Map("job:1").Set("a", "1") })
		if body := node.HTTP("GET", "/", "").Body.String(); !strings.Contains(body, line) {
			t.Errorf("expected %s, got %s", line, body)
		}
	}
}
