// What one node and the table of calls do not show.
package numaxtest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/onchange"
	"numax.dev/sdk/onmessage"
	"numax.dev/sdk/ontick"
)

const relay = numax.Set("relay")

var heard string

func module() {
	onchange.Watch(relay, func(changes []numax.Change) error {
		heard += fmt.Sprintln(changes[0].Entries, changes[0].Remote)
		return numax.Publish("relay", "")
	})
	onmessage.Subscribe("relay", func(numax.Message) error { return numax.Counter("relayed").Increment(1) })
	ontick.Every(time.Second, func() error { return relay.Add("tick") })
}

func pair(t *testing.T) (a, b *Node) {
	a, b, heard = New(t, module), New(t, module), ""
	a.Sync(b)
	return a, b
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestWhatHandlersWriteAndPublishGoesOn(t *testing.T) {
	a, b := pair(t)
	a.Turn(func() error { return errors.Join(relay.Add("look at"), numax.Local.Set("mine", "")) })
	got := fmt.Sprint(heard, must(numax.Counter("relayed").Get()), must(numax.Local.Contains("mine")))
	if got != "[look at] false\n[look at] true\n4 true" {
		t.Error(got)
	}
	b.Turn(func() error { return nil })
	if must(numax.Local.Contains("mine")) {
		t.Error("a local value was replicated")
	}
	if err := numax.Publish("relay", make([]byte, 65537)); !errors.Is(err, numax.ErrInvalid) {
		t.Error(err)
	}
}

func TestAnInstanceDoesNotHearOfWhatItWrote(t *testing.T) {
	a, _ := pair(t)
	if a.Tick(); heard != "[tick] true\n" {
		t.Error(heard)
	}
}

func TestWhatWasWrittenApartMerges(t *testing.T) {
	a, b := pair(t)
	l, m, r, text := numax.List("l"), numax.Map("m"), numax.Register("r"), numax.Doc("d").Text()
	var gone string
	a.Turn(func() error {
		gone = must(l.Insert(numax.Last, ""))
		return errors.Join(m.Set("f", "old"), text.Set("<>"))
	})
	a.Cut(b)
	a.Turn(func() error { return errors.Join(l.Remove(gone), m.Set("f", "new"), r.Set("chosen")) })
	b.Turn(func() error { return errors.Join(l.Move(gone, numax.First), m.Remove("f"), r.SetDefault("default")) })
	nodes := []*Node{a, b}
	for i, now := range []string{"<a>", "<x>", "<ab>", "<xy>"} {
		nodes[i%2].Turn(func() error { return text.Set(now) })
	}
	a.Sync(b)
	for _, node := range nodes {
		node.Turn(func() error {
			got := fmt.Sprint(must(l.Size()), must(m.Get("f")), must(r.Get()), must(text.Get()))
			if got != "0 new chosen<abxy>" && got != "0 new chosen<xyab>" {
				return errors.New(got)
			}
			return nil
		})
	}
}

func TestBytesAreCopiedOnTheirWayInAndOut(t *testing.T) {
	New(t, module)
	r, bytes := numax.Register("r"), []byte("a")
	r.Set(bytes)
	clear(bytes)
	clear(must(r.Get()))
	if got := must(r.Get()).String(); got != "a" {
		t.Errorf("%q", got)
	}
}
