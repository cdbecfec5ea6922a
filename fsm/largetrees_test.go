//go:build !race

// One goroutine does everything here, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// TestS17_ADeepAndWideTree: one entry ends a tree that is a thousand tokens deep and has a hundred thousand descendants, and
// steps of limited size sweep it. The test counts steps instead of time: no entry ends more than its limit.
func TestS17_ADeepAndWideTree(t *testing.T) {
	depth, descendants := testsize.Pick(200, 1000), testsize.Pick(2_000, 100_000)
	w := newWorld(t)
	tree(w, depth, descendants)

	r := w.must(&command.RevokeToken{Hash: "top", Cause: "token-revoked"})[0]
	last := fmt.Sprintf("leaf%d", descendants-1)
	if w.alive(last) {
		t.Errorf("%s lives after the entry that revoked its ancestor", last)
	}
	w.wantStatus("revoking", fmt.Sprintf("locks/%d/1", descendants-1))
	if got := w.one(&command.Issue{Grant: grant("locks/late/1", last, time.Hour)}).Err; got != lease.ErrDenied {
		t.Errorf("a dead token leases: %v, want %v", got, lease.ErrDenied)
	}

	ended, steps := 0, 0
	for ; ; steps++ {
		s := w.must(&command.Sweep{Epoch: 1, Job: r.Job.ID, Limit: 1_000_000})[0]
		if s.Count > fsm.MaxSweep {
			t.Fatalf("one entry ended %d, want at most %d", s.Count, fsm.MaxSweep)
		}
		ended += s.Count
		if s.Job.State != lease.JobSweeping {
			break
		}
	}

	// Each token needs one step down and one for itself, each lease one step.
	if limit := (3*(depth+descendants)+10)/fsm.MaxSweep + 2; steps > limit {
		t.Errorf("%d steps, want at most %d: the sweep walks in circles", steps, limit)
	}
	if want := 2*descendants + depth + 1; ended != want {
		t.Errorf("%d ended, want %d", ended, want)
	}

	w.s.Read(func(v *fsm.View) {
		if v.TokenCount() != 1 {
			t.Errorf("%d tokens are left, want the root token alone", v.TokenCount())
		}
		if v.Counts().Total() != 1 {
			t.Errorf("%d leases are left, want that of the root token alone", v.Counts().Total())
		}
	})
	w.check()
}

// TestS17_AWideNamespace: one entry ends a namespace, and steps of limited size sweep it, including the leases that its tokens
// own in other namespaces. Leases of other owners in other namespaces stay valid.
func TestS17_AWideNamespace(t *testing.T) {
	many := testsize.Pick(2_000, 20_000)
	w := newWorld(t)
	w.must(createNamespace("n1", "team/"), mountCommand("m-n1", "n1", "locks/", "lease"))
	w.token("outside", "", 100*time.Hour)
	for i := range many {
		name := fmt.Sprintf("t%d", i)
		tok := createToken(name, "outside", 100*time.Hour)
		tok.Token.Namespace = "n1"
		inside := grant(fmt.Sprintf("locks/%d.n1", i), "outside", 10*time.Hour)
		inside.Namespace, inside.MountId = "n1", "m-n1"
		w.must(tok, &command.Issue{Grant: inside}, &command.Issue{Grant: grant(fmt.Sprintf("locks/%d", i), name, 10*time.Hour)})
	}
	w.issue("locks/kept/1", "outside", 10*time.Hour)

	job := w.must(&command.CloseNamespace{Id: "n1"})[0].Job.ID
	last := many - 1
	if w.alive(fmt.Sprintf("t%d", last)) {
		t.Error("a token lives after the entry that closed its namespace")
	}
	w.wantStatus("revoking", fmt.Sprintf("locks/%d.n1", last), fmt.Sprintf("locks/%d", last))
	w.wantStatus("active", "locks/kept/1")

	ended, steps := 0, 0
	for ; ; steps++ {
		s := w.must(&command.Sweep{Epoch: 1, Job: job, Limit: 1_000_000})[0]
		if s.Count > fsm.MaxSweep {
			t.Fatalf("one entry ended %d, want at most %d", s.Count, fsm.MaxSweep)
		}
		ended += s.Count
		if s.Job.State != lease.JobSweeping {
			break
		}
	}

	limit := 5*many/fsm.MaxSweep + 2
	if steps > limit {
		t.Errorf("%d steps, want at most %d", steps, limit)
	}
	if ended != 3*many {
		t.Errorf("%d ended, want %d", ended, 3*many)
	}
	w.s.Read(func(v *fsm.View) {
		if v.Namespace("n1") != nil {
			t.Errorf("the namespace is still found by its ID: %v", v.Namespace("n1"))
		}
		if v.NamespaceByPath("team") != nil {
			t.Errorf("the namespace is still found by its path: %v", v.NamespaceByPath("team"))
		}
		if v.Counts().Total() != 3 {
			t.Errorf("%d leases are left, want 3", v.Counts().Total())
		}
	})
	w.check()
}
