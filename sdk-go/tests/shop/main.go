// What the documentation shows of everything but counting visits.
package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/lifecycle"
	"numax.dev/sdk/onchange"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/onmessage"
	"numax.dev/sdk/onpeer"
	"numax.dev/sdk/ontick"
	"numax.dev/sdk/run" // in memory only
	"numax.dev/sdk/turn"
)

type Todo struct {
	Title string `json:"title"`
	Done  bool   `json:"done"`
}

type Order struct {
	Source, Target numax.PnCounter
	Amount         uint64
}

const todos = numax.Map("todos") // id → Todo

func main() {
	mux := http.NewServeMux()
	mux.Handle("GET /todos", onhttp.Func(func(*http.Request) (any, error) { return numax.All[Todo](todos) }))
	mux.Handle("PUT /todos/{id}", onhttp.Func(func(r *http.Request) (any, error) {
		todo, err := onhttp.Body[Todo](r)
		return nil, errors.Join(err, todos.Set(r.PathValue("id"), numax.JSON(todo)))
	}))
	mux.Handle("GET /events", onhttp.Func(func(*http.Request) (any, error) { return nil, numax.Follow(todos) }))
	mux.Handle("POST /transfer", onhttp.Func(transfer))
	onhttp.Handle(mux)

	mux.Handle("GET /{$}", onhttp.Func(func(*http.Request) (any, error) { return os.Getenv("GREETING"), nil }))
	mux.HandleFunc("POST /echo", func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) })
	mux.HandleFunc("POST /break", func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		numax.Counter("tries").Increment(1)
		panic("as told")
	})
	mux.HandleFunc("GET /export", func(w http.ResponseWriter, _ *http.Request) {
		for todo, err := range todos.Entries() {
			fmt.Fprintln(w, todo.Name, todo.Value, err)
		}
	})
	mux.Handle("POST /stock/{key}", onhttp.Func(func(r *http.Request) (any, error) {
		return nil, numax.PnCounter(r.PathValue("key")).Increment(10)
	}))
	mux.HandleFunc("POST /fail/{how}", fail)
	mux.Handle("POST /order", onhttp.Func(func(r *http.Request) (any, error) {
		err := numax.Publish("orders.new", numax.JSON("tea"))
		if r.URL.Query().Has("fail") {
			err = errors.Join(err, errors.New("as told"))
		}
		return nil, err
	}))
	ontick.Every(30*time.Second, func() error { hear("tick"); return numax.Counter("ticks").Increment(1) })
	ontick.Cron("0 6 * * *", func() error { hear("morning"); return nil })
	onchange.Watch(todos, func(changes []numax.Change) error {
		for _, c := range changes {
			hear(c.Key, c.Entries, map[bool]string{true: "there", false: "here"}[c.Remote])
		}
		return nil
	})
	onmessage.Subscribe("orders.>", func(m numax.Message) error { hear(m.Topic, m.Payload); return nil })
	onpeer.Handle(func(p numax.Peer) error { hear(p.State); return nil })
	lifecycle.Handle(log("begin"), log("end"))
	run.Handle(log("run")) // in memory only
}

func transfer(r *http.Request) (any, error) {
	order, err := onhttp.Body[Order](r)
	err = errors.Join(err, turn.LockHere(string(order.Source)))
	err = errors.Join(err, order.Source.Decrement(order.Amount), order.Target.Increment(order.Amount))
	if left, e := order.Source.Get(); left < 0 {
		err = errors.Join(err, e, onhttp.Fail(409, "not enough")) // takes both back
	}
	return nil, err
}

func fail(w http.ResponseWriter, r *http.Request) {
	numax.Counter("tries").Increment(1)
	how := r.PathValue("how")
	if how == "error" {
		panic("as told")
	}
	status, _ := strconv.Atoi(how)
	w.WriteHeader(status)
}

func log(what string) func() error {
	return func() error { _, err := numax.List("log").Insert(numax.Last, what); return err }
}

var heard []string

func hear(what ...any) { heard = append(heard, strings.TrimSpace(fmt.Sprintln(what...))) }
