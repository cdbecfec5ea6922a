package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/internal/charset"
)

// recentRefusal is how long the first refusal of a lock still counts as current. A wait that took longer may ask once more at its end.
const recentRefusal = time.Second

// exitTimedOut is the exit code of timeout(1) after a timeout, unless it ends by its own SIGKILL. It matters because "timeout -s INT" sends
// SIGINT to its whole group, as Ctrl-C does.
const exitTimedOut = 124

// lockLeaseVariable is the variable with the ID of the lock's lease. It also tells a nested "run" that it is under a lock.
const lockLeaseVariable = "LOCK_LEASE_ID"

// locker runs a command under a lock.
type locker struct {
	*holder
	flags    *lockFlags
	watchdog *supervise.Watchdog // kills the command before the lock's deadline, even if this process cannot
	held     *client.HeldLock    // set by take
}

// run takes the lock, runs the command, and releases the lock once no process of the command is left.
func (l *locker) run(ctx context.Context) (err error) {
	// The watchdog is started first, so that no lock is taken for a command that could not be guarded.
	if l.watchdog, err = supervise.StartWatchdog(); err != nil {
		return kit.Local(err, "starting the watchdog", "")
	}
	defer l.watchdog.Stop()

	// A lock that others still hold after -wait has an exit code of its own.
	err = l.hold(ctx, l, "taking the lock "+l.flags.name)
	if refused, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.ErrLockHeld) {
		fmt.Fprintf(l.out.Stderr, "The command was not run: %s: %s\n", l.flags.name, charset.Escape(refused.Reason()))
		return kit.ExitCode(l.flags.heldCode)
	}
	return err
}

// take waits for the lock. With -wait it first asks without waiting, so that even a very short wait ends with the lock, or with the refusal
// that says who holds it.
func (l *locker) take(ctx context.Context, c *client.Client) (err error) {
	defer func() { l.checkDenial(err) }()

	limited, cancel := l.limit(ctx)
	defer cancel()
	if err := checkLockMount(limited, c, l.flags.name); err != nil {
		return err
	}

	config := l.flags.config()
	config.OnError, config.OnRenew = l.reportFailure, l.watchdog.Extend
	lock := c.Semaphore(l.flags.name, l.flags.limit, config)

	// A wait without an end skips this first call, because each call spends a use of the token.
	if l.flags.wait != forever {
		if l.held, err = lock.TryAcquire(limited); err == nil {
			return nil
		}
	}

	if kit.IsTerminal(l.out.Stderr) {
		note := time.AfterFunc(time.Second, func() { fmt.Fprintf(l.out.Stderr, "Waiting for the lock %s...\n", l.flags.name) })
		defer note.Stop()
	}

	waiting, cancel := context.WithDeadline(ctx, l.end)
	defer cancel()

	var last error
	begin := time.Now()

	// If the wait has timed out without a reason, the first call's error is reported in its place, unless that is a refusal and too old.
	l.held, last = lock.Acquire(waiting)
	switch {
	case !errors.Is(last, context.DeadlineExceeded), errors.Is(last, client.ErrLockHeld):
		return last
	case !errors.Is(err, client.ErrLockHeld), time.Since(begin) < recentRefusal:
		return cmp.Or(err, last)
	}

	// -held-exit-code is only for a current refusal, and the cluster may have failed since the first one. So it is asked again.
	limited, cancel = l.limit(ctx)
	defer cancel()
	l.held, err = lock.TryAcquire(limited)
	return err
}

// checkLockMount refuses a name in another kind of mount, where the request for a lock could overwrite a secret. If the server refuses to
// tell the mount's type, the name is accepted.
func checkLockMount(ctx context.Context, c *client.Client, name string) error {
	// If this look-up is refused, the request for the lock gets a more precise refusal.
	mount, err := c.Read(ctx, "sys/internal/ui/mounts/"+name, nil)
	if code := client.CodeOf(err); code == client.Denied || code == client.NotFound || code == client.Invalid {
		return nil
	}
	if err != nil {
		return err
	}

	if kind, _ := mount.Data["type"].(string); kind != "lock" {
		return kit.Local(fmt.Errorf("%v is a mount of type %s, not of type lock", mount.Data["path"], kind), "taking the lock "+name,
			"a name below a lock mount; \"leasehold secrets enable -path=locks lock\" creates one.")
	}
	return nil
}

