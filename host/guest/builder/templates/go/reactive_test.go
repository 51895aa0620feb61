package main

import (
	"testing"

	"numax.dev/sdk/numaxtest"
)

func TestTwoNodesBeatTogether(t *testing.T) {
	a, b := numaxtest.New(t, main), numaxtest.New(t, main)
	a.Sync(b)
	a.Tick()
	b.Tick()
	if n, err := beats.Get(); n != 2 || err != nil {
		t.Fatal(n, err)
	}
}
