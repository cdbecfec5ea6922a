package measure

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Processes are the IDs of processes on this machine.
type Processes []int

// CPUTime returns the CPU time that the processes have used so far, in total.
func (p Processes) CPUTime() (sum time.Duration, err error) {
	for _, pid := range p {
		var used unix.Timespec

		// This is the ID of the process's CPU clock in Linux, as clock_getcpuclockid(3) computes it.
		clock := int32(^pid<<3 | 2)
		if err := unix.ClockGettime(clock, &used); err != nil {
			return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
		}
		sum += time.Duration(used.Nano())
	}
	return sum, nil
}

// Memory returns a figure of each process's status in /proc, such as VmRSS, in MiB.
func (p Processes) Memory(figure string) ([]int, error) {
	var sizes []int
	for _, pid := range p {
		kib, err := readStatus(fmt.Sprintf("/proc/%d/status", pid), figure)
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, kib>>10)
	}
	return sizes, nil
}

// WakeUps returns the voluntary context switches of the processes so far, in total.
func (p Processes) WakeUps() (sum int, err error) {
	for _, pid := range p {
		// The kernel counts them by thread. Glob fails only for an invalid pattern.
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		for _, file := range threads {
			switches, err := readStatus(file, "voluntary_ctxt_switches")
			if err != nil {
				return 0, err
			}
			sum += switches
		}
	}
	return sum, nil
}

// readStatus returns one figure of a status file in /proc.
func readStatus(file, figure string) (n int, err error) {
	status, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}

	_, rest, _ := strings.Cut(string(status), "\n"+figure+":")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return 0, fmt.Errorf("read %s of %s: %w", figure, file, err)
	}
	return n, nil
}
