//go:build go1.26 && !go1.27 && !goexperiment.staticlockranking

package startup

import (
	"os"
	"runtime/debug"
	"strings"
	"unsafe"
)

// These variables are used before any package is initialised, so they must have no initialisers.
var (
	standard    string // set by numax build: the standard packages, with a comma before and after each
	resumed     bool
	postponed   []*initTask
	syscallTask *initTask
)

// initPackage replaces doInit1: numax build redirects the runtime's calls. No standard package depends on a postponed one.
//
//go:noinline
func initPackage(task *initTask) {
	if !resumed {
		path := funcpkgpath(findfunc(task.firstFunction))
		if !strings.Contains(standard, ","+path+",") {
			postponed = append(postponed, task)
			return
		}
		if path == "syscall" {
			syscallTask = task
			growStack(0)
		}
	}
	doInit1(task)
}

// growStack enlarges the stack that handlers run on. Otherwise each instance would copy it several times.
//
//go:noinline
func growStack(index int) byte {
	var room [24 << 10]byte
	return room[index]
}

// resume completes the start of an instance.
//
//go:wasmexport numax-resume
func resume(fromSnapshot bool) {
	resumed = true
	if fromSnapshot {
		reseed()
		readEnvironment()
		if nanotime() == 0 { // as the runtime's own start does, if the policy grants no clock
			throw("nanotime returning zero")
		}
	}
	for _, task := range postponed {
		initPackage(task)
	}
}

// reseed renews the generator behind math/rand, map seeds and select. crypto/rand asks the host each time.
func reseed() {
	globalRand.init = false
	randinit()
	thread := acquirem()
	mrandinit(thread)
	releasem(thread)
}

// readEnvironment reads the arguments, variables and preopened folders, which were empty in the snapshot.
func readEnvironment() {
	goenvs()
	os.Args = arguments()
	syscallTask.state = 0
	initPackage(syscallTask)
	for _, variable := range environ() {
		switch name, value, _ := strings.Cut(variable, "="); name {
		case "GOGC":
			debug.SetGCPercent(int(readGOGC()))
		case "GOMEMLIMIT":
			debug.SetMemoryLimit(readGOMEMLIMIT())
		case "GOTRACEBACK":
			debug.SetTraceback(value)
		case "GODEBUG":
			os.Setenv(name, value) // notifies the packages that have settings there
		}
	}
}

// The declarations below mirror the runtime's.

type initTask struct {
	state, count  uint32
	firstFunction uintptr
}

type funcInfo struct{ function, module unsafe.Pointer }

// If this layout is wrong, randinit finds init still set and ends the instance.
//
//go:linkname globalRand runtime.globalRand
var globalRand struct {
	lock  uintptr
	seed  [32]byte
	state [38]uint64
	init  bool
}

//go:linkname doInit1 runtime.doInit1
func doInit1(*initTask)

//go:linkname findfunc runtime.findfunc
func findfunc(pc uintptr) funcInfo

//go:linkname funcpkgpath runtime.funcpkgpath
func funcpkgpath(funcInfo) string

//go:linkname randinit runtime.randinit
func randinit()

//go:linkname mrandinit runtime.mrandinit
func mrandinit(thread unsafe.Pointer)

//go:linkname acquirem runtime.acquirem
func acquirem() unsafe.Pointer

//go:linkname releasem runtime.releasem
func releasem(thread unsafe.Pointer)

//go:linkname goenvs runtime.goenvs
func goenvs()

//go:linkname environ runtime.environ
func environ() []string

//go:linkname arguments os.runtime_args
func arguments() []string

//go:linkname readGOGC runtime.readGOGC
func readGOGC() int32

//go:linkname readGOMEMLIMIT runtime.readGOMEMLIMIT
func readGOMEMLIMIT() int64

//go:linkname nanotime runtime.nanotime
func nanotime() int64

//go:linkname throw runtime.throw
func throw(string)
