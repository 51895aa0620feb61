package numaxtest_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/claims"
	"numax.dev/sdk/turn"
)

const sold = numax.Counter("sold")

// sell sells one of two seats, and reports whether there was one.
func sell() (bool, error) {
	if err := turn.Lock("seats"); err != nil {
		return false, err
	}
	if count, err := sold.Get(); err != nil || count >= 2 {
		return false, err
	}
	return true, sold.Increment(1)
}

func TestOnlyTheMajorityCanLock(t *testing.T) {
	nodes := cluster(t, 3)
	a, b, c := nodes[0], nodes[1], nodes[2]
	c.Cut(a)
	c.Cut(b)
	expectOn(t, c, true, func() (bool, error) { _, err := sell(); return errors.Is(err, numax.ErrUnavailable), nil })
	expectOn(t, c, true, func() (bool, error) { _, err := turn.Once("a"); return errors.Is(err, numax.ErrUnavailable), nil })
	expectOn(t, a, true, sell)
	expectOn(t, b, true, sell)
	b.Cut(a)
	b.Sync(c)
	expectOn(t, c, false, sell)
}

func TestConcurrentTurnsTakeTheLockOneAfterAnother(t *testing.T) {
	node := cluster(t, 1)[0]
	var got []bool
	node.Concurrently(4, func(int) {
		if isSold, err := sell(); err == nil {
			got = append(got, isSold)
		}
	})
	if !slices.Equal(got, []bool{true, true, false, false}) {
		t.Error(got)
	}
	orders := [][]string{{"a", "b"}, {"b", "a"}}
	node.Concurrently(2, func(i int) {
		if err := turn.Lock(orders[i]...); err != nil {
			t.Error(err)
		}
	})
}

func TestAReceiptReplicatesAndFollowsTheClock(t *testing.T) {
	nodes := cluster(t, 2)
	once := func() (bool, error) { return turn.Once("a") }
	expectOn(t, nodes[0], true, once)
	nodes[1].At(noon.Add(24*time.Hour - time.Millisecond))
	expectOn(t, nodes[1], false, once)
	nodes[1].At(noon.Add(24 * time.Hour))
	expectOn(t, nodes[1], true, once)
}

func TestACommitPointUnderALockStopsTheGuest(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	steps := map[string]func(){
		"a sleep":             func() { numax.Sleep(time.Millisecond) },
		"a claim":             func() { claims.Claim("name", "ada") },
		"an outbound request": func() { http.Head(server.URL) },
	}
	for name, step := range steps {
		node := cluster(t, 1)[0]
		node.Turn(func() error {
			defer func() {
				if stopped := fmt.Sprint(recover()); !strings.Contains(stopped, "released the lock") {
					t.Errorf("%s: %s", name, stopped)
				}
			}()
			_, err := sell()
			step()
			return err
		})
		expectOn(t, node, 0, sold.Get)
		node.Turn(func() error { _, err := sell(); turn.Commit(); step(); return err })
	}
}
