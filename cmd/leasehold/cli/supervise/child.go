//go:build linux || darwin || freebsd

package supervise

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// noDeadline makes a watchdog act only when this process is gone.
const noDeadline = 100 * 365 * 24 * time.Hour

// Child is a command and the processes that it starts.
//
// Without a controlling terminal it has a process group of its own. With one it stays in the group of this process, because only one
// group can have the foreground: Ctrl-Z, fg, and a pager in the same pipeline work only if the shell sees one job.
type Child struct {
	*gated
	shared   *descendants // nil if it has its own group
	watchdog *Watchdog    // nil in process 1, whose end kills all others
}

// StartChild starts a command, with its path as its name. Until Close, its processes are killed if this process dies.
func StartChild(c Command) (child *Child, err error) {
	child = &Child{}
	if os.Getpid() != 1 {
		if child.watchdog, err = StartWatchdog(); err != nil {
			return nil, fmt.Errorf("start the watchdog: %w", err)
		}
	}
	atTerminal := hasTerminal()
	c.Args = append([]string{c.Path}, c.Args[1:]...)
	if child.gated, err = startGated(childGateHelper, c, &syscall.SysProcAttr{Setpgid: !atTerminal}); err != nil {
		child.Close()
		return nil, err
	}
	if atTerminal {
		child.shared = newDescendants(child.tree)
	}
	if child.watchdog != nil {
		_ = child.watchdog.guard(child.tree, time.Now().Add(noDeadline)) // unlike a lock, a lease is safe without it
	}
	child.Proceed(true)
	return child, nil
}

// Signal sends a signal to all processes of the command.
func (c *Child) Signal(s os.Signal) {
	if c.shared == nil {
		c.tree.signal(s.(syscall.Signal))
		return
	}
	found := c.shared.find() // while the parents are alive
	_ = c.first.Signal(s)    // it may have ended
	for _, p := range found {
		if p.pid != c.first.Pid && !c.tree.getsForwarded(p, s.(syscall.Signal)) {
			p.signal(s.(syscall.Signal))
		}
	}
}

// Forward passes on a signal to the first process, which decides about its workers. SIGINT goes to all, as it does at a terminal,
// since a shell waits for its command to end by it.
func (c *Child) Forward(s os.Signal, inputIsTerminal bool) {
	switch {
	case c.shared != nil && FromKeyboard(s, inputIsTerminal):
	case c.shared == nil && s == os.Interrupt:
		c.Signal(s)
	default:
		_ = c.first.Signal(s) // it may have ended
	}
}

// Alive reports whether any process of the command is left, once the first has ended.
func (c *Child) Alive() bool {
	if c.shared == nil {
		return c.tree.alive()
	}
	return len(c.shared.find()) > 0
}

// Close ends the supervision. Processes that are left keep running.
func (c *Child) Close() {
	if c.watchdog != nil {
		c.watchdog.Stop()
	}
}

func hasTerminal() bool {
	tty, err := os.Open("/dev/tty")
	if err == nil {
		tty.Close()
	}
	return err == nil
}
