//go:build integration || system || faults

package failover

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/test/failover/faults"
)

// envInt returns an integer from the environment, or otherwise if it is not set.
func envInt(t *testing.T, name string, otherwise int) int {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s is %q: use a number", name, text)
	}
	return n
}

// startPlain starts three processes that only signals and restarts can strike, which needs no root.
func startPlain(t *testing.T) Cluster {
	t.Helper()
	c, err := startProcesses(3, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Wipe)
	return c
}

// startInEnvironment starts three processes whose disks, links and clocks can fail too.
func startInEnvironment(t *testing.T) (Cluster, faults.Environment) {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	env := faults.NewProcesses(faults.Options{Ports: ports, Root: root, Clocks: true})
	t.Cleanup(func() { // runs after the nodes are gone
		if err := env.Close(); err != nil {
			t.Error(err)
		}
	})
	c, err := startProcesses(3, func(dir string) ([]string, error) { return env.Prepare(context.Background(), dir, 3) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Wipe)
	return c, env
}

// play does a run in which no guarantee may be broken, and keeps its files if one is.
func play(t *testing.T, o Options, c Cluster, env faults.Environment) {
	dir, err := os.MkdirTemp("", "leasehold-failover-")
	if err != nil {
		t.Fatal(err)
	}
	o.Dir, o.Seed, o.Log = dir, testseed.Get(t), t.Logf
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	report, err := Play(ctx, o, c, env)
	for _, v := range report.Violations[:min(20, len(report.Violations))] {
		t.Error(v)
	}
	if err != nil {
		t.Error(err)
	} else if report.Void != "" {
		t.Errorf("after %d more strikes than planned, the run has seen too little: %s", extraStrikes, report.Void)
	}

	t.Logf("%d calls checked, %d violations; the target refused %d stale calls and was asked %d times to destroy what was gone",
		report.Checked, len(report.Violations), report.Stale, report.Again)
	t.Logf("%d locks held; %d grants in a known order, %d of them behind a waiter that had lost a call",
		report.Locks.Held(), report.Locks.Ordered, report.Locks.Resumed)

	if t.Failed() {
		t.Logf("seed, history, logs and data are in %s; check the history again with", o.Dir)
		t.Logf("LEASEHOLD_HISTORY=%s/history.jsonl go test -tags=manual -count=1 -run TestStoredHistory -v ./test/failover", o.Dir)
		return
	}
	os.RemoveAll(dir)
}
