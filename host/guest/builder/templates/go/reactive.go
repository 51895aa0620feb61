// Beats every five seconds, and hears the beats of other nodes.
package main

import (
	"fmt"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/onchange"
	"numax.dev/sdk/ontick"
)

const beats = numax.Counter("my-app:beats")

func main() {
	ontick.Every(5*time.Second, beat)
	onchange.Watch(beats, heard)
}

func beat() error {
	if err := beats.Increment(1); err != nil {
		return err
	}
	n, err := beats.Get()
	fmt.Println("beat", n)
	return err
}

func heard([]numax.Change) error {
	n, err := beats.Get()
	fmt.Println("another node's beat:", n, "in all")
	return err
}
