package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"html/template"
	"net/http"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
)

var page = template.Must(template.New("page").Parse("<p>{{.}}</p>"))

func libraries() http.Handler {
	router := chi.NewRouter()
	router.Use(middleware.RequestID, middleware.Recoverer, middleware.Compress(5), middleware.Timeout(time.Minute))
	router.Get("/page/{name}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		must(0, page.Execute(w, chi.URLParam(r, "name")))
	})
	router.Get("/jwt", func(w http.ResponseWriter, _ *http.Request) {
		key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
		signed := must(jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"sub": "tea"}).SignedString(key))
		token := must(jwt.Parse(signed, func(*jwt.Token) (any, error) { return &key.PublicKey, nil }))
		fmt.Fprint(w, must(token.Claims.GetSubject()))
	})
	router.Get("/uuid", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, uuid.New()) })
	router.Get("/panic", func(http.ResponseWriter, *http.Request) { panicBelow(30, "no milk left") })
	return router
}
