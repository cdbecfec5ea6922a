package bench

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// tick is the unit of processor time in /proc.
const tick = 10 * time.Millisecond

// processorTime returns the processor time that the nodes have used so far; 0 if no process IDs were given.
func (t *target) processorTime() (sum time.Duration) {
	for _, pid := range t.pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:]) // from the third field on
		if len(fields) < 13 {
			continue
		}
		for _, f := range fields[11:13] { // user and system time
			n, _ := strconv.ParseInt(string(f), 10, 64)
			sum += time.Duration(n) * tick
		}
	}
	return sum
}

// memory returns a figure of each node's status in /proc, such as VmRSS, in MiB; 0 for a process that does not exist.
func (t *target) memory(figure string) []int {
	sizes := make([]int, len(t.pids))
	for i, pid := range t.pids {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, after, _ := bytes.Cut(text, []byte(figure+":"))
		if fields := bytes.Fields(after); len(fields) > 0 {
			kib, _ := strconv.Atoi(string(fields[0]))
			sizes[i] = kib >> 10
		}
	}
	return sizes
}

// perOperation describes processor time for one operation.
func perOperation(cpu time.Duration, operations int) string {
	if cpu == 0 || operations == 0 {
		return ""
	}
	return fmt.Sprintf("   %.1f µs of the nodes' processor time each", float64(cpu.Microseconds())/float64(operations))
}
