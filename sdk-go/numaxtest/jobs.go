//go:build !wasm

package numaxtest

import (
	"encoding/json"
	"slices"
	"time"

	handler "numax.dev/sdk/internal/bind/numax_runtime_job_handler"
	"numax.dev/sdk/internal/testhost"
)

// StoredJob is a job of a test node.
type StoredJob struct {
	ID, Queue, Key string
	Payload        json.RawMessage
	// State is "waiting" or "failed".
	State string
	// Attempts is how many attempts have failed.
	Attempts int
	// Due is when it runs next, or when it failed.
	Due time.Time
	// Error is why its last attempt failed.
	Error string
}

// Jobs are the waiting and failed jobs of these queues or of all, by due time. Occurrences are listed after RunJobs or Advance.
func (n *Node) Jobs(queues ...string) (found []StoredJob) {
	n.t.Helper()
	for _, name := range queues {
		n.request("jobs", testhost.Fields{"queue": name}, nil) // fails for an undeclared queue
	}
	var listed []struct {
		Id, Queue, Key, State, Error string
		Payload                      []byte
		Attempts                     int
		Due                          int64
	}
	n.request("jobs", testhost.Fields{}, &listed)
	for _, job := range listed {
		if len(queues) == 0 || slices.Contains(queues, job.Queue) {
			found = append(found, StoredJob{job.Id, job.Queue, job.Key, job.Payload, job.State, job.Attempts, n.host.Time(job.Due), job.Error})
		}
	}
	return found
}

// RunJobs runs every job that is due, also those that the handlers enqueue, and returns the number of attempts. Jobs never run by
// themselves. A handler's error is logged and does not fail the test, so check Jobs.
//
// The queues are those of the policy. Without one, every name is a queue with the default settings.
func (n *Node) RunJobs() (attempts int) {
	n.t.Helper()
	return n.runJobs(testhost.Fields{})
}

// Advance moves the clock forward, and stops it as At does. Each job, retry and occurrence of a schedule runs at its own due time.
// It returns the number of attempts.
func (n *Node) Advance(d time.Duration) (attempts int) {
	n.t.Helper()
	if d < 0 {
		n.t.Fatalf("Advance cannot move the clock back by %v; use At", -d)
	}
	defer testhost.Exclusive()()
	start := n.host.Now()
	n.At(start)
	end := start.Add(d)
	attempts = n.runJobs(testhost.Fields{"until": max(end.UnixMilli(), 0)})
	n.check(n.host.MoveTo(end))
	return attempts
}

func (n *Node) runJobs(fields testhost.Fields) (attempts int) {
	n.t.Helper()
	defer testhost.Exclusive()()
	for {
		var due struct {
			Now     int64
			Session int
			Job     *handler.Job
		}
		n.request("job", fields, &due)
		n.check(n.host.MoveTo(n.host.Time(due.Now)))
		if due.Job != nil {
			ending := testhost.Fields{}
			n.call(due.Session, ending, func() error { ending["outcome"] = n.guest.RunAttempt(*due.Job); return nil })
			attempts++
		}
		if !n.deliver() && due.Job == nil {
			return attempts
		}
	}
}
