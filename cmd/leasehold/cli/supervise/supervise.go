// Package supervise starts child processes, forwards signals to them and ends them. It knows nothing of command lines or of the
// server.
//
// A Child shares the process group and the terminal of this process. A Group has its own process group, so that all its processes
// can be ended together, and borrows the terminal when it needs it. A Watchdog kills a Group at a deadline, even if this process is
// stopped or killed. Groups and watchdogs start this program again, so it must pass its arguments to RunHelper first.
package supervise

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// Exit codes for a command that did not exit by itself, as in shells.
const (
	exitFailed      = 1
	ExitNotRunnable = 126
	exitNotFound    = 127
	exitSignalled   = 128 // plus the signal's number
)

const (
	// KillMargin is how long before a deadline SIGKILL is sent, so that the processes are gone by then.
	KillMargin = 200 * time.Millisecond
	// PollInterval is how often to check whether processes of a Group are left, since only the first one reports its end.
	PollInterval = 20 * time.Millisecond
	// SameSignal is the time after a command's end in which a signal may be the one that ended the command.
	SameSignal = time.Second
)

// Command describes a process to start.
type Command struct {
	Path           string   // of the executable, from LookPath
	Args           []string // begin with the command's name
	Env            []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// LookPath finds an executable. If that fails, code is the exit code that a shell would give.
func LookPath(name string) (path string, code int, err error) {
	path, err = exec.LookPath(name)
	switch {
	case err == nil:
		return path, 0, nil
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return "", exitNotFound, err
	}
	return "", ExitNotRunnable, err
}

// Notify relays to c the signals that are forwarded to a command.
func Notify(c chan<- os.Signal) {
	for _, s := range forwardedSignals {
		if s != syscall.SIGHUP || !signal.Ignored(s) { // under nohup it stays ignored, and the command inherits that
			signal.Notify(c, s)
		}
	}
}

// Child is a command in the process group of this process.
type Child struct {
	process *os.Process
	ended   chan error
}

// StartChild starts a command, with its path as its name.
func StartChild(c Command) (*Child, error) {
	cmd := exec.Command(c.Path, c.Args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Env, c.Stdin, c.Stdout, c.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	child := &Child{process: cmd.Process, ended: make(chan error, 1)}
	go func() { child.ended <- cmd.Wait() }()
	return child, nil
}

// Ended delivers the result of the command, for ExitCode.
func (c *Child) Ended() <-chan error { return c.ended }

// Signal sends a signal to the command. It returns false if the command has already ended.
func (c *Child) Signal(s os.Signal) bool { return c.process.Signal(s) == nil }

// ExitCode returns the exit code for the result of a command.
func ExitCode(err error) int {
	if err == nil {
		return 0
	}
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return exitFailed // its output could not be copied
	}
	if number := endedBy(exit.ProcessState); number != 0 {
		return exitSignalled + number
	}
	return exit.ExitCode()
}
