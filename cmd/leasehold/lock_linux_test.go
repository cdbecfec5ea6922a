//go:build system

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// stubborn is a command whose processes ignore SIGTERM: two in its group, and the child of an orphan that has left the group and
// dropped its environment. It prints their IDs.
const stubborn = `trap "" TERM; sleep 600 & ` +
	`(env -i timeout 600 sh -c 'trap "" TERM; echo "running $0 $1 $$"; exec sleep 600' $$ $! &); wait`

// successor fails if one of the processes in its arguments can still act.
const successor = `for p; do grep -s '^State:.[^ZX]' /proc/$p/status && exit 9; done; echo "alone"`

// TestTheCommandIsDeadBeforeTheNextHolderRuns: "consul lock" left its child running beside the new holder (hashicorp/consul#1843).
func TestTheCommandIsDeadBeforeTheNextHolderRuns(t *testing.T) {
	t.Parallel()
	var cases sync.WaitGroup // they mostly wait, so all run at once, whatever -parallel allows
	defer cases.Wait()
	for name, hurt := range map[string]func(t *testing.T, holder, node *process, env []string){
		"leasehold is stopped": func(_ *testing.T, holder, _ *process, _ []string) { _ = holder.cmd.Process.Signal(syscall.SIGSTOP) },
		"leasehold is killed":  func(_ *testing.T, holder, _ *process, _ []string) { _ = holder.cmd.Process.Kill() },
		"leasehold and its watchdog are killed": func(t *testing.T, holder, _ *process, _ []string) {
			_ = syscall.Kill(watchdogOf(t, holder), syscall.SIGKILL)
			_ = holder.cmd.Process.Kill()
		},
		"the lease is revoked": func(t *testing.T, holder, _ *process, env []string) {
			startTool(t, env, "lease", "revoke", "-prefix", "locks").awaitEnd()
			wantLost(t, holder)
		},
		"the cluster is silent, and there is no watchdog": func(t *testing.T, holder, node *process, _ []string) {
			_ = syscall.Kill(watchdogOf(t, holder), syscall.SIGKILL)
			_ = node.cmd.Process.Signal(syscall.SIGSTOP)
			wantLost(t, holder)
			_ = node.cmd.Process.Signal(syscall.SIGCONT)
		},
	} {
		test := func(t *testing.T) {
			node := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", "-dev-root-token-id=root")
			env := []string{"VAULT_ADDR=" + node.awaitMatch(`export VAULT_ADDR=(\S+)\n`)[1], "VAULT_TOKEN=root", "HOME=" + t.TempDir()}
			if enable := startTool(t, env, "secrets", "enable", "-path=locks", "lock"); enable.awaitEnd() != 0 {
				t.Fatal(enable.output())
			}

			// A holder gives up its lock if a renewal is late by about half of the TTL, so that must be longer than a stall.
			holder := startTool(t, env, "lock", "-ttl=10s", "locks/a", "--", "sh", "-c", stubborn)
			pids := holder.awaitMatch(`running (\d+) (\d+) (\d+)\n`)[1:]
			if name == "leasehold and its watchdog are killed" { // the kernel ends only the group
				defer killAll(pids[2:])
				pids = pids[:2]
			}
			t.Cleanup(func() {
				if t.Failed() {
					killAll(pids)
				}
			})

			next := startTool(t, env, append([]string{"lock", "locks/a", "--", "sh", "-c", successor, "sh"}, pids...)...)
			hurt(t, holder, node, env)
			if code := next.awaitEnd(); code != 0 {
				t.Errorf("the next holder exits with %d, want 0:\n%s", code, next.output())
			}
			if !strings.Contains(next.output(), "alone") {
				t.Errorf("the next holder printed\n%s\nwant that it was alone", next.output())
			}

			if name == "leasehold is stopped" {
				_ = holder.cmd.Process.Signal(syscall.SIGCONT)
				wantLost(t, holder)
			}
		}
		cases.Go(func() { t.Run(name, test) })
	}
}

// Without CAP_KILL, root cannot signal another user's process, as a user cannot signal what sudo has started.
func TestProcessesOfOtherUsersDoNotDelayTheRelease(t *testing.T) {
	t.Parallel()
	address, token := startDev(t)
	env := []string{"VAULT_ADDR=" + address, "VAULT_TOKEN=" + token, "HOME=" + t.TempDir()}
	if enable := startTool(t, env, "secrets", "enable", "-path=locks", "lock"); enable.awaitEnd() != 0 {
		t.Fatal(enable.output())
	}
	const leavesOne = `echo "left $(setpriv --reuid=65534 sh -c 'sleep 600 >/dev/null 2>&1 & echo $!')"`
	cmd := leaseholdCommand(env, "lock", "locks/a", "--", "sh", "-c", leavesOne)
	cmd.Path, cmd.Args = "/usr/bin/setpriv", append([]string{"setpriv", "--bounding-set=-kill", "--inh-caps=-kill"}, cmd.Args...)
	holder := startProcess(t, cmd)
	defer killAll(holder.awaitMatch(`left (\d+)\n`)[1:])
	if code := holder.awaitEnd(); code != 0 {
		t.Errorf("exit code %d, want 0:\n%s", code, holder.output())
	}
	if next := startTool(t, env, "lock", "-wait=0", "locks/a", "--", "true"); next.awaitEnd() != 0 {
		t.Errorf("the lock was not released:\n%s", next.output())
	}
}

func killAll(pids []string) {
	for _, text := range pids {
		if pid, err := strconv.Atoi(text); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	}
}

func wantLost(t *testing.T, holder *process) {
	t.Helper()
	if code := holder.awaitEnd(); code != 2 {
		t.Errorf("the holder exits with %d, want 2:\n%s", code, holder.output())
	}
	if !strings.Contains(holder.output(), "the lock is lost") {
		t.Errorf("the holder printed\n%s\nwant that the lock is lost", holder.output())
	}
}

// watchdogOf finds the watchdog among the children of a "leasehold lock".
func watchdogOf(t *testing.T, holder *process) int {
	t.Helper()
	statuses, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range statuses {
		status, _ := os.ReadFile(file) // empty if the process is gone
		if !strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", holder.cmd.Process.Pid)) {
			continue
		}
		if line, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cmdline")); strings.Contains(string(line), "lock-watchdog") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return pid
		}
	}
	t.Fatal("there is no watchdog")
	return 0
}
