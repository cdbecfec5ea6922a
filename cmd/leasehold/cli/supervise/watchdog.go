//go:build linux || darwin || freebsd

package supervise

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// These are the first arguments with which "lock", "run" and "connect" start this program again.
const (
	watchdogHelper  = "__lock-watchdog"
	gateHelper      = "__lock-exec"
	childGateHelper = "__run-exec"
)

// watchdogCheck is how often the watchdog reads the clock, because timers stand still while the machine is suspended.
const watchdogCheck = 100 * time.Millisecond

// watchdogKills limits how often the watchdog sends SIGKILL. A process outside the group may fork between the search and the signal.
const watchdogKills = 50

// RunHelper runs the helper process that args name, if they name one, and returns its exit code.
func RunHelper(args []string) (code int, ran bool) {
	switch {
	case len(args) == 1 && args[0] == watchdogHelper:
		return runWatchdog(), true
	// A gate needs at least its descriptor, the executable and the command's name.
	case len(args) > 3 && (args[0] == gateHelper || args[0] == childGateHelper):
		return runGate(args[0], args[1:]), true
	}
	return 0, false
}

// Watchdog is a process that kills the command's processes KillMargin before the deadline, or when this process is gone. It has a session
// of its own, so that what stops or kills this process and its group does not reach it. Each line of its input has a processTree and the
// time of the kill, by sharedClock.
type Watchdog struct {
	stop func() // kills the watchdog and waits for it, once

	mu     sync.Mutex    // guards the fields below
	orders io.Writer     // the watchdog's standard input
	tree   processTree   // the processes to kill; zero until guard sets it
	killAt time.Duration // when to kill them, by sharedClock
}

// StartWatchdog starts the watchdog, which does nothing until it is told which processes to kill.
func StartWatchdog() (*Watchdog, error) {
	cmd := helperCommand(watchdogHelper)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	orders, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	ready, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}

	if err := cmd.Start(); err != nil {
		return nil, err
	}

	w := &Watchdog{orders: orders, stop: sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended by itself
		_ = cmd.Wait()         // reports that kill
	})}

	// The watchdog writes a line once it ignores forwardedSignals.
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		w.stop()
		return nil, fmt.Errorf("it exited immediately: %w", err)
	}
	return w, nil
}

// Stop ends the watchdog. It may be called more than once.
func (w *Watchdog) Stop() { w.stop() }

// Guard tells the watchdog which processes to kill before deadline.
func (w *Watchdog) Guard(g *Group, deadline time.Time) error { return w.guard(g.tree, deadline) }

func (w *Watchdog) guard(tree processTree, deadline time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tree = tree
	return w.send(deadline)
}

// Extend moves the deadline to a later time. An earlier one is ignored.
func (w *Watchdog) Extend(deadline time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// The error is ignored, because this process keeps the deadline even without a watchdog.
	_ = w.send(deadline)
}

// send records a deadline unless a later one is known, and passes it on to the watchdog. The caller holds w.mu.
func (w *Watchdog) send(deadline time.Time) error {
	// The shared clock is read first, so that a pause between the two readings makes the time earlier, and not later.
	now := sharedClock()
	w.killAt = max(w.killAt, now+time.Until(deadline)-KillMargin)

	// A renewal may come before Guard. Its deadline is then sent together with the tree.
	if w.tree.group == 0 {
		return nil
	}
	_, err := fmt.Fprintln(w.orders, w.tree.group, w.tree.session, w.tree.started, int64(w.killAt))
	return err
}

// runWatchdog is what the watchdog's process runs.
func runWatchdog() int {
	// A service manager sends SIGTERM to all processes, and the command may take its time to end. The watchdog must outlast it.
	signal.Ignore(forwardedSignals...)
	fmt.Println("ready")

	type order struct {
		tree   processTree
		killAt time.Duration
	}
	orders := make(chan order)
	go func() {
		defer close(orders)
		for lines := bufio.NewReader(os.Stdin); ; {
			// A group of 0 or 1 is refused, because kill(2) would take it for the watchdog's own group, or for all processes.
			var o order
			if _, err := fmt.Fscanln(lines, &o.tree.group, &o.tree.session, &o.tree.started, &o.killAt); err != nil || o.tree.group <= 1 {
				return
			}
			orders <- o
		}
	}()

	// Without a first order there is nothing to guard. After it, the end of the input means that the supervising process is gone.
	current, open := <-orders
	if !open {
		return 0
	}
	for open && sharedClock() < current.killAt {
		select {
		case next, more := <-orders:
			open = more
			if more {
				current = next
			}
		case <-time.After(min(current.killAt-sharedClock(), watchdogCheck)):
		}
	}

	for range watchdogKills {
		current.tree.signal(syscall.SIGKILL)
		if !current.tree.alive() {
			break
		}
		time.Sleep(PollInterval)
	}
	return 0
}
