package lessor_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// logText collects the log's output.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// orphan stores leases whose owner is gone and that no job has marked yet.
func orphan(t *testing.T, w *lessortest.World, m *lease.Mount, n int) []string {
	t.Helper()
	token := w.NewToken(w.Root(), tokens.Request{})
	var ids []string
	for range n {
		ids = append(ids, w.Issue(m, "creds/orphan", token.Token, nil).Lease.ID)
	}
	if _, err := w.Tokens.Revoke(context.Background(), replica.Progress{}, token.Token.Hash, false); err != nil {
		t.Fatal(err)
	}
	return ids
}

// TestTidyRevokesWhatHasNoLivingOwner checks that leases without a living owner are revoked and all others stay.
func TestTidyRevokesWhatHasNoLivingOwner(t *testing.T) {
	w := lessortest.New(t)
	db, locks := w.Enable("db", "fake", lease.MountConfig{}), w.Enable("locks", "lease", lease.MountConfig{})
	live := w.NewToken(w.Root(), tokens.Request{})
	var kept []string
	for range 5 {
		kept = append(kept, w.Issue(db, "creds/live", live.Token, nil).Lease.ID, w.Issue(locks, "live", w.Root(), nil).Lease.ID)
	}
	gone := append(orphan(t, w, db, 3), orphan(t, w, locks, 1700)...)

	id, started, err := w.Lessor.Tidy(t.Context(), "")
	if !started || err != nil {
		t.Fatalf("got %v, %v; want it started", started, err)
	}

	sweepAlone(t, w, id)
	switch j, err := w.Lessor.Job("", id); {
	case err != nil:
		t.Errorf("the job after the sweep: %v", err)
	case j.Total != len(gone):
		t.Errorf("the job has found %d by itself, want %d", j.Total, len(gone))
	case j.Force:
		t.Error("the job uses force after the sweep")
	}

	w.Settle()
	for _, id := range gone {
		if w.Lease(id) != nil {
			t.Errorf("%s is still there", id)
		}
	}
	for _, id := range kept {
		if le := w.Lease(id); le == nil || le.Status != lease.Active {
			t.Errorf("%s is %+v, want it active", id, le)
		}
	}

	j, err := w.Lessor.Job("", id)
	if err != nil {
		t.Fatalf("the job at the end: %v", err)
	}
	if j.State != lease.JobFinished {
		t.Fatalf("the job's state = %v, want %v", j.State, lease.JobFinished)
	}
	if j.Cause != lease.CauseTidy {
		t.Fatalf("the job's cause = %v, want %v", j.Cause, lease.CauseTidy)
	}
	if j.Selector.Kind != lease.SelectOwnerless {
		t.Fatalf("the kind of the job's selector = %v, want %v", j.Selector.Kind, lease.SelectOwnerless)
	}
	if j.Force {
		t.Fatal("the finished job has used force")
	}
}

// sweepAlone carries out only the marking of one job, in steps of 100 leases.
func sweepAlone(t *testing.T, w *lessortest.World, id uint64) {
	t.Helper()
	for steps := 1; ; steps++ {
		res, err := w.Proposer.Propose(t.Context(), &command.Sweep{Epoch: w.Proposer.Term(), Job: id, Limit: 100})
		if err != nil {
			t.Fatal(err)
		}
		if res.Job.State != lease.JobSweeping {
			if steps < 17 {
				t.Errorf("1700 leases took %d steps of at most 100", steps)
			}
			return
		}
	}
}

// TestTidyOneAtATime checks that a second call during a tidy is not an error, returns the running job and logs why no other
// was started. That applies to the whole cluster.
func TestTidyOneAtATime(t *testing.T) {
	log := new(logText)
	w := lessortest.NewWith(t, lessortest.Options{Log: slog.New(slog.NewTextHandler(log, nil))})
	orphan(t, w, w.Enable("locks", "lease", lease.MountConfig{}), 1)

	first, started, err := w.Lessor.Tidy(t.Context(), "")
	if !started || err != nil {
		t.Fatalf("got %v, %v; want it started", started, err)
	}

	if _, err := w.Namespaces.Put(t.Context(), "", "team", nil); err != nil {
		t.Fatal(err)
	}
	for _, ns := range []string{"", w.NamespaceID("team")} {
		second, again, err := w.Lessor.Tidy(t.Context(), ns)
		if again {
			t.Errorf("namespace %q: a second tidy was started", ns)
		}
		if second != first || err != nil {
			t.Errorf("namespace %q: got job %d, %v; want the one under way, %d", ns, second, err, first)
		}
	}
	if !strings.Contains(log.String(), "already in progress") {
		t.Errorf("the log does not say that one is in progress:\n%s", log)
	}

	w.Settle()
	next, started, err := w.Lessor.Tidy(t.Context(), "")
	if !started || err != nil {
		t.Errorf("after it was done: got %t, %v; want it started", started, err)
	}
	if next == first {
		t.Errorf("after it was done: got job %d again, want a new one", next)
	}
}

// TestTidyKeepsToItsNamespace checks that a tidy is limited to its namespace: a lease without an owner in another one stays.
func TestTidyKeepsToItsNamespace(t *testing.T) {
	w := lessortest.New(t)
	if _, err := w.Namespaces.Put(t.Context(), "", "team", nil); err != nil {
		t.Fatal(err)
	}
	left := orphan(t, w, w.Enable("locks", "lease", lease.MountConfig{}), 1)[0]
	if _, _, err := w.Lessor.Tidy(t.Context(), w.NamespaceID("team")); err != nil {
		t.Fatal(err)
	}
	for _, cmd := range w.Proposer.Commands() {
		if _, ok := cmd.(*command.Revoke); ok {
			t.Errorf("got %v, want no revocation outside the namespace", cmd)
		}
	}
	if w.Lease(left) == nil {
		t.Error("the lease of another namespace was removed")
	}
}
