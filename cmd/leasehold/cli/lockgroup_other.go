//go:build !linux && !darwin && !freebsd

package cli

import (
	"errors"
	"os"
	"time"
)

// On this system "lock" refuses to run a command, since it could not end all of its processes in time.
var errNoGroups = errors.New("running a command under a lock needs Linux, macOS or FreeBSD")

type watchdog struct{ stop func() }

func startWatchdog() (*watchdog, error)              { return nil, errNoGroups }
func (*watchdog) guard(processTree, time.Time) error { return errNoGroups }
func (*watchdog) extend(time.Time)                   {}
func runHelper([]string) (int, bool)                 { return 0, false }

type processTree struct{}

type processGroup struct {
	tree  processTree
	ended chan error
}

func startGroup(string, []string, []string, *input, *output) (*processGroup, error) {
	return nil, errNoGroups
}

func (*processGroup) proceed(bool)      {}
func (*processGroup) signal(os.Signal)  {}
func (*processGroup) forward(os.Signal) {}
func (*processGroup) alive() bool       { return false }
func (*processGroup) interrupted() bool { return false }
func (*processGroup) close()            {}

func noteInterrupts(bool) func(bool, error) { return func(bool, error) {} }
