package expiration_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// restore replaces the state by a snapshot of it and holds it, as an operator's restore does.
func (r *rig) restore(snapshot []byte) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	carrier := fsm.New()
	if err := carrier.Restore(bytes.NewReader(snapshot)); err != nil {
		r.t.Fatal(err)
	}
	var packed bytes.Buffer
	if err := carrier.Snapshot().Pack(&packed); err != nil {
		r.t.Fatal(err)
	}
	name := fmt.Sprintf("r%d", r.index)
	for _, cmd := range []fsm.Command{&command.StageRestore{Restore: name, Epoch: r.term, Data: packed.Bytes()},
		&command.CommitRestore{Restore: name, Epoch: r.term, Parts: 1, Reason: "test"}} {
		if err := r.applyLocked(cmd)[0].Err; err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *rig) snapshot(s *fsm.State) []byte {
	r.t.Helper()
	var buf bytes.Buffer
	if err := s.Snapshot().Write(&buf); err != nil {
		r.t.Fatal(err)
	}
	return buf.Bytes()
}

// TestS23_NothingEndsWhileTheStateIsHeld: after a restore nothing is destroyed, expired or swept while the hold lasts, also under
// new leaders, although the snapshot is so old that every lease in it looks expired. Leases that were renewed after the snapshot
// are unusable too. When the hold is released, all of them end.
func TestS23_NothingEndsWhileTheStateIsHeld(t *testing.T) {
	bubble(t, func(r *rig) {
		const n = 50
		r.issueMany(n, time.Minute, 0)
		r.issue("locks/1", time.Minute)
		r.target("b/creds/revoked", time.Hour)
		r.must(&command.Revoke{Ids: []string{"b/creds/revoked"}, Cause: "revoked"},
			&command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "b"}, Cause: "revoked"})
		before := r.leases()

		old := r.snapshot(r.state)
		time.Sleep(time.Hour)
		r.restore(old)

		for term := range 3 {
			stop := r.lead(uint64(2+term), nil)
			time.Sleep(2 * time.Hour)
			stop()
		}
		if calls := r.destroyed(); len(calls) > 0 {
			t.Fatalf("%d calls over a held state, want none", len(calls))
		}
		if r.leases() != before {
			t.Fatalf("%d leases are left, want all %d", r.leases(), before)
		}
		for _, p := range r.log {
			switch p.cmd.(type) {
			case *command.Tick: // moves the due index
			default:
				t.Errorf("%T is proposed over a held state", p.cmd)
			}
		}

		r.lead(9, nil)
		time.Sleep(time.Minute)
		r.must(&command.ReleaseHold{})
		r.waitEmpty("a", time.Minute)
		r.waitGone("b/creds/revoked", time.Minute)
		r.waitGone("locks/1", time.Minute)
		if got := len(r.destroyed()); got != n+1 {
			t.Errorf("%d calls, want %d", got, n+1)
		}
	})
}

// TestS23_PlanOfAHeldState: a held state gets nothing from a plan, however much is due. The log would refuse it, and the loop would
// propose it again without a pause.
func TestS23_PlanOfAHeldState(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}))
	p.revoking("a/creds", 2)
	p.add("a/later", 1, time.Minute)

	var packed bytes.Buffer
	if err := p.state.Snapshot().Pack(&packed); err != nil {
		t.Fatal(err)
	}
	p.do(&command.StageRestore{Restore: "r", Epoch: 1, Data: packed.Bytes()})
	p.do(&command.CommitRestore{Restore: "r", Epoch: 1, Parts: 1, Reason: "test"})
	p.advance(time.Hour)

	todo := p.plan(&expiration.InProgress{})
	if len(todo.Expire) != 0 {
		t.Errorf("held: expires %v, want nothing", todo.Expire)
	}
	if len(todo.Claim) != 0 {
		t.Errorf("held: claims %v, want nothing", todo.Claim)
	}
	if todo.Wake != 0 {
		t.Errorf("held: wakes at %s, want never", todo.Wake)
	}

	p.do(&command.ReleaseHold{})
	todo = p.plan(&expiration.InProgress{})
	if len(todo.Expire) != 1 {
		t.Errorf("released: expires %v, want one", todo.Expire)
	}
	if len(todo.Claim) != 2 {
		t.Errorf("released: claims %v, want two", todo.Claim)
	}
}
