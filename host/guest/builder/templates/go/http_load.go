//go:build ignore

// Load for `numax chaos -- go run load.go`, which runs this program again and again.
package main

import (
	"cmp"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

var (
	url    = cmp.Or(os.Getenv("NUMAX_URL"), "http://127.0.0.1:8080")
	client = http.Client{Timeout: 5 * time.Second}
)

func main() {
	for _, item := range []string{"tea", "milk", "bread"} {
		send("DELETE", item)
		send("PUT", item)
		send("PUT", strings.ToUpper(item))
	}
}

// send ends the program unless the request succeeds.
func send(method, item string) {
	request, err := http.NewRequest(method, url+"/items/"+item, nil)
	if err != nil {
		log.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		log.Fatal(err)
	}
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s %s: %s %s", method, item, response.Status, body)
	}
}
