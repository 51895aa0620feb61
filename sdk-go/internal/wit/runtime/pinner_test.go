package runtime

import (
	"runtime"
	"testing"
	"unsafe"
	"weak"
)

func TestMemoryLivesExactlyUntilItsCallEnds(t *testing.T) {
	pinner, frame := NewPinner(), Enter()
	argument := new([100]byte)
	pinner.Pin(unsafe.Pointer(argument))
	memory := []weak.Pointer[[100]byte]{weak.Make(argument), weak.Make((*[100]byte)(Allocate(pinner, 100, 8)))}
	for _, alive := range []bool{true, false} {
		if !alive {
			Leave(pinner, frame)
		}
		runtime.GC()
		for i, pointer := range memory {
			if (pointer.Value() != nil) != alive {
				t.Errorf("memory %d: alive should be %v", i, alive)
			}
		}
	}
}

func TestOpenCallsShareNoMemory(t *testing.T) {
	for range 3 { // later rounds get the pinners of earlier ones
		pinners, seen := []*Pinner{NewPinner(), NewPinner()}, map[unsafe.Pointer]bool{}
		for _, pinner := range pinners {
			seen[Allocate(pinner, 24, 8)], seen[Allocate(pinner, 24, 8)] = true, true
		}
		if len(seen) != 4 {
			t.Fatalf("four allocations have %d addresses", len(seen))
		}
		for _, pinner := range pinners {
			Leave(pinner, Enter())
		}
	}
}
