// An app that uses net/http as ordinary Go programs do.
package main

import (
	"bytes"
	"context"
	secure "crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
	_ "time/tzdata"

	"numax.dev/sdk"
	"numax.dev/sdk/fetch"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/sql"
	"numax.dev/sdk/turn"
)

var up = os.Getenv("UPSTREAM")

var client = fetch.Client(15 * time.Second)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func text(answer *http.Response, err error) string {
	defer must(answer, err).Body.Close()
	return string(must(io.ReadAll(answer.Body)))
}

var values = map[string]func() any{
	"random":  func() any { return rand.Int() },
	"secrets": func() any { return secure.Text() },
	"time":    func() any { return time.Now().UnixNano() },
	"zone": func() any {
		return time.Date(2030, 7, 1, 12, 0, 0, 0, time.UTC).In(must(time.LoadLocation("Asia/Tokyo"))).Hour()
	},
	"cookies":  func() any { return len(must(client.Get(up + "/cookies")).Cookies()) },
	"moved":    func() any { return must(client.Get(up + "/moved")).StatusCode },
	"follow":   func() any { return text((&http.Client{Transport: client.Transport}).Get(up + "/moved")) },
	"gzip":     func() any { return text(client.Get(up + "/gzip")) },
	"agent":    func() any { return text(client.Get(up + "/agent")) },
	"length":   func() any { return must(client.Head(up + "/big")).ContentLength },
	"send-big": func() any { return text(client.Post(up+"/count", "a/b", bytes.NewReader(make([]byte, 3_000_000)))) },
	"send-connection": func() any {
		request := must(http.NewRequest("GET", up+"/plain", nil))
		request.Header.Set("Connection", "close")
		return text(client.Do(request))
	},
	"deadline": func() any {
		short, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		answer, err := client.Do(must(http.NewRequestWithContext(short, "GET", up+"/slow", nil)))
		if err != nil {
			return "aborted"
		}
		return text(answer, nil)
	},
	"ids": func() any {
		ids := make([]string, 500)
		for i := range ids {
			ids[i] = numax.ID()
		}
		return slices.IsSorted(ids)
	},
	"in-turns": func() any {
		held := numax.Map("cases:" + numax.ID())
		for n := range numax.InTurns(slices.All(make([]int, 150))) {
			must(0, errors.Join(turn.LockHere(fmt.Sprint(n)), held.Set(fmt.Sprint(n), "")))
		}
		count := 0
		for range held.Entries(numax.Range{Limit: 0}) {
			count++
		}
		return count
	},
	"emoji": func() any {
		part := numax.Doc("cases:" + secure.Text()).Text()
		must(0, errors.Join(part.Set("🍵🍶ж"), part.Remove(0, 2), part.Insert(2, "-")))
		must(0, part.Set(strings.ReplaceAll(must(part.Get()), "🍶", "🍷")))
		return must(part.Get())
	},
}

func main() {
	mux := http.NewServeMux()
	on := func(pattern string, f func(http.ResponseWriter, *http.Request) any) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			defer func() {
				if why := recover(); why != nil {
					http.Error(w, fmt.Sprint(why), 500)
				}
			}()
			fmt.Fprint(w, f(w, r))
		})
	}
	on("/value/{name}", func(_ http.ResponseWriter, r *http.Request) any { return values[r.PathValue("name")]() })
	on("/name/{name}", func(_ http.ResponseWriter, r *http.Request) any { return r.PathValue("name") })
	on("/length", func(_ http.ResponseWriter, r *http.Request) any { return r.ContentLength })
	on("/form", func(_ http.ResponseWriter, r *http.Request) any { return r.FormValue("tea") })
	on("/echo", func(_ http.ResponseWriter, r *http.Request) any { return string(must(io.ReadAll(r.Body))) })
	on("/book", func(_ http.ResponseWriter, r *http.Request) any {
		guest := string(must(io.ReadAll(r.Body)))
		if !must(turn.Once(guest)) {
			return -1
		}
		must(0, turn.Lock("seats"))
		log.Println("booking for", guest)
		taken := must(sql.Query[int]("SELECT count(*) FROM seats"))[0]
		return must(taken, numax.Map(fmt.Sprint("cases:seat:", taken)).Set("guest", guest))
	})
	on("/cookies", func(w http.ResponseWriter, _ *http.Request) any {
		w.Header()["Set-Cookie"] = []string{"tea=1", "cup=2"}
		return "ok"
	})
	on("/keep-alive", func(w http.ResponseWriter, _ *http.Request) any {
		w.Header().Set("Connection", "keep-alive")
		return "ok"
	})
	on("/upload", func(_ http.ResponseWriter, r *http.Request) any {
		_, file, err := r.FormFile("f")
		return fmt.Sprintf("file:%s:%d", must(file, err).Filename, file.Size)
	})
	on("/drip", func(w http.ResponseWriter, _ *http.Request) any {
		fmt.Fprint(w, "one")
		w.(http.Flusher).Flush()
		text(http.Get(up + "/held"))
		return "two"
	})
	mux.HandleFunc("/range", func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "a.txt", time.Time{}, strings.NewReader("0123456789"))
	})
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(up)))
	mux.Handle("/forward/", http.StripPrefix("/forward", proxy))
	on("/client/{name}", func(_ http.ResponseWriter, r *http.Request) any { return clientCases[r.PathValue("name")]() })
	on("/get", func(_ http.ResponseWriter, r *http.Request) any { return text(http.Get(r.FormValue("url"))) })
	on("/address/{name}", func(_ http.ResponseWriter, r *http.Request) any {
		return r.RemoteAddr + " " + r.PathValue("name") + " " + r.FormValue("q")
	})
	mux.Handle("/too-big", onhttp.Func(func(*http.Request) (any, error) {
		return nil, numax.Map("cases:big").Set("value", make([]byte, 2<<20))
	}))
	on("/host", func(_ http.ResponseWriter, r *http.Request) any { return r.Host })
	on("/header/{name}", func(_ http.ResponseWriter, r *http.Request) any {
		return strings.Join(r.Header.Values(r.PathValue("name")), " | ")
	})
	addInstanceRoutes(mux)
	addLeftoverRoutes(mux)
	addResponseRoutes(mux)
	mux.Handle("/library/", http.StripPrefix("/library", libraries()))
	onhttp.Handle(mux)
}
