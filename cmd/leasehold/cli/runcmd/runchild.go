package runcmd

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

const (
	// leasePoll is how often to ask the Keeper whether it has a valid lease. That sends no request.
	leasePoll = 250 * time.Millisecond
	// replacementWait is the least time that -restart waits for a lease after the command was stopped. It outlasts a usual failover.
	replacementWait = 10 * time.Second
	// slotWait is that time for a role without a free slot. The old lease frees one, but the Keeper's retries may be about 30 s apart.
	slotWait = time.Minute
	// killTimeout is how long to wait for processes that SIGKILL does not end, such as those that wait for a disk.
	killTimeout = time.Minute
)

// outageAdvice follows the message with which -restart gives up.
const outageAdvice = `To outlast an outage, have a supervisor such as systemd start "run" again, ` +
	`or let it try for longer with wait=DURATION.`

// execute runs the command until it ends, and restarts it if it was stopped to get a new lease. gone is always true: unlike a lock, the
// lease is revoked even if processes are left.
func (r *runner) execute() (code int, gone bool) {
	// From now on the Keeper renews the token.
	r.dropToken()

	for next := r.secret; next != nil; next, code = r.awaitReplacement() {
		r.secret = next

		// The failures of the next outage are printed again, even if their reasons are the same.
		r.reported.Clear()

		command, err := r.prepare(next)
		if err != nil {
			return r.rep.Report(nil, err), true
		}
		child, err := supervise.StartChild(command)
		if err != nil {
			r.rep.Report(nil, kit.Local(err, "starting the command", ""))
			return supervise.ExitNotRunnable, true
		}

		e := &execution{runner: r, child: child}
		code = e.attend()

		// A command that was stopped may not have restored the terminal.
		if e.terminated {
			child.ResetTerminal()
		}
		child.Close()

		switch {
		case e.failed:
			return kit.ExitServer, true
		case !e.restart:
			return code, true
		}
	}
	return code, true
}

// awaitEnd takes the place of execute if there is no command. It returns the exit code when the lease has ended, or a signal arrives for
// which ends is true.
func (r *runner) awaitEnd(ends func(os.Signal) bool) int {
	for {
		select {
		case s := <-r.signals:
			if ends(s) {
				return kit.ExitOK
			}
		case <-r.keeper.Done():
			r.lost(r.keeper.Err())
			return kit.ExitServer
		}
	}
}

// awaitReplacement waits for the lease with which to restart the command. If none comes in time, or a signal ends the wait, it returns nil
// and the exit code.
func (r *runner) awaitReplacement() (next *client.Secret, code int) {
	limit := replacementWait
	if r.noSlot.Load() {
		limit = slotWait
	}

	ctx, cancel := context.WithTimeout(context.Background(), max(limit, r.flags.wait.Duration()))
	defer cancel()

	done := make(chan error, 1)
	go func() {
		var err error
		next, err = r.keeper.Secret(ctx)
		done <- err
	}()

	for {
		select {
		case err := <-done:
			if err != nil {
				fmt.Fprintf(r.out.Stderr, "The command was not restarted: %s\n", kit.ForPeople(err.Error()))
				fmt.Fprintln(r.out.Stderr, outageAdvice)
				return nil, kit.ExitServer
			}
			return next, kit.ExitOK
		case s := <-r.signals:
			if supervise.AsksToEnd(s) {
				// The goroutine sets next, so it must have ended before this function returns.
				cancel()
				<-done
				return nil, supervise.SignalCode(s)
			}
		}
	}
}

// execution is one run of the command, with one lease.
type execution struct {
	*runner
	child *supervise.Child

	restart          bool      // the command is being stopped to get another lease
	failed           bool      // "run" exits with 2, whatever the command returns
	signalled        bool      // a signal that was forwarded has asked the command to end
	terminated       bool      // the command has got SIGTERM
	othersTerminated bool      // the processes that it has started have got SIGTERM too
	warned           bool      // the loss of the lease was printed
	killAt           time.Time // when SIGKILL is due; zero until the command is being stopped
}

