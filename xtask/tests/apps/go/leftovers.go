package main

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// leftovers start work that would call f after their request. The last two leave nothing behind.
var leftovers = map[string]func(f func()){
	"timer": func(f func()) { time.AfterFunc(20*time.Millisecond, f) },
	"goroutine": func(f func()) {
		go func() {
			time.Sleep(20 * time.Millisecond)
			f()
		}()
	},
	"cancelled": func(func()) {
		_, cancel := context.WithTimeout(context.Background(), time.Hour)
		cancel()
	},
	"awaited": func(func()) {
		var group sync.WaitGroup
		group.Go(func() { time.Sleep(time.Millisecond) })
		group.Wait()
	},
}

func addLeftoverRoutes(mux *http.ServeMux) {
	previous, hasFired := "none", false
	mux.HandleFunc("/leave/{name}", func(_ http.ResponseWriter, r *http.Request) {
		previous = r.PathValue("name")
		leftovers[previous](func() { hasFired = true })
	})
	mux.HandleFunc("/left", func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(60 * time.Millisecond)
		fmt.Fprint(w, previous, " ", hasFired)
	})
}
