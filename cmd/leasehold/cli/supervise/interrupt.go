//go:build linux || darwin || freebsd

package supervise

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// interruptIgnored says that this process was started with SIGINT ignored, as in the background of a script.
var interruptIgnored = signal.Ignored(os.Interrupt)

// WatchInterrupts starts to watch for SIGINT. passOn must be called when everything is released. It ends this process by SIGINT, so that
// the calling script stops too, after a Ctrl-C, or after a SIGINT from elsewhere that has ended the command or the wait. With keepSuccess,
// a Ctrl-C does not count if the exit code is 0: programs such as psql use it to cancel one step.
//
// In passOn, missed says that the terminal has sent a Ctrl-C only to the command's group. code is the exit code of this process, or
// negative after an error whose exit code is not decided yet.
func WatchInterrupts(keepSuccess bool) (passOn func(missed bool, code int)) {
	received := make(chan os.Signal, 1)
	signal.Notify(received, os.Interrupt)
	watch := watchOwnGroup()

	return func(missed bool, code int) {
		// The watch must be called in any case, since that ends its process.
		typed := watch() && !(keepSuccess && code == 0)
		killed := len(received) > 0 && code == SignalCode(os.Interrupt)

		// Only the command's group has got the Ctrl-C. It is passed on to the group of this process, which has lent it the terminal. This
		// process gets the signal too, and waits for it while it is still being caught.
		if missed && !typed {
			sent := make(chan os.Signal, 1)
			signal.Notify(sent, os.Interrupt)
			if syscall.Kill(0, syscall.SIGINT) == nil {
				<-sent
			}
			signal.Stop(sent)
		}

		signal.Stop(received)
		if missed || typed || killed {
			endByInterrupt()
		}
	}
}

// endByInterrupt ends this process by SIGINT, because bash continues a script whose command has exited after Ctrl-C, even with 130. It
// returns instead if SIGINT was ignored from the start. It also returns in a session leader, which no shell waits for, so that a service
// manager or a container gets the exit code.
func endByInterrupt() {
	if interruptIgnored || sessionOf(0) == os.Getpid() {
		return
	}

	// Another thread may get the signal, so this one waits for it to take effect.
	signal.Reset(os.Interrupt)
	if syscall.Kill(os.Getpid(), syscall.SIGINT) == nil {
		time.Sleep(time.Second)
	}
}
