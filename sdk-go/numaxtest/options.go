//go:build !wasm

package numaxtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"numax.dev/sdk/internal/testhost"
)

// Option configures a node in New.
type Option func(*settings)

type settings struct {
	t       testing.TB
	env     map[string]string
	maxBody int
	policy  testhost.Fields
}

// packageFolder is where go test has started this process. A test may leave it.
var packageFolder, _ = os.Getwd()

// projectPolicy asks for the policy of the project under test. The caller's file helps a test program that runs in another folder.
func projectPolicy(caller string) testhost.Fields {
	return testhost.Fields{"near": []string{filepath.Dir(caller), packageFolder}}
}

// Env passes a setting, as `numax run --env` does. It is in the process's environment while the node runs main or a call.
// Package variables are initialised before that.
func Env(name, value string) Option {
	return func(s *settings) {
		if name == "" || strings.Contains(name, "=") || strings.Contains(name+value, "\x00") {
			s.t.Fatalf("the setting %q cannot be a variable: it needs a name without =, and no NUL", name)
		}
		s.env[name] = value
	}
}

// MaxBody is the node's http.max_body in bytes, instead of 16 MiB.
func MaxBody(bytes int) Option { return func(s *settings) { s.maxBody = bytes } }

// Policy gives the node this file in place of the project's policy. Its [capabilities] bind the module's handlers, and it declares
// the [tables] and [queues]. The test's own calls need no grants.
func Policy(policyFile string) Option {
	return func(s *settings) {
		// go test repeats a cached test only for a change of the files that this process has opened.
		_, err := os.ReadFile(policyFile)
		var absolute string
		if err == nil {
			absolute, err = filepath.Abs(policyFile)
		}
		if err != nil {
			s.t.Fatal(err)
		}
		s.policy = testhost.Fields{"file": absolute}
	}
}

// Tables is the same as Policy. It ignores the driver, because the node has its own SQLite.
func Tables(policyFile, driver string) Option { return Policy(policyFile) }
