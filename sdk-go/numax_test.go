package numax_test

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/live"
	"numax.dev/sdk/numaxtest"
)

func nothing() {}

func TestWhatWouldEndTheInstanceIsRefused(t *testing.T) {
	numaxtest.New(t, nothing)
	for _, err := range []error{
		numax.Counter("\xff").Increment(1),
		numax.Set("a").Add("a\xffb"),
		func() error { _, err := numax.Map("a").GetMany("\xff"); return err }(),
		func() error { _, err := numax.List("a").Insert(numax.Behind("\xff"), ""); return err }(),
		func() error { _, err := numax.Set("a").Clear(numax.Range{After: "\xff"}); return err }(),
	} {
		if !errors.Is(err, numax.ErrInvalid) {
			t.Error(err)
		}
	}
	for _, wrong := range []any{5, nil, map[string]int{}, numax.JSON(nothing)} {
		if err := numax.Register("a").Set(wrong); err == nil || errors.Is(err, numax.ErrInvalid) {
			t.Error(wrong, err)
		}
	}
}

func TestWhatIsReadCanSayItsTextAndItsJSON(t *testing.T) {
	numaxtest.New(t, nothing)
	if err := numax.Register("a").Set(numax.JSON("text")); err != nil {
		t.Fatal(err)
	}
	value, _ := numax.Register("a").Get()
	var text string
	if err := value.JSON(&text); err != nil || text != "text" || value.String() != `"text"` {
		t.Error(err, text, value)
	}
	if none, err := numax.Register("b").Get(); none != nil || err != nil {
		t.Error(none, err)
	}
}

func TestManyValuesAreListedByWhatTheirKeysBeginWith(t *testing.T) {
	numaxtest.New(t, nothing)
	for _, key := range []string{"a:1", "a:2", "b:1"} {
		numax.Register(key).Set(key)
		numax.Map(key).Set("f", "x")
	}
	var found []string
	for entry, err := range numax.Registers("a:").Entries() {
		found = append(found, fmt.Sprint(entry.Name, entry.Value, err))
	}
	for key, err := range numax.Maps("").Keys(numax.Range{After: "a:2"}) {
		found = append(found, fmt.Sprint(key, err))
	}
	if want := []string{"a:1a:1 <nil>", "a:2a:2 <nil>", "b:1<nil>"}; !reflect.DeepEqual(found, want) {
		t.Error(found)
	}
}

func TestMoreThanATurnHolds(t *testing.T) {
	numaxtest.New(t, nothing)
	names := make([]string, 12_000)
	for i := range names {
		names[i] = fmt.Sprintf("f%05d", i)
	}
	m := numax.Map("m")
	for _, name := range numax.InTurns(slices.All(names)) {
		if err := m.Set(name, name); err != nil {
			t.Fatal(err)
		}
	}
	last := ""
	for entry := range m.Entries(numax.Range{Limit: 11_000, Backwards: true}) {
		last = entry.Name
	}
	all, _ := m.All()
	done, err := m.Clear()
	if len(all) != len(names) || last != "f01000" || done || err != nil {
		t.Error(len(all), last, done, err)
	}
	if err := m.Sweep(); err != nil {
		t.Error(err)
	}
	if size, _ := m.Size(); size != 0 {
		t.Error(size)
	}
}

func TestIDsSortByTime(t *testing.T) {
	ids := []string{numax.IDAt(time.Unix(1, 0)), numax.ID(), numax.IDAt(time.Now().Add(time.Second))}
	if !slices.IsSorted(ids) || numax.ID() == numax.ID() {
		t.Error(ids)
	}
}

func TestAKeyThatEndsInAStarIsNotFollowedAsAPrefix(t *testing.T) {
	numaxtest.New(t, nothing)
	for _, err := range []error{numax.Follow(numax.Map("inbox:*")), live.News(numax.Map("inbox:*"))} {
		if !errors.Is(err, numax.ErrInvalid) || !strings.Contains(err.Error(), "ends in *") {
			t.Errorf("got %v", err)
		}
	}
}

func TestATopicWithAWildcardIsNotListenedToAsAPattern(t *testing.T) {
	for _, topic := range []string{"inbox.*", "inbox.>", "*.ada"} {
		if err := live.Listen(topic, false); !errors.Is(err, numax.ErrInvalid) || !strings.Contains(err.Error(), "ListenPattern") {
			t.Errorf("%s: got %v", topic, err)
		}
	}
}

func TestAPnCounterAddsNegativeAmounts(t *testing.T) {
	numaxtest.New(t, nothing)
	const stock = numax.PnCounter("stock")
	err := errors.Join(stock.Add(math.MinInt64), stock.Add(math.MaxInt64), stock.Add(-7))
	if total, err1 := stock.Get(); total != -8 || errors.Join(err, err1) != nil {
		t.Fatal(total, err, err1)
	}
}
