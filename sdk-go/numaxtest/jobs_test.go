package numaxtest_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/fetch"
	"numax.dev/sdk/jobs"
	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/turn"
)

const (
	post      jobs.Queue[int64] = "post"
	jobWrites numax.Counter     = "writes"
	oneDay                      = 24 * time.Hour
)

var newYear = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type jobRun struct {
	payload int64
	attempt int
	after   time.Duration
}

// worker is a node whose handler records its run, writes, and then calls f.
func worker(t *testing.T, start time.Time, settings string, f func(int64, *jobs.Job) error) (*numaxtest.Node, *[]jobRun) {
	file := filepath.Join(t.TempDir(), "policy.toml")
	if err := os.WriteFile(file, []byte("[capabilities]\ncounters = [\"writes\"]\nlocks = true\n[queues.post]\n"+settings), 0o600); err != nil {
		t.Fatal(err)
	}
	var runs []jobRun
	node := numaxtest.New(t, func() {
		post.Handle(func(payload int64, job *jobs.Job) error {
			runs = append(runs, jobRun{payload, job.Attempt, numax.Now().Sub(start)})
			if err := jobWrites.Increment(1); err != nil || f == nil {
				return err
			}
			return f(payload, job)
		})
	}, numaxtest.Policy(file))
	node.At(start)
	return node, &runs
}

func wantEqual(t *testing.T, got, wanted any) {
	t.Helper()
	if !reflect.DeepEqual(got, wanted) {
		t.Errorf("got %v, wanted %v", got, wanted)
	}
}

