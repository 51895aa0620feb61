// A test node has the limits, the clock, the settings and the races of a real node.
package numaxtest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/fetch"
	"numax.dev/sdk/info"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/passwords"
	"numax.dev/sdk/turn"
)

const users = numax.Map("users")

func serving(t *testing.T, handler onhttp.Func, options ...Option) *Node {
	return New(t, func() { onhttp.Handle(handler) }, options...)
}

func equal(t *testing.T, got any, wanted string) {
	t.Helper()
	if fmt.Sprint(got) != wanted {
		t.Errorf("got %v, wanted %s", got, wanted)
	}
}

func TestInTurnsCommitsBeforeAnyLimit(t *testing.T) {
	for count, call := range map[int]func(n string) error{
		150: turn.LockHere,
		20:  func(n string) error { return numax.Register(n).Set(make([]byte, 1<<20)) },
		600: func(n string) error { return errors.Join(numax.Publish(n, ""), numax.Publish(n, "")) },
	} {
		serving(t, nil)
		for n := range numax.InTurns(slices.All(make([]int, count))) {
			if usage, err := turn.Usage(), call(strconv.Itoa(n)); usage >= 50 || err != nil {
				t.Fatal(n, usage, err)
			}
		}
	}
}

func TestABodyHasALimitAndALargeOneEndsTheTurn(t *testing.T) {
	node := serving(t, func(r *http.Request) (any, error) {
		users.Set(strconv.Itoa(int(r.ContentLength)), "")
		equal(t, must(io.Copy(io.Discard, r.Body)) == r.ContentLength, "true")
		return nil, onhttp.Fail(409, "")
	})
	for size, status := range map[int]string{1 << 20: "409", 16 << 20: "409", 16<<20 + 1: "413"} {
		equal(t, node.HTTP("POST", "/", strings.Repeat("x", size)).Code, status)
	}
	equal(t, must(users.All()), "[{16777216 }]")
	equal(t, serving(t, nil, MaxBody(2)).HTTP("POST", "/", "tea").Code, "413")
}

func TestAtSetsTheClockAndIdsIncrease(t *testing.T) {
	node, then := serving(t, nil), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	node.At(then)
	last := numax.ID()
	equal(t, regexp.MustCompile("^"+numax.IDAt(then)+"[0-7][0-9a-f]{19}$").MatchString(last), "true")
	for range 70_000 {
		id := numax.ID()
		if id <= last || id[16:] == last[16:] {
			t.Fatal(last, id)
		}
		last = id
	}
	equal(t, last[:12], numax.IDAt(then.Add(time.Millisecond)))
	numax.Sleep(time.Millisecond)
	equal(t, numax.Now().Sub(then), "1ms")
	node.At(time.Unix(5, 0))
	equal(t, numax.ID()[:12], numax.IDAt(time.Unix(5, 0)))
}

func TestANodeHasItsOwnSettingsAndAClientItsAddress(t *testing.T) {
	main := func() {
		early := os.Getenv("TEA")
		onhttp.Handle(onhttp.Func(func(r *http.Request) (any, error) { return early + os.Getenv("TEA") + " " + r.RemoteAddr, nil }))
	}
	green, plain := New(t, main, Env("TEA", "green")), New(t, main)
	equal(t, green.HTTP("GET", "/", "").Body, "greengreen 127.0.0.1:0")
	equal(t, plain.HTTP("GET", "/", "").Body, " 127.0.0.1:0")
	equal(t, info.ClientAddress(), "")
}

