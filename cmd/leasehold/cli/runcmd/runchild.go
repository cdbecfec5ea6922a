package runcmd

import (
	"cmp"
	"os"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// execute runs the command until it ends, and restarts it if it was stopped to get a new lease.
func (r *runner) execute() (code int, gone bool) {
	r.dropToken() // the Keeper renews it from now on
	for next := r.secret; next != nil; {
		r.secret = next
		environment, err := environmentOf(next, r.flags)
		if err != nil {
			return r.rep.Report(nil, err), true
		}
		child, err := supervise.StartChild(r.command(environment))
		if err != nil {
			r.rep.Report(nil, kit.Local(err, "starting the command", ""))
			return supervise.ExitNotRunnable, true
		}
		next, code = r.attend(child)
	}
	return code, true
}

// attend forwards signals to the command until it ends, and stops it when its lease is lost. It returns the lease
// with which to restart the command, or else the exit code.
func (r *runner) attend(child *supervise.Child) (next *client.Secret, code int) {
	var (
		leaving bool // it was asked to end for good
		kill    <-chan time.Time
		lost    = r.keeper.Done()
		changes = r.keeper.Changes()
	)
	stop := func() bool {
		kill = time.After(r.flags.killAfter.Duration())
		return child.Signal(supervise.Terminate) // false if it has ended by itself
	}
	for {
		select {
		case err := <-child.Ended():
			if next != nil {
				return next, kit.ExitOK
			}
			return nil, cmp.Or(code, supervise.ExitCode(err))
		case s := <-r.signals:
			if supervise.AsksToEnd(s) {
				leaving, next = leaving || s == supervise.Terminate, nil
			}
			if !supervise.FromKeyboard(s, kit.IsTerminal(r.in.Stdin)) {
				child.Signal(s)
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
				code, next = kit.ExitServer, nil
				stop()
			}
		case <-kill:
			child.Signal(os.Kill)
		}
	}
}
