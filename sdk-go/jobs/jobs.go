// Package jobs has queues of durable jobs. A job is stored with the other writes of its turn, and runs at least once.
//
//	const mail jobs.Queue[Mail] = "mail" // the policy has [queues.mail]
//
//	func main() { mail.Handle(send) }
//
//	func send(m Mail, job *jobs.Job) error { … }
//
//	id, err := mail.Enqueue(Mail{Order: order}, jobs.Delay(time.Minute), jobs.Key(order))
package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	_ "numax.dev/sdk/internal/bind/exports/job"
	handlerHost "numax.dev/sdk/internal/bind/numax_runtime_job_handler"
	host "numax.dev/sdk/internal/bind/numax_runtime_jobs"
	"numax.dev/sdk/internal/call"
	"numax.dev/sdk/internal/guest"
	"numax.dev/sdk/internal/wit/types"
)

const maxDelay = 366 * 24 * time.Hour

// Queue is the name of a queue that the policy declares as [queues.NAME]. Its payloads are values of T, stored as JSON.
// The payload of a schedule is an int64: the time of its occurrence, in milliseconds since 1970.
type Queue[T any] string

// Handle registers the queue's handler. Call it in main, once for each queue.
//
// When f returns nil, the job is finished together with the open turn. An error or a panic rolls that turn back, and the job is
// retried. So is a payload that is not the JSON of a T, because another version may run the next attempt.
func (q Queue[T]) Handle(f func(payload T, job *Job) error) {
	guest.Here.AddQueue(string(q), func(attempt handlerHost.Job) (handlerHost.Outcome, error) {
		var payload T
		if err := json.Unmarshal(attempt.Payload, &payload); err != nil {
			return handlerHost.Outcome{}, fmt.Errorf("cannot decode the job's payload: %w", err)
		}
		job := &Job{Queue: attempt.Queue, ID: attempt.Id, Attempt: int(attempt.Attempt), outcome: handlerHost.MakeOutcomeDone()}
		err := f(payload, job)
		if job.outcome.Tag() == handlerHost.OutcomeFail || errors.Is(err, errLater) {
			err = nil
		}
		return job.outcome, err
	})
}

// Option is an option of [Queue.Enqueue].
type Option func(*options)

type options struct {
	delay time.Duration
	key   types.Option[string]
}

// Delay makes the job due after d, which is at most 366 days. A negative delay means now, so it can be a time.Until.
func Delay(d time.Duration) Option { return func(o *options) { o.delay = d } }

// Key refuses the job if one with this key is stored, or has finished within the queue's `remember`. A key has 1 to 1,024 bytes.
// Turns on two nodes can each get the id, though one job is kept. Use turn.Lock or turn.Once for a decision.
func Key(key string) Option { return func(o *options) { o.key = types.Some(key) } }

// Enqueue adds a job in the open turn, and returns its id. The id is empty if the job's [Key] has refused it.
//
// It is numax.ErrDenied for an undeclared queue, and numax.ErrInvalid for a payload above 64 KiB.
func (q Queue[T]) Enqueue(payload T, with ...Option) (id string, err error) {
	o := options{key: types.None[string]()}
	for _, option := range with {
		option(&o)
	}
	bytes, err := json.Marshal(payload)
	if err != nil {
		return "", err
	}
	added, err := host.Enqueue(string(q), bytes, call.Milliseconds(o.delay), o.key)
	return added.SomeOr(""), err
}

// Cancel removes a job in the open turn, and reports whether it was stored. Its key is free again. A running attempt continues.
func (q Queue[T]) Cancel(id string) (bool, error) { return host.Cancel(string(q), id) }

// CancelKey is like [Queue.Cancel], for the job that was enqueued with this key.
func (q Queue[T]) CancelKey(key string) (bool, error) { return host.CancelKey(string(q), key) }

// Job is one attempt of a job.
type Job struct {
	Queue string
	// ID is the same in every attempt, so it can serve as an idempotency key. Jobs with the same key have the same id.
	ID string
	// Attempt is 1 for the first attempt.
	Attempt int

	outcome handlerHost.Outcome
}

var errLater = errors.New("the job runs again later")

// Fail gives the job up when the handler returns: return job.Fail("bad address"). The open turn is rolled back.
func (j *Job) Fail(reason string) error {
	j.outcome = handlerHost.MakeOutcomeFail(guest.ValidText(reason))
	return errors.New(reason)
}

// Later runs the job again so long after the handler returns: return job.Later(time.Minute). The open turn commits, and no attempt
// is used.
func (j *Job) Later(delay time.Duration) error {
	if delay > maxDelay {
		return call.Invalid("the delay is %v; it can be at most 366 days", delay)
	}
	if j.outcome.Tag() != handlerHost.OutcomeFail {
		j.outcome = handlerHost.MakeOutcomeLater(call.Milliseconds(delay))
	}
	return errLater
}
