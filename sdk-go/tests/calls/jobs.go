package calls

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/fetch"
	"numax.dev/sdk/jobs"
)

// enqueue takes nil for no key, and gives nil for no id.
func enqueue(queue, payload string, delay time.Duration, key any) (any, error) {
	options := []jobs.Option{jobs.Delay(delay)}
	if key, is := key.(string); is {
		options = append(options, jobs.Key(key))
	}
	id, err := jobs.Queue[string](queue).Enqueue(payload, options...)
	if id == "" {
		return nil, err
	}
	return id, err
}

func init() {
	functions["jobs.enqueue"] = enqueue
	functions["jobs.cancel"] = func(queue, id string) (bool, error) { return jobs.Queue[string](queue).Cancel(id) }
	functions["jobs.cancel-key"] = func(queue, key string) (bool, error) { return jobs.Queue[string](queue).CancelKey(key) }
}

// Deliver is the handler of the queue "mail". The README of host/guest/runtime/tests/families describes it.
func Deliver(url string, job *jobs.Job) error {
	response, err := fetch.Client(0).Post(url, "text/plain", strings.NewReader(fmt.Sprint(job.Queue, " ", job.ID, " ", job.Attempt)))
	if err != nil {
		return err
	}
	response.Body.Close()
	if err := numax.Counter(fmt.Sprint("status:", response.StatusCode)).Increment(1); err != nil {
		return err
	}
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnprocessableEntity:
		return job.Fail("refused")
	case http.StatusTooManyRequests:
		return job.Later(10 * time.Millisecond)
	}
	return fmt.Errorf("status %d", response.StatusCode)
}