func TestOnlyADeliberateRefusalIsNotLogged(t *testing.T) {
	serving(t, nil)
	refused := users.Set("a", make([]byte, 2<<20))
	invalid := fmt.Sprintln("GET /a:", refused)
	for err, wanted := range map[error]string{
		refused:               invalid,
		onhttp.Fail(404, "x"): "",
		onhttp.Fail(502, "x"): "GET /a: x\n",
		errors.Join(refused, onhttp.Fail(400, "x")): invalid + "x\n",
	} {
		stderr, log := os.Stderr, must(os.CreateTemp(t.TempDir(), ""))
		os.Stderr = log
		serving(t, func(*http.Request) (any, error) { return nil, err }).HTTP("GET", "/a?secret", "")
		os.Stderr = stderr
		log.Close()
		equal(t, string(must(os.ReadFile(log.Name()))), wanted)
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestConcurrentSignUps(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	get := func() { must(http.Get(server.URL)).Body.Close() }
	getTwice := func() {
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() {
				if response, err := http.Get(server.URL); err == nil {
					response.Body.Close()
				}
			})
		}
		both.Wait()
	}
	statuses := func(lock bool, between func()) []int {
		node, codes := serving(t, func(*http.Request) (any, error) {
			if lock {
				must(0, turn.LockHere("ada"))
			}
			if must(users.Contains("ada")) {
				return nil, onhttp.Fail(409, "taken")
			}
			between()
			return nil, users.Set("ada", "")
		}), make([]int, 3)
		node.Concurrently(3, func(i int) { codes[i] = node.HTTP("POST", "/", "").Code })
		return codes
	}
	const all = "[204 204 204]"
	equal(t, statuses(false, func() {}), all)
	equal(t, statuses(true, func() { passwords.Hash("tea") }), "[204 409 409]")
	equal(t, statuses(true, turn.Rollback), "[204 409 409]")

	// A wait ends the turn, and under a lock it stops the guest.
	waits := func(wait func()) {
		t.Helper()
		equal(t, statuses(false, wait), all)
		equal(t, statuses(true, wait), "[500 500 500]")
	}
	waits(func() { numax.Sleep(time.Millisecond) })
	waits(func() { must(fetch.Get(server.URL)).Body.Close() })
	waits(get)
	waits(getTwice)

	standard := http.DefaultTransport
	defer func() { http.DefaultTransport = standard }()
	http.DefaultTransport = roundTripper(standard.RoundTrip)
	waits(get)
}

func TestTheGoroutinesOfAHandlerStayInItsTurn(t *testing.T) {
	node := serving(t, func(r *http.Request) (any, error) {
		var all sync.WaitGroup
		for _, part := range []string{"a", "b"} {
			all.Go(func() {
				must(0, turn.LockHere(r.URL.Path+part))
				must(0, users.Set(r.URL.Path[1:]+part, ""))
			})
		}
		all.Wait()
		if r.URL.Path == "/1" {
			return nil, onhttp.Fail(409, "")
		}
		return nil, nil
	})
	node.Concurrently(3, func(i int) { node.HTTP("POST", fmt.Sprint("/", i), "") })
	equal(t, must(users.All()), "[{0a } {0b } {2a } {2b }]")
}

func TestConcurrentRequestsToTwoNodesKeepTheirSettingsAndShareALock(t *testing.T) {
	handler := func(*http.Request) (any, error) {
		isFirst, err := turn.Once("tea")
		return fmt.Sprint(os.Getenv("TEA"), isFirst), err
	}
	nodes := []*Node{serving(t, handler, Env("TEA", "green:")), serving(t, handler, Env("TEA", "black:"))}
	nodes[0].Sync(nodes[1])
	bodies := make([]string, 2)
	nodes[0].Concurrently(2, func(i int) { bodies[i] = nodes[i].HTTP("POST", "/", "").Body.String() })
	equal(t, bodies, "[green:true black:false]")
	equal(t, os.Getenv("TEA"), "")
}

func TestTurnsAreIsolatedAndTheirWritesMerge(t *testing.T) {
	visits, text := numax.Counter("visits"), numax.Doc("d").Text()
	node := serving(t, func(r *http.Request) (any, error) {
		name := r.URL.Path[1:]
		must(0, errors.Join(visits.Increment(1), users.Set(name, "")))
		must(passwords.Hash("tea"))
		equal(t, must(users.All()), "[{"+name+" }]")
		if must(0, text.Insert(0, name)); name == "1" {
			return nil, onhttp.Fail(409, "")
		}
		return nil, nil
	})
	node.Concurrently(3, func(i int) { node.HTTP("POST", fmt.Sprint("/", i), "") })
	equal(t, []any{must(visits.Get()), must(users.All()), must(text.Get())}, "[2 [{0 } {2 }] 20]")
}

func TestADeadlockFailsOneRequest(t *testing.T) {
	node, codes := serving(t, func(r *http.Request) (any, error) {
		return nil, errors.Join(turn.LockHere(r.URL.Path[1:2]), turn.LockHere(r.URL.Path[2:]))
	}), make([]int, 2)
	node.Concurrently(2, func(i int) { codes[i] = node.HTTP("POST", []string{"/ab", "/ba"}[i], "").Code })
	equal(t, codes, "[204 503]")
}
