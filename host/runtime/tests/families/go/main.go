// Makes the calls that it is told, in one turn: see the README beside this folder.
package main

import (
	"encoding/json"
	"net/http"
	"runtime"
	"time"

	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/tests/calls"
)

func main() {
	onhttp.Handle(onhttp.Func(func(r *http.Request) (any, error) {
		if r.Method != http.MethodPost {
			return "go\n", nil
		}
		var told []calls.Call
		decoder := json.NewDecoder(r.Body)
		decoder.UseNumber()
		if err := decoder.Decode(&told); err != nil {
			return nil, onhttp.Fail(http.StatusBadRequest, err.Error())
		}
		answers := calls.Play(told)
		if r.URL.Path == "/collect" {
			defer time.AfterFunc(time.Hour, func() {}).Stop()
			runtime.GC()
			return nil, onhttp.Fail(http.StatusConflict, "collected")
		}
		return answers, nil
	}))
}
