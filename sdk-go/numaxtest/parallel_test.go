package numaxtest_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/internal/testhost"
	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/onhttp"
)

const visitors = numax.Counter("visitors")

// visitorsApp counts each request, and answers with its setting NAME.
func visitorsApp() {
	onhttp.Handle(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(time.Millisecond)
		if err := visitors.Increment(1); err != nil {
			panic(err)
		}
		fmt.Fprint(w, os.Getenv("NAME"))
	}))
}

func TestParallelTestsHaveTheirOwnData(t *testing.T) {
	for index, name := range []string{"a", "b", "c", "d"} {
		t.Run(name, func(t *testing.T) {
			create := sync.OnceValue(func() *numaxtest.Node { return numaxtest.New(t, visitorsApp, numaxtest.Env("NAME", name)) })
			if index%2 == 0 {
				create()
			}
			t.Parallel()
			node := create()
			for round := 1; round <= 5; round++ {
				node.Concurrently(2, func(int) { node.HTTP("POST", "/", "") })
				body := node.HTTP("POST", "/", "").Body.String()
				time.Sleep(time.Millisecond)
				if count := valueOf(visitors.Get()); body != name || int(count) != 3*round {
					t.Fatal(body, count)
				}
			}
		})
	}
}

func TestGoroutinesShareANode(t *testing.T) {
	node := numaxtest.New(t, visitorsApp)
	var requests sync.WaitGroup
	for range 20 {
		requests.Go(func() {
			valueOf(visitors.Get())
			node.HTTP("POST", "/", "")
		})
	}
	requests.Wait()
	if count := valueOf(visitors.Get()); count != 20 {
		t.Fatal(count)
	}
}

func TestAServerThatAHandlerWaitsForCanCallANode(t *testing.T) {
	upstream := numaxtest.New(t, visitorsApp, numaxtest.Env("NAME", "upstream"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, upstream.HTTP("POST", "/", "").Body)
	}))
	defer server.Close()
	node := numaxtest.New(t, func() {
		onhttp.Handle(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			valueOf(io.Copy(w, valueOf(http.Get(server.URL)).Body))
		}))
	})
	if body := node.HTTP("GET", "/", "").Body.String(); body != "upstream" {
		t.Fatal(body)
	}
}

func TestACallThatWaitsForAnotherGoroutineIsAnError(t *testing.T) {
	output := failure(t, func() {
		testhost.Patience = 1
		node := numaxtest.New(t, visitorsApp)
		arrived := make(chan struct{})
		go node.Turn(func() error { close(arrived); select {} })
		<-arrived
		node.HTTP("POST", "/", "")
	})
	wantWords(t, output, "one at a time")
}