// execute starts the command with the lock's variables, and returns when its processes are gone or have survived SIGKILL.
func (l *locker) execute() (code int, gone bool) {
	defer l.watchdog.Stop()

	environment := append(os.Environ(), "LOCK_NAME="+l.flags.name, lockLeaseVariable+"="+l.held.Lease().ID,
		"LOCK_FENCING_TOKEN="+strconv.FormatUint(l.held.FencingToken(), 10), "LOCK_SLOT="+strconv.Itoa(l.held.Slot()))

	g, err := supervise.StartGroup(l.command(environment))
	if err != nil {
		l.rep.Report(nil, kit.Local(err, "starting the command", ""))
		return supervise.ExitNotRunnable, true
	}
	defer g.Close()

	// The command starts only if the watchdog guards it and the lock is still held.
	err = l.watchdog.Guard(g, l.held.Deadline())
	if err != nil {
		l.rep.Report(nil, kit.Local(err, "starting the watchdog", ""))
	}
	g.Proceed(err == nil && l.held.Err() == nil)
	return l.attend(g)
}

// attend forwards signals to the group, and ends all processes when the lock is lost or the command's own process has ended. It returns the
// exit code, which is 2 if the lock was lost, and whether all processes are gone.
func (l *locker) attend(g *supervise.Group) (code int, gone bool) {
	// ended and lost become nil once their event has been handled. kill is nil until SIGTERM has been sent.
	var (
		ended, lost = g.Ended(), l.held.Context().Done()
		kill, poll  <-chan time.Time
		killedAt    time.Time // zero until SIGKILL is due
	)

	// stop sends SIGTERM, once, and schedules SIGKILL after -kill-after, or sooner if the lock's deadline requires it.
	stop := func() {
		if kill == nil {
			g.Signal(supervise.Terminate)
			kill = time.After(min(l.flags.killAfter.Duration(), time.Until(l.held.Deadline())-supervise.KillMargin))
		}
	}

	for {
		select {
		case err := <-ended:
			ended, code = nil, supervise.ExitCode(err)

			// A SIGINT that the command's group got from timeout(1) was no Ctrl-C. The exit codes of timeout(1) tell the two apart.
			l.missed = g.Interrupted() && code != exitTimedOut && code != supervise.SignalCode(os.Kill)
		case s := <-l.signals:
			g.Forward(s)

			// The user may give up waiting for processes that SIGKILL has not ended.
			if !killedAt.IsZero() && ended == nil && supervise.AsksToEnd(s) {
				return l.abandon(code), false
			}
		case <-lost:
		case <-kill:
			killedAt = time.Now()
		case <-poll:
		}

		// SIGKILL is sent in every round, since a process outside the group may fork between the search and the signal.
		if !killedAt.IsZero() {
			l.kill(g, killedAt)
			poll = time.After(supervise.PollInterval)
		}

		// The loss is checked in every round too: the watchdog may have killed the command before this process has noticed it.
		if err := l.held.Err(); err != nil && lost != nil {
			lost = nil
			stop()
			fmt.Fprintf(l.out.Stderr, "%s %s: %v. Stopping the command.\n",
				l.out.Paint(l.out.Stderr, kit.Yellow, "WARNING!"), l.flags.name, err)
		}

		// The rest is for the time after the first process has ended.
		if ended != nil {
			continue
		}
		if lost == nil {
			code = kit.ExitServer
		}

		// Processes that are left are stopped too. They are given up if SIGKILL has not ended them a second after the lock's deadline.
		switch {
		case !g.Alive():
			return code, true
		case !killedAt.IsZero() && time.Since(l.held.Deadline()) > time.Second:
			return l.abandon(code), false
		}
		stop()
		poll = time.After(supervise.PollInterval)
	}
}

// kill sends SIGKILL to the command's processes. A nested "run" is spared for nestedRunGrace after due, so that it can revoke its lease,
// but not beyond KillMargin before the lock's deadline.
func (l *locker) kill(g *supervise.Group, due time.Time) {
	if time.Since(due) < nestedRunGrace && time.Until(l.held.Deadline()) > supervise.KillMargin {
		g.KillExcept(isRun)
	} else {
		g.Signal(os.Kill)
	}
}

// abandon warns of processes that SIGKILL has not ended, such as those that wait for a disk. It returns code unchanged.
func (l *locker) abandon(code int) int {
	fmt.Fprintf(l.out.Stderr, "%s Some of the command's processes survived SIGKILL. The lock %s was not released, and will expire.\n",
		l.out.Paint(l.out.Stderr, kit.Yellow, "WARNING!"), l.flags.name)
	return code
}

// release releases the lock and reports whether that has succeeded.
func (l *locker) release() bool {
	return l.revoke(l.held.Release,
		kit.Failure{Doing: "releasing the lock " + l.flags.name, Outcome: "The lock will be free when its TTL runs out."})
}
