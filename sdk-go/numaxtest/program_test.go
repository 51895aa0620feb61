package numaxtest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"numax.dev/sdk/numaxtest"
)

// failure runs the calling test again in a new process, in which it calls f. It returns the output of that test, which must fail.
// The host shares that output, so this also waits for the host's end.
func failure(t *testing.T, f func(), variables ...string) string {
	if os.Getenv("IS_CHILD") != "" {
		f()
		os.Exit(0)
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(append(os.Environ(), "IS_CHILD=1"), variables...)
	output, err := child.CombinedOutput()
	if err == nil {
		t.Errorf("the test has passed: %s", output)
	}
	return string(output)
}

func wantWords(t *testing.T, output, words string) {
	t.Helper()
	if !strings.Contains(output, words) {
		t.Errorf("%q is not in: %s", words, output)
	}
}

func TestAMissingProgramIsNamed(t *testing.T) {
	// Go has no command test-host, like an old numax.
	goProgram, _ := exec.LookPath("go") // the child has no PATH, and does not use this
	for _, program := range []string{"", filepath.Join(t.TempDir(), "absent"), goProgram} {
		output := failure(t, func() { numaxtest.New(t, func() {}) }, "NUMAX="+program, "PATH=")
		wantWords(t, output, "put numax on the PATH, or set the variable NUMAX")
	}
}

func TestAnInvalidPolicyFailsTheTest(t *testing.T) {
	output := failure(t, func() { worker(t, newYear, "atempts = 3", nil) })
	wantWords(t, output, "atempts")
}

func TestAFatalErrorEndsOnlyItsOwnTask(t *testing.T) {
	output := failure(t, func() {
		cluster(t, 1)[0].Concurrently(2, func(i int) {
			if valueOf(sell()); i == 0 {
				t.Fatal("as told")
			}
		})
		t.Fatal("sold:", valueOf(sold.Get()))
	})
	wantWords(t, output, "sold: 1")
}

func TestTheHostEndsWithAKilledTest(t *testing.T) {
	output := failure(t, func() {
		cluster(t, 1)
		os.Stdout.WriteString("started")
		valueOf(os.FindProcess(os.Getpid())).Kill()
		select {}
	})
	wantWords(t, output, "started")
}
