package calls_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"numax.dev/sdk/numaxtest"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/tests/calls"
)

func decode(t *testing.T, text []byte, into any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		t.Fatal(err)
	}
}

func TestTable(t *testing.T) {
	text, err := os.ReadFile("../../../wit/calls.json")
	if err != nil {
		t.Fatal(err)
	}
	var table struct {
		Cases []struct {
			Name   string
			Deny   []string
			Tables map[string]any
			Queues map[string]any
			Calls  []struct {
				calls.Call
				Fails string
				Gives json.RawMessage
			}
		}
	}
	decode(t, text, &table)
	for _, c := range table.Cases {
		t.Run(c.Name, func(t *testing.T) {
			told := make([]calls.Call, len(c.Calls))
			for i, call := range c.Calls {
				told[i] = call.Call
			}
			node := numaxtest.New(t, func() {
				onhttp.Handle(onhttp.Func(func(*http.Request) (any, error) { return calls.Play(told), nil }))
			}, policy(t, c.Tables, c.Queues))
			node.Deny(c.Deny...)
			var answers []map[string]any
			decode(t, node.HTTP("POST", "/", "").Body.Bytes(), &answers)
			named := map[string]any{}
			for i, call := range c.Calls {
				answer := answers[i]
				if call.As != "" {
					named[call.As] = answer["gives"]
				}
				if answer["fails"] != nil || call.Fails != "" {
					if answer["fails"] != call.Fails {
						t.Errorf("%s %v: %.1000s, not %q", call.Call.Call, call.Args, fmt.Sprint(answer), call.Fails)
					}
				} else if call.Gives != nil {
					var wanted any
					decode(t, call.Gives, &wanted)
					if wanted = resolve(wanted, named); !reflect.DeepEqual(answer["gives"], wanted) {
						t.Errorf("%s %v: %.1000s, not %s", call.Call.Call, call.Args, fmt.Sprint(answer["gives"]), call.Gives)
					}
				}
			}
		})
	}
}

// policy grants everything, and declares these tables and queues.
func policy(t *testing.T, tables, queues map[string]any) numaxtest.Option {
	text := "tables = " + inlineTOML(tables) + "\nqueues = " + inlineTOML(queues) + `
[capabilities]
cluster = true
locks = true
messaging = { publish = [">"], subscribe = [">"] }
network.serve = true
random = true
time = true
`
	for _, family := range strings.Fields("counters pn-counters registers maps sets lists docs local expiring claims blobs") {
		text += family + " = [\"*\"]\n"
	}
	file := filepath.Join(t.TempDir(), "policy.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return numaxtest.Policy(file)
}

func inlineTOML(x any) string {
	object, is := x.(map[string]any)
	if !is {
		text, _ := json.Marshal(x)
		return string(text)
	}
	var members []string
	for name, member := range object {
		members = append(members, name+" = "+inlineTOML(member))
	}
	return "{" + strings.Join(members, ", ") + "}"
}

// resolve puts named answers and repetitions in, and leaves out where a page goes on.
func resolve(x any, named map[string]any) any {
	switch x := x.(type) {
	case []any:
		for i := range x {
			x[i] = resolve(x[i], named)
		}
	case map[string]any:
		if name, is := x["as"].(string); is {
			return named[name]
		}
		if times, is := x["times"].([]any); is {
			count, _ := times[1].(json.Number).Int64()
			return strings.Repeat(times[0].(string), int(count))
		}
		delete(x, "next")
		for name := range x {
			x[name] = resolve(x[name], named)
		}
	}
	return x
}
