//go:build !wasm

// Package testhost is the client of `numax test-host`, which runs the nodes of tests. Importing it sends the SDK's calls there.
// docs/design/test-host.md defines the protocol.
package testhost

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"

	"numax.dev/sdk/internal/call"
)

const advice = "put numax on the PATH, or set the variable NUMAX to its path"

// Fields are those of a request, with their names in the protocol.
type Fields map[string]any

// Failure is a mistake of the test, or says that the host is missing.
type Failure string

func (f Failure) Error() string { return string(f) }

// Stopped says that the node has stopped the guest, and has rolled its turn back.
type Stopped struct {
	Reason   string
	Response Response
}

func (s *Stopped) Error() string { return s.Reason }

type reply struct {
	Task    int
	Ok      any
	Error   *struct{ Tag, Val string }
	Stopped any
	Failed  Failure
}

var errorKinds = map[string]error{
	"denied": call.ErrDenied, "invalid": call.ErrInvalid, "quota": call.ErrQuota, "unavailable": call.ErrUnavailable,
}

// unpack stores the result behind a pointer, unless that is nil. The error is a *call.Error, a *Stopped or a Failure.
func (r reply) unpack(result any) error {
	switch {
	case r.Error != nil:
		return &call.Error{Kind: errorKinds[r.Error.Tag], Detail: r.Error.Val}
	case r.Stopped != nil:
		stopped := &Stopped{}
		Decode(r.Stopped, stopped)
		return stopped
	case r.Failed != "":
		return r.Failed
	case result != nil:
		Decode(r.Ok, result)
	}
	return nil
}

// process is the host. It ends with its standard input, which the system closes however the test's process ends.
type process struct {
	command  *exec.Cmd
	requests io.Writer
	replies  *bufio.Reader
}

// host starts the one process that serves all tests.
var host = sync.OnceValues(func() (*process, error) {
	program := cmp.Or(os.Getenv("NUMAX"), "numax")
	p, err := start(program)
	if err != nil {
		return nil, Failure(fmt.Sprintf("test nodes need the numax program: %v; %s", err, advice))
	}
	return p, nil
})

func start(program string) (*process, error) {
	command := exec.Command(program, "test-host")
	command.Stderr = os.Stderr
	requests, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	replies, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &process{command, requests, bufio.NewReader(replies)}, command.Start()
}

// exchange sends a request, and reads the next reply. That can belong to another task.
func (p *process) exchange(op string, fields Fields) (r reply, err error) {
	request := encode(fields).(map[string]any)
	request["op"] = op
	var line []byte
	if err = json.NewEncoder(p.requests).Encode(request); err == nil {
		line, err = p.replies.ReadBytes('\n')
	}
	if err != nil || json.Unmarshal(line, &r) != nil {
		return r, Failure(fmt.Sprintf("`%s` does not answer. If that numax is older than this SDK, update it; %s", p.command, advice))
	}
	return r, nil
}
