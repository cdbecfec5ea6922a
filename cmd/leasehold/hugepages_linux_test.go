package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

// mapping is a range of the process's memory.
type mapping struct{ from, to, resident, huge uintptr }

// mappings returns the ranges that have a flag: "hg" if the process has asked for huge pages, "nh" if for none.
func mappings(t *testing.T, flag string) (found []mapping) {
	t.Helper()
	text, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	var m mapping
	for line := range strings.Lines(string(text)) {
		switch fields := strings.Fields(line); {
		case !strings.HasSuffix(fields[0], ":"):
			_, err = fmt.Sscanf(fields[0], "%x-%x", &m.from, &m.to)
		case fields[0] == "Rss:":
			_, err = fmt.Sscan(fields[1], &m.resident)
			m.resident <<= 10
		case fields[0] == "AnonHugePages:":
			_, err = fmt.Sscan(fields[1], &m.huge)
			m.huge <<= 10
		case fields[0] == "VmFlags:" && slices.Contains(fields, flag):
			found = append(found, m)
		}
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
	}
	return found
}

func TestTheHeapGrowsIntoHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages")
	}
	const size, step = 128 << 20, 1 << 20
	runtime.KeepAlive(bytes.Repeat([]byte{1}, 8*step)) // the runtime would clear a block that begins in used memory
	debug.FreeOSMemory()
	before := mappings(t, "hg") // the runtime has some for its own tables
	added := func() []mapping {
		return slices.DeleteFunc(mappings(t, "hg"), func(m mapping) bool {
			return m.to-m.from < size/2 || slices.Contains(before, m)
		})
	}

	t.Setenv("GODEBUG", "disablethp=1")
	useHugePages(size)
	if got := added(); len(got) > 0 {
		t.Fatalf("got %+v against the operator's setting", got)
	}

	t.Setenv("GODEBUG", "")
	stop := useHugePages(size)
	got := added()
	if len(got) != 1 || got[0].resident > size/2 {
		t.Fatalf("got %+v, want one range that is not resident", got)
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	var blocks [][]byte
	inside := 0
	for free := stats.HeapIdle; free >= step && inside < size/2; free -= step {
		block := make([]byte, step)
		blocks = append(blocks, block)
		if at := uintptr(unsafe.Pointer(&block[0])); got[0].from <= at && at < got[0].to {
			block[0] = 1
			inside += step
		}
	}
	if inside < size/2 {
		t.Errorf("only %d bytes of %d new blocks are in %+v", inside, len(blocks), got[0])
	}

	stop()
	if got := added(); len(got) > 0 {
		t.Errorf("got %+v after the start", got)
	}
	for _, m := range mappings(t, "nh") {
		if m.from < got[0].to && got[0].from < m.to && m.huge > size/4 { // the kernel cannot split a page that is busy
			t.Errorf("the huge pages of %+v were not split", m)
		}
	}
	runtime.KeepAlive(blocks)
}
