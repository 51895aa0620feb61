package main

import (
	"testing"

	"numax.dev/sdk/numaxtest"
)

func TestARunIsCounted(t *testing.T) {
	numaxtest.New(t, main).Run()
	if n, err := runs.Get(); n != 1 || err != nil {
		t.Fatal(n, err)
	}
}
