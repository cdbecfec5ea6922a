package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// acquireCredential asks for the lease db/creds/migrate/<id> of a role with one holder.
func acquireCredential(id string) *command.Acquire {
	g := grant("db/creds/migrate/"+id, rootHash, time.Hour)
	g.Role = "migrate"
	return &command.Acquire{Grant: g, Limit: 1, ExternalName: "x-" + id, Deadline: int64(2 * time.Minute)}
}

func (w *world) wantHeld(m *command.Acquire) {
	w.t.Helper()
	switch r := w.one(m); {
	case r.Err == nil || r.Err.ErrorCode != lease.CodeLockHeld:
		w.t.Errorf("%s: got the error %v, want the lock to be held", m.Grant.Id, r.Err)
	case r.Lease != nil:
		w.t.Errorf("%s: got a lease with the refusal, want none", m.Grant.Id)
	}
}

// A caller that never got its response repeats its key. In the history that was lost, its grant was taken back and another one made.
func TestS30_ARepeatGetsNoGrantFromBeforeTheLoss(t *testing.T) {
	for name, forget := range map[string]func(w *world){
		"recovery": func(w *world) { w.must(&command.Identify{ClusterId: "c1", RecoveryId: "r"}) },
		"restore": func(w *world) {
			w.mustRestore(w.restore, snapshotOf(w.t, w.s), "r1")
			w.must(&command.ReleaseHold{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := lockWorld(t)
			w.must(withKey(acquire("b/1", "t", 0), "lock"), withKey(acquireCredential("1"), "credential"))
			forget(w)
			w.wantHeld(withKey(acquire("b/2", "t", 0), "lock"))
			w.wantHeld(withKey(acquireCredential("2"), "credential"))
			w.must(&command.TargetClean{MountId: targetMnt, Begun: w.one(&command.Tick{}).Seq})
			if r := w.one(withKey(acquireCredential("3"), "credential")); !r.Repeated {
				t.Errorf("after a clean comparison: got %v, want the lease of the key", r.Err)
			}
		})
	}
}

// The snapshot may be older than a mount, which an operator enables again while its forgotten holder is still at work.
func TestAMountThatIsEnabledDuringAHoldWaitsForAComparison(t *testing.T) {
	w := lockWorld(t)
	w.sweep(w.one(&command.DisableMount{Id: targetMnt}).Job.ID, 10)
	w.mustRestore(w.restore, snapshotOf(t, w.s), "r1")
	w.must(mountCommand(targetMnt, "", "db/", "fake"), &command.ReleaseHold{})
	w.reload()
	w.wantHeld(acquireCredential("1"))
	w.must(&command.TargetClean{MountId: targetMnt, Begun: w.one(&command.Tick{}).Seq}, acquireCredential("2"))
}

func TestBreakingOneSlotAdmitsNoHolderOfARole(t *testing.T) {
	w := lockWorld(t)
	w.must(&command.Identify{ClusterId: "c1", RecoveryId: "r"}, &command.BreakLock{Path: "db/creds/migrate", FencingToken: 7})
	w.wantHeld(acquireCredential("1"))
}

// The first entry of a leadership frees what ran out during the election, and comes before its epoch.
func TestS31_ANewLeaderGrantsNothingToACallThatHasEnded(t *testing.T) {
	w := lockWorld(t)
	w.must(acquire("a/2", rootHash, time.Minute), withKey(acquire("a/3", rootHash, time.Minute), "waits"))
	w.advance(lockTTL - 5*time.Second)
	w.must(withKey(acquire("a/4", rootHash, time.Minute), "away"), &command.Leave{Id: "mutex/a/4"},
		withKey(acquire("a/5", rootHash, time.Minute), "last"))
	w.advance(lease.LockAbsence)
	w.must(&command.Lineage{})
	w.must(&command.Epoch{Term: 2})
	w.wantHolder("a/3")
	w.must(withKey(acquire("a/6", rootHash, time.Minute), "away"), release("a/3", rootHash))
	w.wantHolder("a/6")
}

func TestS31_AWaiterThatAQuotaRefusesKeepsItsTurn(t *testing.T) {
	w := lockWorld(t)
	quota := func(leases int) fsm.Command {
		return fsm.QuotaRecord(&fsm.Quota{Kind: fsm.LeaseCount, Name: "q", MountID: lockMount, MaxLeases: leases})
	}
	w.must(withKey(acquire("a/2", rootHash, time.Minute), "first"), withKey(acquire("a/3", rootHash, time.Minute), "second"))
	w.must(acquire("b/1", rootHash, 0), quota(1), release("a/1", "t"))
	w.wantHolder("")
	w.must(quota(10), acquire("a/4", rootHash, 0))
	w.must(withKey(acquire("a/5", rootHash, time.Minute), "second"), withKey(acquire("a/6", rootHash, time.Minute), "first"))
	w.must(release("a/4", rootHash))
	w.wantHolder("a/6")
}

func TestWaitersOfANameAreBounded(t *testing.T) {
	w := lockWorld(t)
	cmds := []fsm.Command{withKey(acquire("a/first", rootHash, time.Minute), "first")}
	for len(cmds) < 10_240 {
		cmds = append(cmds, acquire(fmt.Sprint("a/w", len(cmds)), rootHash, time.Minute))
	}
	w.must(cmds...)
	if r := w.one(acquire("a/2", rootHash, time.Minute)); r.Err == nil || r.Err.ErrorCode != lease.CodeTooManyWaiters {
		t.Errorf("one too many: got %v, want it refused", r.Err)
	}
	w.wantHeld(acquire("a/3", rootHash, 0))
	w.must(acquire("b/1", rootHash, 0), acquire("b/2", rootHash, time.Minute))
	w.must(withKey(acquire("a/again", rootHash, time.Minute), "first"), release("a/1", "t"))
	w.wantHolder("a/again")
}

func TestTheDataOfAWaiterGoesToItsLease(t *testing.T) {
	w, next := lockWorld(t), acquire("a/2", rootHash, time.Minute)
	next.Grant.Data, next.Grant.Labels = []byte("sealed"), map[string]string{"host": "two"}
	w.must(next)
	w.reload()
	w.must(release("a/1", "t"))
	l := w.lease("mutex/a/2")
	if string(l.Data) != "sealed" {
		t.Errorf("after a snapshot: got the data %q, want sealed", l.Data)
	}
	if l.Labels()["host"] != "two" {
		t.Errorf("after a snapshot: got the labels %v, want host=two", l.Labels())
	}
	w.check()
}
