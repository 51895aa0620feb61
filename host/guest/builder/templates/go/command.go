// Counts how often it has run, on all nodes together.
package main

import (
	"fmt"

	"numax.dev/sdk"
	"numax.dev/sdk/run"
)

const runs = numax.Counter("my-app:runs")

func main() { run.Handle(count) }

func count() error {
	if err := runs.Increment(1); err != nil {
		return err
	}
	n, err := runs.Get()
	fmt.Println("run", n, "on all nodes")
	return err
}
