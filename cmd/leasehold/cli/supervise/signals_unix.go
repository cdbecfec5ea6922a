//go:build unix

package supervise

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// forwardedSignals are the signals that are forwarded to a command.
var forwardedSignals = []os.Signal{
	syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH,
}

// Terminate is the signal that asks a process to end.
const Terminate = syscall.SIGTERM

// reloadSignals are the signals by which programs are told to read their files again, by name.
var reloadSignals = map[string]os.Signal{"HUP": syscall.SIGHUP, "USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2}

// ParseSignal returns the signal with a name such as HUP or SIGHUP, if it is one that makes programs reload.
func ParseSignal(name string) (os.Signal, error) {
	if s := reloadSignals[strings.TrimPrefix(strings.ToUpper(name), "SIG")]; s != nil {
		return s, nil
	}
	return nil, fmt.Errorf("%q is none of HUP, USR1 and USR2", name)
}

// Ignorable reports whether a process ignores a forwarded signal by default.
func Ignorable(s os.Signal) bool { return s == syscall.SIGWINCH }

// AsksToEnd reports whether a forwarded signal asks its receiver to end. SIGHUP does not count as one.
func AsksToEnd(s os.Signal) bool {
	return s == syscall.SIGINT || s == syscall.SIGQUIT || s == syscall.SIGTERM
}

// FromKeyboard reports whether a signal is taken to have come from the terminal: the input is one, and terminals send this signal. The
// command has then got it as well, so that it must not be forwarded.
func FromKeyboard(s os.Signal, atTerminal bool) bool {
	return atTerminal && (s == syscall.SIGINT || s == syscall.SIGQUIT || s == syscall.SIGWINCH)
}

// SignalCode returns the exit code of a process that was ended by a signal.
func SignalCode(s os.Signal) int {
	if number, ok := s.(syscall.Signal); ok {
		return exitSignalled + int(number)
	}
	return exitFailed
}

// endedBy returns the number of the signal that has ended a process, 0 for none.
func endedBy(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return int(status.Signal())
	}
	return 0
}
