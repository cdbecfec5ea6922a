package faults

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// slowSync is the additional time of a slow sync.
const slowSync = 300 * time.Millisecond

// syncCalls are the system calls that sync a file, as a list for strace.
const syncCalls = "fdatasync,fsync"

// syncFaults returns the faults that make the syncs of files slow or fail, or make the whole file system hang.
func syncFaults(p *Processes, c Cluster) []Fault {
	// This delays BoltDB and snapshots. It does not delay appends, because a write to the journal syncs by itself.
	slow := func(ctx context.Context, node int) (func() error, error) {
		return inject(ctx, c, node, syncCalls, fmt.Sprintf("delay_enter=%d", slowSync.Microseconds()))
	}

	// A hanging disk is a frozen file system. strace cannot be used for it: it does not let go of a thread that it delays, even if the
	// process is killed.
	hung := func(_ context.Context, node int) (func() error, error) {
		d := p.disks[node-1]
		if err := d.freeze(); err != nil {
			return nil, err
		}
		return func() error { return errors.Join(d.thaw(), startAgain(c, node)) }, nil
	}

	failing := func(ctx context.Context, node int) (func() error, error) {
		// pwrite64 fails too, because a write to the journal syncs by itself.
		return inject(ctx, c, node, syncCalls+",pwrite64", "error=EIO")
	}

	const short, long = 2 * time.Second, 8 * time.Second
	return []Fault{
		{Name: "slow sync at the leader", Aim: Leader, Keeps: true, Strike: slow, Least: short, Most: long},
		{Name: "slow sync at a follower", Aim: Follower, Strike: slow, Least: short, Most: long},
		// This lasts longer than the node's disk watchdog takes to end the leader, which is about 6 s.
		{Name: "hanging disk of the leader", Aim: Leader, Strike: hung, Least: long, Most: 2 * long},
		// This is too short for the watchdog. A leader that gives up its leadership is a follower when its disk is back.
		{Name: "short hang of the leader's disk", Aim: Leader, Keeps: true, Strike: hung, Least: short, Most: 2 * short},
		{Name: "hanging disk of a follower", Aim: Follower, Strike: hung, Least: short, Most: 2 * long},
		{Name: "failing sync at the leader", Aim: Leader, Strike: failing, Least: short, Most: long},
		{Name: "failing sync at a follower", Aim: Follower, Strike: failing, Least: short, Most: long},
	}
}

// inject attaches strace to a node's process, and has it delay or fail the given system calls. The parameter "what" is that action, in
// strace's syntax. Tracing slows down all system calls of the process, as on an overloaded machine. The heal function detaches strace, and
// starts the node if it exited.
func inject(ctx context.Context, c Cluster, node int, calls, what string) (func() error, error) {
	pid := c.Pid(node)
	if pid == 0 {
		return nil, fmt.Errorf("node %d does not run", node)
	}

	cmd := exec.Command("strace", "-f", "-p", strconv.Itoa(pid), "-o", "/dev/null", "-e", "signal=none",
		"-e", "trace="+calls, "-e", "inject="+calls+":"+what)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	words, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	// The fault begins only when strace reports that it has attached. Its output is kept for the error if it ends before that.
	attached := make(chan bool, 1)
	ended := make(chan struct{})
	var said strings.Builder
	go func() {
		defer close(ended)
		for lines := bufio.NewScanner(words); lines.Scan(); {
			if said.Len() < 4096 {
				fmt.Fprintln(&said, lines.Text())
			}
			if strings.Contains(lines.Text(), " attached") {
				select {
				case attached <- true:
				default:
				}
			}
		}

		// The exit status is ignored, because strace is normally ended by a signal.
		_ = cmd.Wait()
	}()

	detach := func() error {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil && !strings.Contains(err.Error(), "already finished") {
			return err
		}
		select {
		case <-ended:
			return nil
		case <-time.After(10 * time.Second):
			return errors.Join(fmt.Errorf("strace does not let go of node %d", node), cmd.Process.Kill())
		}
	}

	select {
	case <-attached:
	case <-ended:
		return nil, fmt.Errorf("strace of node %d: %s", node, said.String())
	case <-ctx.Done():
		return nil, errors.Join(ctx.Err(), detach())
	}
	return func() error { return errors.Join(detach(), startAgain(c, node)) }, nil
}
