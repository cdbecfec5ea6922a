package cli

import (
	"cmp"
	"errors"
	"io"
	"os/exec"
	"time"

	"github.com/leasehold/leasehold/client"
)

// execute runs the command until it ends, and restarts it if it was stopped to get a new lease.
func (r *runner) execute() (code int, gone bool) {
	r.dropToken() // the Keeper renews it from now on
	for next := r.secret; next != nil; {
		r.secret = next
		environment, err := environmentOf(next, r.flags)
		if err != nil {
			return r.rep.report(nil, err), true
		}
		cmd := exec.Command(r.program, r.flags.command[1:]...)
		cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = environment, r.in.stdin, unwrapped(r.out.stdout).(io.Writer), r.out.stderr
		if err := cmd.Start(); err != nil {
			r.rep.report(nil, localf(err, "starting the command", ""))
			return exitNotRunnable, true
		}
		next, code = r.attend(cmd)
	}
	return code, true
}

// attend forwards signals to the command until it ends, and stops it when its lease is lost. It returns the lease
// with which to restart the command, or else the exit code.
func (r *runner) attend(cmd *exec.Cmd) (next *client.Secret, code int) {
	var (
		leaving bool // it was asked to end for good
		kill    <-chan time.Time
		ended   = make(chan error, 1)
		lost    = r.keeper.Done()
		changes = r.keeper.Changes()
	)
	go func() { ended <- cmd.Wait() }()
	stop := func() bool {
		kill = time.After(r.flags.killAfter.duration())
		return cmd.Process.Signal(terminate) == nil // false if it has ended by itself
	}
	for {
		select {
		case err := <-ended:
			if next != nil {
				return next, exitDone
			}
			return nil, cmp.Or(code, childCode(err))
		case s := <-r.signals:
			if ends(s) {
				leaving, next = leaving || s == terminate, nil
			}
			if !fromKeyboard(s, terminal(r.in.stdin)) {
				_ = cmd.Process.Signal(s) // it may have ended just now
			}
		case secret, more := <-changes:
			if !more {
				changes = nil
			} else if next != nil || !leaving && stop() {
				next = secret
			}
		case <-lost:
			lost = nil
			r.lost(r.keeper.Err())
			if r.flags.onLost == lostKill {
				code, next = exitServer, nil
				stop()
			}
		case <-kill:
			_ = cmd.Process.Kill() // it may have ended just now
		}
	}
}

// childCode returns the exit code for the end of the command.
func childCode(err error) int {
	if err == nil {
		return exitDone
	}
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return exitLocal // its output could not be copied
	}
	if number := endedBy(exit.ProcessState); number != 0 {
		return exitSignalled + number
	}
	return exit.ExitCode()
}
