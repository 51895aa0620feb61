package main

import (
	"reflect"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/numaxtest"
)

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%v, not %v", got, want)
	}
}

func TestJSONStreamsAndSettings(t *testing.T) {
	t.Setenv("GREETING", "Hi")
	node := numaxtest.New(t, main)
	want := func(method, path, body string, code int, answer string) {
		t.Helper()
		if w := node.HTTP(method, path, body); w.Code != code || w.Body.String() != answer {
			t.Errorf("%s %s: %d %q", method, path, w.Code, w.Body)
		}
	}
	want("GET", "/", "", 200, "Hi")
	want("PUT", "/todos/1", `{"title":"tea"}`, 204, "")
	want("GET", "/todos", "", 200, `{"1":{"title":"tea","done":false}}`)
	want("GET", "/export", "", 200, `1 {"title":"tea","done":false} <nil>`+"\n")
	want("GET", "/events", "", 204, "")
	want("PUT", "/todos/1", "{", 400, "the body is no such JSON: unexpected EOF\n")
}

func TestATransferNeverDoesHalf(t *testing.T) {
	node := numaxtest.New(t, main)
	numax.PnCounter("a").Increment(5)
	pay := func() int { return node.HTTP("POST", "/transfer", `{"source":"a","target":"b","amount":3}`).Code }
	equal(t, []int{pay(), pay()}, []int{204, 409})
	a, _ := numax.PnCounter("a").Get()
	b, _ := numax.PnCounter("b").Get()
	equal(t, []int64{a, b}, []int64{2, 3})
}

func TestAnAnswerOf500AndMoreTakesBackWhatWasWritten(t *testing.T) {
	node := numaxtest.New(t, main)
	for _, c := range []struct {
		how    string
		status int
		tries  uint64
	}{{"error", 500, 0}, {"500", 500, 0}, {"503", 503, 0}, {"401", 401, 1}} {
		equal(t, node.HTTP("POST", "/fail/"+c.how, "").Code, c.status)
		tries, _ := numax.Counter("tries").Get()
		equal(t, tries, c.tries)
	}
}

func TestRegisteredFunctionsHearOfTimeChangesMessagesAndMembers(t *testing.T) {
	node := numaxtest.New(t, main)
	heard = nil
	node.Tick()
	node.Tick()
	equal(t, heard, []string{"tick", "morning", "tick", "morning"})
	heard = nil
	node.HTTP("PUT", "/todos/1", "{}")
	node.HTTP("POST", "/order", "")
	node.HTTP("POST", "/order?fail", "")
	equal(t, heard, []string{"todos [1] here", `orders.new "tea"`})
	node.Run()
	node.Shutdown()
	entries, _ := numax.List("log").All()
	var log []string
	for _, e := range entries {
		log = append(log, e.Value.String())
	}
	equal(t, log, []string{"begin", "run", "end"})
}

func TestTwoNodesAgreeWhenTheySeeEachOtherAgain(t *testing.T) {
	a, b := numaxtest.New(t, main), numaxtest.New(t, main)
	put := func(n *numaxtest.Node, id, title string) { n.HTTP("PUT", "/todos/"+id, `{"title":"`+title+`"}`) }
	todos := func(n *numaxtest.Node) string { return n.HTTP("GET", "/todos", "").Body.String() }
	a.Sync(b)
	heard = nil
	put(a, "1", "tea")
	equal(t, heard, []string{"todos [1] here", "todos [1] there"})
	a.Cut(b)
	a.At(time.Unix(1, 0))
	b.At(time.Now().Add(time.Minute))
	put(a, "2", "milk")
	put(a, "1", "earlier")
	put(b, "1", "later")
	a.Sync(b)
	want := `{"1":{"title":"later","done":false},"2":{"title":"milk","done":false}}`
	equal(t, []string{todos(a), todos(b)}, []string{want, want})
}

func TestAStringIsNeverTakenForHTML(t *testing.T) {
	t.Setenv("GREETING", "<script>")
	equal(t, numaxtest.New(t, main).HTTP("GET", "/", "").Header().Get("Content-Type"), "text/plain; charset=utf-8")
}
