package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"numax.dev/sdk"
	"numax.dev/sdk/turn"
)

const moment = 50 * time.Millisecond

func failure(_ *http.Response, err error) error { return err }

func with(transport *http.Transport) *http.Client { return &http.Client{Transport: transport} }

func send(ctx context.Context, path string, body io.Reader) (*http.Response, error) {
	return http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "POST", up+path, body)))
}

func cancelledSoon() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	time.AfterFunc(moment, cancel)
	return ctx
}

// interrupted reads the start of a stalled body, and calls interrupt while it waits for the rest.
func interrupted(body io.Reader, interrupt func()) string {
	first := must(io.ReadAll(io.LimitReader(body, 5)))
	time.AfterFunc(moment, interrupt)
	_, err := io.ReadAll(body)
	return fmt.Sprintf("%s %v", first, err)
}

var clientCases = map[string]func() any{
	"lengths": func() any {
		return fmt.Sprint(must(http.Get(up+"/plain")).ContentLength, must(http.Get(up+"/empty")).ContentLength)
	},
	"framing": func() any {
		var all []string
		for _, method := range []string{"GET", "DELETE", "OPTIONS", "PUT"} {
			all = append(all, text(http.DefaultClient.Do(must(http.NewRequest(method, up+"/framing", nil)))))
		}
		return strings.Join(all, " ")
	},
	"wrong-length": func() any {
		request := must(http.NewRequest("POST", up+"/count", strings.NewReader("tea")))
		request.ContentLength = 9
		return failure(http.DefaultClient.Do(request))
	},
	"denied-hop": func() any {
		// The same server, under a name that the policy does not list.
		other := strings.Replace(up, "127.0.0.1", "localhost", 1)
		return errors.Is(failure(http.Get(up+"/redirect/302?to="+other)), numax.ErrDenied)
	},
	"own-transport": func() any {
		clone := http.DefaultTransport.(*http.Transport).Clone()
		return text(with(clone).Get(os.Getenv("UPSTREAM_TLS"))) + " " + text(with(&http.Transport{MaxIdleConns: 5}).Get(up))
	},
	"own-roots": func() any {
		settings := &tls.Config{RootCAs: x509.NewCertPool()}
		return failure(with(&http.Transport{TLSClientConfig: settings}).Get(os.Getenv("UPSTREAM_TLS")))
	},
	"proxy": func() any { return failure(with(&http.Transport{Proxy: http.ProxyURL(must(url.Parse(up)))}).Get(up)) },
	"jar": func() any {
		browser := &http.Client{Jar: must(cookiejar.New(nil))}
		text(browser.Get(up + "/cookies"))
		return text(browser.Get(up + "/header/cookie"))
	},
	"pipe": func() any {
		reader, writer := io.Pipe()
		go func() {
			defer writer.Close()
			io.WriteString(writer, "tea")
		}()
		return text(http.Post(up+"/echo", "text/plain", reader))
	},
	"concurrent": func() any {
		var group errgroup.Group
		group.Go(func() error {
			time.Sleep(moment)
			return failure(http.Get(up + "/release"))
		})
		return must(text(http.Get(up+"/held")), group.Wait())
	},
	"beside-spinner": func() any {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() {
			for ctx.Err() == nil {
				runtime.Gosched()
			}
		}()
		return text(http.Get(up))
	},
	// A goroutine that waits for a response must not commit what another one writes meanwhile.
	"keeps-turn": func() any {
		body := must(http.Get(up + "/stall")).Body
		defer body.Close()
		must(io.CopyN(io.Discard, body, 5))
		go io.ReadAll(body)
		time.Sleep(moment)
		orders := numax.Map("cases:orders")
		must(0, orders.Set("tea", "1"))
		runtime.GC()
		runtime.Gosched()
		turn.Rollback()
		return len(must(orders.All()))
	},
	"timeout": func() any { return os.IsTimeout(failure((&http.Client{Timeout: moment}).Get(up + "/slow"))) },
	"header-timeout": func() any {
		return os.IsTimeout(failure(with(&http.Transport{ResponseHeaderTimeout: moment}).Get(up + "/slow")))
	},
	"cancel": func() any { return errors.Is(failure(send(cancelledSoon(), "/slow", nil)), context.Canceled) },
	"cancel-upload": func() any {
		silent, _ := io.Pipe()
		return errors.Is(failure(send(cancelledSoon(), "/count", silent)), context.Canceled)
	},
	"cancel-body": func() any {
		ctx, cancel := context.WithCancel(context.Background())
		return interrupted(must(send(ctx, "/stall", nil)).Body, cancel)
	},
	"close-body": func() any {
		body := must(http.Get(up + "/stall")).Body
		return interrupted(body, func() { body.Close() })
	},
}
