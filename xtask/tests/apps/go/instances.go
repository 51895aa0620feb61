package main

import (
	secure "crypto/rand"
	"fmt"
	"hash/maphash"
	"math/rand"
	rand2 "math/rand/v2"
	"net/http"
	"runtime/debug"
	"time"
)

// A start-up snapshot must freeze none of these.
var atStart = map[string]any{
	"rand":   rand.Int(),
	"rand2":  rand2.Int(),
	"secret": secure.Text(),
	"hash":   maphash.String(maphash.MakeSeed(), "tea"),
	"time":   time.Now().UnixNano(),
	"gogc":   debug.SetGCPercent(100),
}

func panicBelow(frames int, message string) {
	if frames == 0 {
		panic(message)
	}
	panicBelow(frames-1, message)
}

func addInstanceRoutes(mux *http.ServeMux) {
	// The status ends the instance, so each request sees another start.
	mux.HandleFunc("/at-start/{name}", func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, fmt.Sprint(atStart[r.PathValue("name")]), 500)
	})
	mux.HandleFunc("/panic", func(http.ResponseWriter, *http.Request) { panicBelow(30, "no tea left") })
	mux.HandleFunc("/crash", func(http.ResponseWriter, *http.Request) {
		go panicBelow(30, "no cups left")
		time.Sleep(time.Minute)
	})
	slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { http.Get(up + "/slow") })
	mux.Handle("/timeout-handler", http.TimeoutHandler(slow, moment, "too slow"))
}
