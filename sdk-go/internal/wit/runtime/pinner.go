package runtime

import "unsafe"

// Pinner keeps memory alive while the generated code or the host holds its address as a number.
//
// Go moves only stacks, and whatever a Pinner points to is on the heap. So a pointer is all that pinning takes.
// A Pinner must not be on a stack itself: it is a package variable, or comes from NewPinner.
type Pinner struct {
	pinned []unsafe.Pointer
	area   [8]uint64 // the first small allocation, which is usually the place of the result
	taken  bool      // whether area is in use
	next   *Pinner   // in the list of spares
}

// spares are the pinners of finished calls. No goroutine switch lies inside a change of the list.
var spares *Pinner

// NewPinner returns an empty pinner for one call. Leave takes it back.
func NewPinner() *Pinner {
	pinner := spares
	if pinner == nil {
		return new(Pinner)
	}
	spares = pinner.next
	return pinner
}

// Pin keeps the memory alive until Unpin.
func (p *Pinner) Pin(memory unsafe.Pointer) { p.pinned = append(p.pinned, memory) }

// Unpin lets go of all memory. It does not allocate, so it can run after an export has returned.
func (p *Pinner) Unpin() {
	clear(p.pinned)
	p.pinned, p.taken = p.pinned[:0], false
}

func (p *Pinner) recycle() {
	p.Unpin()
	p.next, spares = spares, p
}

// Allocate returns pinned memory for a list of arguments or for a result. No type of WIT is aligned to more than 8 bytes.
func Allocate(pinner *Pinner, size, _ uintptr) unsafe.Pointer {
	if size == 0 {
		return nil
	}
	if size <= unsafe.Sizeof(pinner.area) && !pinner.taken {
		pinner.taken = true
		return unsafe.Pointer(&pinner.area)
	}
	memory := unsafe.Pointer(unsafe.SliceData(make([]uint64, (size+7)/8)))
	pinner.Pin(memory)
	return memory
}
