package runtime

import (
	"runtime"
	"unsafe"
)

// Allocate is memory on the Go heap for a call to the host, which reads it or writes into it: a list of arguments, the
// place of a result. It stays where it is until pinner lets it go. The generated code keeps the address as a number,
// so the pin is also what keeps it alive.
func Allocate(pinner *runtime.Pinner, size, _ uintptr) unsafe.Pointer {
	if size == 0 {
		return nil
	}
	p := unsafe.Pointer(unsafe.SliceData(make([]uint64, (size+7)/8))) // no type of WIT is aligned to more
	pinner.Pin(p)
	return p
}
