// Makes the calls that it is told, in one turn: see the README beside this folder.
package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"runtime"
	"strings"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/live"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/tests/calls"
)

func hold(path string) error {
	banned, err := numax.Set("banned").Contains("ada")
	if banned {
		return onhttp.Fail(http.StatusForbidden, "banned")
	}
	err = errors.Join(err, live.Recheck(numax.Set("banned"), "ada"))
	if path == "/live/doc" {
		return errors.Join(err, live.Edit(numax.Doc("paper"), true, "Ada"))
	}
	return errors.Join(err, numax.Follow(numax.Maps("live:")), live.Listen("chat.*", true))
}

func main() {
	onhttp.Handle(onhttp.Func(func(r *http.Request) (any, error) {
		if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/live/") {
			return "", hold(r.URL.Path)
		}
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
