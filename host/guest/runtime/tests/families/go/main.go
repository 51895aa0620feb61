// Makes the calls that it is told, in one turn: see the README beside this folder.
package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/blobs"
	"numax.dev/sdk/jobs"
	"numax.dev/sdk/live"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/sql"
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
	return errors.Join(err, numax.Follow(numax.Maps("live:")), live.ListenPattern("chat.*", true))
}

func file(key string, r *http.Request) (any, error) {
	if r.Method != http.MethodPut {
		return onhttp.Blob{Key: key, Inline: r.URL.Query().Has("inline")}, nil
	}
	stored, err := blobs.Put(key, r.Header.Get("Content-Type"), r.Body)
	return strconv.FormatInt(stored.Size, 10), err
}

func main() {
	jobs.Queue[string]("mail").Handle(calls.Deliver)
	onhttp.Handle(onhttp.Func(func(r *http.Request) (any, error) {
		if key, is := strings.CutPrefix(r.URL.Path, "/blob/"); is {
			return file(key, r)
		}
		if r.URL.Path == "/live/sql" {
			if key := r.URL.Query().Get("key"); key != "" {
				return "", sql.FollowKeyed(key, r.URL.Query().Get("q"))
			}
			return "", sql.Follow(r.URL.Query().Get("q"))
		}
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
