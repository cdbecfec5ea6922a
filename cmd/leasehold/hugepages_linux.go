package main

import (
	"os"
	"runtime"
	"strings"
	"syscall"
	"unsafe"
)

// minHugeHeap is the size below which huge pages save less than the collection in useHugePages costs.
const minHugeHeap = 16 << 20

// useHugePages asks the kernel to back the next size bytes of the heap with huge pages, until stop is called. Loading a snapshot
// otherwise spends a third of its time on page faults. Go has no setting for that, so a block is allocated, marked and freed, and the
// runtime fills it next. Without stop, the kernel would fill up pages again that the runtime has partly returned.
func useHugePages(size uint64) (stop func()) {
	if size < minHugeHeap || strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return func() {}
	}
	start := untouchedBlock(int(size))
	advise := func(advice uintptr) {
		syscall.Syscall(syscall.SYS_MADVISE, start, uintptr(size), advice) // if the kernel refuses, the start is only slower
	}
	advise(syscall.MADV_HUGEPAGE)
	runtime.GC()
	return func() { advise(syscall.MADV_NOHUGEPAGE) }
}

// untouchedBlock returns the address of size bytes of garbage. Unlike make, a Builder does not clear them, which would make them resident.
func untouchedBlock(size int) uintptr {
	var block strings.Builder
	block.Grow(size)
	block.WriteByte(0) // an empty string has no address
	return uintptr(unsafe.Pointer(unsafe.StringData(block.String())))
}
