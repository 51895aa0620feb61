package main

import (
	"io"
	"net/http"
	"strings"

	"numax.dev/sdk"
)

// responses are at the edges of what the one-call handler returns. Each follows a write, whose fate /kept shows.
var responses = map[string]func(http.ResponseWriter){
	"html":   func(w http.ResponseWriter) { io.WriteString(w, "<html>tea") },
	"empty":  func(w http.ResponseWriter) { w.WriteHeader(http.StatusNoContent) },
	"failed": func(w http.ResponseWriter) { http.Error(w, "no tea", http.StatusServiceUnavailable) },
	"error":  func(w http.ResponseWriter) { http.Error(w, "sold out", http.StatusConflict) },
	"denied": func(w http.ResponseWriter) { w.WriteHeader(http.StatusUnauthorized) },
	"status": func(w http.ResponseWriter) { w.WriteHeader(1000) },
	"held":   func(w http.ResponseWriter) { io.WriteString(w, strings.Repeat("x", 4096)) },
	"long": func(w http.ResponseWriter) {
		io.WriteString(w, strings.Repeat("x", 4097))
		w.WriteHeader(http.StatusServiceUnavailable) // too late
	},
	"line-feed": func(w http.ResponseWriter) {
		w.Header().Set("X-Tea", "green\nX-Cup: full")
		w.Header().Set("X-Pot", "warm")
	},
	"invalid": func(w http.ResponseWriter) {
		w.Header().Set("X-Tea", "green\r")
		w.Header().Set("X-Pot", "warm")
	},
}

func addResponseRoutes(mux *http.ServeMux) {
	const written = numax.Map("cases:written")
	mux.HandleFunc("/respond/{name}/{key}", func(w http.ResponseWriter, r *http.Request) {
		must(0, written.Set(r.PathValue("key"), "kept"))
		responses[r.PathValue("name")](w)
	})
	mux.HandleFunc("/kept/{key}", func(w http.ResponseWriter, r *http.Request) {
		w.Write(must(written.Get(r.PathValue("key"))))
	})
}
