package main

import (
	"testing"

	"numax.dev/sdk/numaxtest"
)

func TestWhatIsAddedIsOnTheList(t *testing.T) {
	node := numaxtest.New(t, main)
	if got := node.HTTP("PUT", "/items/tea", "").Body.String(); got != `["tea"]` {
		t.Fatal(got)
	}
}
