package headers

import (
	"net/http"
	"reflect"
	"testing"
)

func TestLinesBecomeCanonicalHeaders(t *testing.T) {
	header := Parse("x-tea:green\nreferer:http://a:1/\nx-tea:black\nx-empty:\nx-bytes:\xff\n")
	header.Add("Referer", "added") // must not overwrite the value that follows it
	want := http.Header{"X-Tea": {"green", "black"}, "Referer": {"http://a:1/", "added"}, "X-Empty": {""}, "X-Bytes": {"\xff"}}
	if !reflect.DeepEqual(header, want) {
		t.Fatal(header)
	}
	if empty := Parse(""); empty == nil || len(empty) != 0 {
		t.Fatal(empty)
	}
}

func TestEachValueGetsALine(t *testing.T) {
	lines, ok := Format(http.Header{"Set-Cookie": {"a=1", "b=2:3"}, "Date": nil})
	if !ok || string(lines) != "Set-Cookie:a=1\nSet-Cookie:b=2:3\n" {
		t.Fatalf("%q %v", lines, ok)
	}
}

func TestNoHeaderCanBecomeAnother(t *testing.T) {
	for _, header := range []http.Header{{"A": {"1\nB:2"}}, {"A\nB": {"1"}}, {"A:B": {"1"}}} {
		if lines, ok := Format(header); ok {
			t.Errorf("%q", lines)
		}
	}
}