// attend forwards signals to the command, and stops it when its lease is lost or replaced. It returns the exit code of the first process,
// once the others that must end are gone too, or have survived SIGKILL for killTimeout.
func (e *execution) attend() (code int) {
	// Each of these channels is set to nil when it has nothing more to deliver.
	ended, done, changes := e.child.Ended(), e.keeper.Done(), e.keeper.Changes()
	for {
		select {
		case err := <-ended:
			ended, code = nil, supervise.ExitCode(err)
			if !e.endsLeftovers(code) {
				return code
			}
			e.stop()
		case s := <-e.signals:
			e.forward(s)
		case <-e.refilled:
			if e.flags.signal != nil && ended != nil {
				e.child.Forward(e.flags.signal, false)
			}
		case _, more := <-changes:
			// A new lease only wakes the loop. checkLease below acts on it.
			if !more {
				changes = nil
			}
		case <-done:
			done = nil
			if e.lose(e.keeper.Err()) {
				e.failed = true
			}
		case <-e.nextPoll():
		}

		// A command whose result is already waiting in ended has exited by itself, and must not be restarted.
		if e.flags.restart && e.killAt.IsZero() && len(ended) == 0 {
			e.checkLease()
		}
		if !e.killAt.IsZero() {
			e.escalate(ended == nil)
		}

		// Once the first process has ended, the loop only waits for the others.
		switch {
		case ended != nil:
		case !e.child.Alive():
			return code
		case time.Since(e.killAt) > killTimeout:
			fmt.Fprintf(e.out.Stderr, "%s Some of the command's processes survived SIGKILL.\n",
				e.out.Paint(e.out.Stderr, kit.Yellow, "WARNING!"))
			e.failed = true
			return code
		}
	}
}

// endsLeftovers reports whether the other processes must end with the first, whose exit code is code. A command that exits by itself may
// leave some in the background, except under "lock", which could not find them once this process is gone.
func (e *execution) endsLeftovers(code int) bool {
	return e.terminated || e.signalled || supervise.IsSignalCode(code) || os.Getenv(lockLeaseVariable) != ""
}

// nextPoll returns the timer for the next round of attend; nil if there is nothing to poll for.
func (e *execution) nextPoll() <-chan time.Time {
	switch {
	case !e.killAt.IsZero():
		return time.After(supervise.PollInterval)
	case e.flags.restart:
		return time.After(leasePoll)
	}
	return nil
}

// forward passes on a signal. It sets no time for SIGKILL: whoever stops "run" decides how long the command may take.
func (e *execution) forward(s os.Signal) {
	// Once "run" itself has been asked to end, a restart that is under way is called off.
	if supervise.AsksToEnd(s) {
		e.signalled, e.restart = true, false
	}
	e.terminated = e.terminated || s == supervise.Terminate

	e.child.Forward(s, kit.IsTerminal(e.in.Stdin))
}

// checkLease starts a restart if the command's lease was replaced. If the lease has ended while the Keeper still tries to replace it, it
// applies -on-lost.
func (e *execution) checkLease() {
	// A command that has got SIGTERM from outside is shutting down, and is not restarted.
	leaving := e.terminated
	switch current := e.current(); {
	case current == nil:
		e.restart = e.lose(errNotReplaced) && !leaving
	case !sameLease(current, e.secret) && !leaving:
		fmt.Fprintf(e.out.Stderr, "Restarting the command with %s, which replaces %s.\n", nameOf(current), e.name())
		e.restart = true
		e.stop()
	}
}

// lose prints the loss of the lease, once, applies -on-lost, and reports whether that stops the command.
func (e *execution) lose(reason error) bool {
	if !e.warned {
		e.warned = true
		e.lost(reason)
	}

	if e.flags.onLost == lostIgnore {
		return false
	}
	e.stop()
	return true
}

// stop sends SIGTERM to the command, and sets the time for SIGKILL. It does each only once, because many servers take a second SIGTERM as
// an order to skip their clean-up.
func (e *execution) stop() {
	if !e.terminated {
		e.terminated = true
		e.child.Forward(supervise.Terminate, false)
	}
	if e.killAt.IsZero() {
		e.killAt = time.Now().Add(e.flags.killAfter.Duration())
	}
}

// escalate sends SIGTERM to the other processes once the first has ended, and SIGKILL to all from killAt on; a nested "run" is spared for
// nestedRunGrace. While the first process runs, the others get no SIGTERM from here: it may have passed the signal on, or be waiting for a
// job to finish.
func (e *execution) escalate(firstEnded bool) {
	// SIGKILL is sent at each call, since a process may fork between the search and the signal.
	switch overdue := time.Since(e.killAt); {
	case overdue >= nestedRunGrace:
		e.child.Signal(os.Kill)
	case overdue >= 0:
		e.child.KillExcept(isRun)
	case firstEnded && !e.othersTerminated:
		e.othersTerminated = true
		e.child.Signal(supervise.Terminate)
	}
}
