package main

import (
	"os"
	"runtime"
	"strings"
	"syscall"
	"unsafe"
)

const (
	// minHugeHeap is the size below which huge pages save less than the collection in useHugePages costs.
	minHugeHeap = 16 << 20
	hugePage    = 2 << 20 // the smallest size that they have
	madviseCold = 20      // MADV_COLD
)

// useHugePages asks the kernel to back the next size bytes of the heap with huge pages, until stop is called. Loading a snapshot
// otherwise spends a third of its time on page faults. Go has no setting for that, so a block is allocated, marked and freed, and the
// runtime fills it next. stop splits the pages, since the kernel would keep all of one of which the runtime returns a part.
func useHugePages(size uint64) (stop func()) {
	if size < minHugeHeap || strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return func() {}
	}
	block := untouchedBlock(int(size))
	from, to := (block+hugePage-1)/hugePage*hugePage, (block+uintptr(size))/hugePage*hugePage
	advise(from, to-from, syscall.MADV_HUGEPAGE)
	runtime.GC()
	return func() {
		advise(from, to-from, syscall.MADV_NOHUGEPAGE)
		for at := from; at < to; at += hugePage {
			advise(at, uintptr(os.Getpagesize()), madviseCold) // advice for a part of a huge page splits it
		}
	}
}

// advise does not change the content of the memory. The kernel may refuse.
func advise(at, length, advice uintptr) { syscall.Syscall(syscall.SYS_MADVISE, at, length, advice) }

// untouchedBlock returns the address of size bytes of garbage. Unlike make, a Builder does not clear them, which would make them resident.
func untouchedBlock(size int) uintptr {
	var block strings.Builder
	block.Grow(size)
	block.WriteByte(0) // an empty string has no address
	return uintptr(unsafe.Pointer(unsafe.StringData(block.String())))
}