func valueOf[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func jobSummary(node *numaxtest.Node) (lines string) {
	for _, job := range node.Jobs() {
		lines += fmt.Sprintln(job.State, job.Attempts, job.Error)
	}
	return lines
}

func TestAReminderRunsAtItsDueTime(t *testing.T) {
	node, runs := worker(t, newYear, "", nil)
	id := valueOf(post.Enqueue(1, jobs.Delay(oneDay), jobs.Key("a")))
	valueOf(post.Enqueue(2, jobs.Delay(-time.Hour)))
	wantEqual(t, node.Advance(oneDay-time.Millisecond), 1)
	waiting := numaxtest.StoredJob{ID: id, Queue: "post", Key: "a", Payload: []byte("1"), State: "waiting", Due: newYear.Add(oneDay)}
	wantEqual(t, node.Jobs("post"), []numaxtest.StoredJob{waiting})
	wantEqual(t, node.Advance(time.Hour), 1)
	wantEqual(t, []any{*runs, jobSummary(node), valueOf(jobWrites.Get())}, []any{[]jobRun{{2, 1, 0}, {1, 1, oneDay}}, "", uint64(2)})
}

func TestAJobIsDueExactlyItsDelayAfterTheStoppedClock(t *testing.T) {
	start := newYear.Add(1234567 * time.Nanosecond)
	node, runs := worker(t, start, "", nil)
	valueOf(post.Enqueue(1, jobs.Delay(time.Hour)))
	wantEqual(t, node.Jobs()[0].Due, start.Add(time.Hour))
	node.Advance(oneDay)
	wantEqual(t, []any{*runs, numax.Now()}, []any{[]jobRun{{1, 1, time.Hour}}, start.Add(oneDay)})
}

func TestAnErrorRollsBackAndThePausesDoubleUntilTheJobFails(t *testing.T) {
	node, runs := worker(t, newYear, "attempts = 17\nkeep_failed = '2d'", func(int64, *jobs.Job) error { return errors.New("down") })
	valueOf(post.Enqueue(1, jobs.Key("a")))
	node.RunJobs()
	wantEqual(t, jobSummary(node), "waiting 1 down\n")
	node.Advance(oneDay)
	pause := func(i int) time.Duration { return (*runs)[i].after - (*runs)[i-1].after }
	wantEqual(t, []time.Duration{pause(1), pause(2), pause(16)}, []time.Duration{2 * time.Second, 4 * time.Second, 6 * time.Hour})
	wantEqual(t, []any{jobSummary(node), valueOf(jobWrites.Get()), valueOf(post.Enqueue(2, jobs.Key("a")))}, []any{"failed 17 down\n", uint64(0), ""})
	node.Advance(2 * oneDay)
	wantEqual(t, jobSummary(node), "")
}

func TestFailRollsBackAndLaterCommits(t *testing.T) {
	node, runs := worker(t, newYear, "", func(payload int64, job *jobs.Job) error {
		switch {
		case payload == 1:
			job.Fail("bad address") // it holds without a return
		case numax.Now().Equal(newYear):
			return fmt.Errorf("busy: %w", job.Later(time.Hour))
		}
		return nil
	})
	valueOf(post.Enqueue(1))
	valueOf(post.Enqueue(2))
	node.Advance(oneDay)
	wantEqual(t, *runs, []jobRun{{1, 1, 0}, {2, 1, 0}, {2, 1, time.Hour}})
	wantEqual(t, []any{jobSummary(node), valueOf(jobWrites.Get())}, []any{"failed 1 bad address\n", uint64(2)})
}

func TestAFinishedKeyIsRememberedAndAHandlerCanReplaceItsJob(t *testing.T) {
	node, runs := worker(t, newYear, "remember = '1h'", func(step int64, _ *jobs.Job) error {
		if step == 1 && valueOf(post.CancelKey("a")) && valueOf(post.CancelKey("b")) {
			valueOf(post.Enqueue(2, jobs.Key("a")))
		}
		return nil
	})
	valueOf(post.Enqueue(1, jobs.Key("a")))
	valueOf(post.Enqueue(0, jobs.Key("b")))
	node.Advance(time.Hour - time.Millisecond)
	wantEqual(t, []any{valueOf(post.CancelKey("a")), valueOf(post.Enqueue(0, jobs.Key("a")))}, []any{false, ""})
	node.Advance(time.Millisecond)
	valueOf(post.Enqueue(3, jobs.Key("a")))
	node.RunJobs()
	wantEqual(t, *runs, []jobRun{{1, 1, 0}, {2, 1, 0}, {3, 1, time.Hour}})
}

func TestWhatAVersionCannotRunIsRetried(t *testing.T) {
	node, _ := worker(t, newYear, "[queues.orphan]", func(int64, *jobs.Job) error {
		turn.Lock("a")
		_, err := fetch.Get("http://localhost/") // it stops the guest before it is sent
		return err
	})
	valueOf(jobs.Queue[string]("post").Enqueue("of another version"))
	valueOf(jobs.Queue[any]("orphan").Enqueue(nil))
	valueOf(post.Enqueue(1))
	node.RunJobs()
	for i, reason := range []string{"cannot decode", "no handler", "released the lock"} {
		if job := node.Jobs()[i]; job.State != "waiting" || !strings.Contains(job.Error, reason) {
			t.Errorf("%+v lacks %q", job, reason)
		}
	}
	wantEqual(t, valueOf(jobWrites.Get()), uint64(0))
}

func TestThePolicyBindsAJobHandler(t *testing.T) {
	node, _ := worker(t, newYear, "attempts = 1", func(int64, *jobs.Job) error { return numax.Counter("other").Increment(1) })
	valueOf(post.Enqueue(1))
	node.RunJobs()
	wantEqual(t, jobSummary(node), "failed 1 denied: counters = { write = [\"other\"] }\n")
}

func TestMissedOccurrencesRunOnce(t *testing.T) {
	node, runs := worker(t, newYear, "schedule = '0 3 * * *'", nil)
	node.At(newYear.Add(5 * oneDay))
	node.RunJobs()
	wantEqual(t, *runs, []jobRun{{newYear.Add(3 * time.Hour).UnixMilli(), 1, 5 * oneDay}})
	wantEqual(t, node.Jobs()[0].Due, newYear.Add(5*oneDay+3*time.Hour))
}
