//go:build !unix

package supervise

import (
	"errors"
	"os"
)

// forwardedSignals are the signals that are forwarded to a command.
var forwardedSignals = []os.Signal{os.Interrupt}

// Terminate ends a process; this system has no signal that only requests it.
var Terminate = os.Kill

// ParseSignal returns an error, since no signal makes a program reload on this system.
func ParseSignal(string) (os.Signal, error) { return nil, errors.New("this system has no signals") }

// Ignorable reports whether a process ignores a forwarded signal by default. On this system it ignores none.
func Ignorable(os.Signal) bool { return false }

// AsksToEnd reports whether a forwarded signal asks its receiver to end. On this system the only one does.
func AsksToEnd(os.Signal) bool { return true }

// FromKeyboard reports whether a signal is taken to have been typed, which it is if the input is a terminal. The terminal then sends it to
// the command as well.
func FromKeyboard(_ os.Signal, atTerminal bool) bool { return atTerminal }

// SignalCode returns the exit code of a process that was ended by a signal. It is always 130, which shells use for an interrupt.
func SignalCode(os.Signal) int { return exitSignalled + 2 }

// endedBy returns the number of the signal that has ended a process; there are none on this system.
func endedBy(*os.ProcessState) int { return 0 }
