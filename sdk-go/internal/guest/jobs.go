package guest

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"

	host "numax.dev/sdk/internal/bind/numax_runtime_job_handler"
	"numax.dev/sdk/internal/leftovers"
)

// JobHandler runs one attempt. An error makes it a retry.
type JobHandler func(host.Job) (host.Outcome, error)

// AddQueue registers the handler of a queue.
func (r *Registered) AddQueue(name string, handler JobHandler) {
	if r.Queues[name] != nil {
		panic(fmt.Sprintf("the queue %q already has a handler", name))
	}
	if r.Queues == nil {
		r.Queues = map[string]JobHandler{}
	}
	r.Queues[name] = handler
}

// ValidText replaces what is not UTF-8, which would trap in the bindings.
func ValidText(text string) string { return strings.ToValidUTF8(text, "\ufffd") }

// RunAttempt makes every error a retry, also a missing handler: another version may run the next attempt.
func (r *Registered) RunAttempt(job host.Job) (outcome host.Outcome) {
	retry := func(reason string) host.Outcome {
		fmt.Fprintln(os.Stderr, reason)
		return host.MakeOutcomeRetry(ValidText(reason))
	}
	defer func() {
		if p := recover(); p != nil {
			os.Stderr.Write(debug.Stack())
			outcome = retry(fmt.Sprint("panic: ", p))
		}
	}()
	handler := r.Queues[job.Queue]
	if handler == nil {
		return retry(fmt.Sprintf("the module has no handler for this queue; call Handle for %q in main", job.Queue))
	}
	outcome, err := handler(job)
	if err != nil {
		return retry(err.Error())
	}
	return outcome
}

// OnJob runs one attempt. The generated export calls it.
func OnJob(job host.Job) host.Outcome {
	start()
	defer leftovers.Check(leftovers.Goroutines())
	return Here.RunAttempt(job)
}
