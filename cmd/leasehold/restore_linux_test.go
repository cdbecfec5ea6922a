package main

import (
	"syscall"
	"testing"
)

func TestAReleaseWaitsForAPausedCluster(t *testing.T) {
	t.Parallel()
	args, _ := single(t, key(7))
	// In a process group of its own, it stays stopped when the tests are stopped and continued.
	node := leaseholdCommand(nil, append([]string{"server"}, args...)...)
	node.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	old, next := &site{process: startProcess(t, node)}, newSite(t)
	old.addr = old.serves()
	next.says(0, "restored and held", snapshotCommand+"restore -force "+old.backUp())
	if err := old.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	next.says(2, old.addr+" accepts connections but does not respond", snapshotCommand+"release")
	old.stop()
	next.says(0, "Success", snapshotCommand+"release")
}
