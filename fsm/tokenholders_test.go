package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// annsWorld returns a world at a level, with the login "ann", its "child" and its "grandchild", which has the lease locks/a.
func annsWorld(t *testing.T, level uint32) *world {
	w := newWorld(t)
	login := loginOfCI("ann", "", loginMount)
	login.Token.DisplayName = "up-ann"
	w.must(&command.SetFeatureLevel{Level: level}, mountCommand(loginMount, "", "auth/up/", "login"), login)

	w.token("child", "ann", time.Hour)
	w.token("grandchild", "child", time.Hour)
	w.issue("locks/a", "grandchild", time.Hour)
	return w
}

// revokeLocksOf returns the command that revokes what a holder has at the mount of locks/a.
func revokeLocksOf(name string, reach lease.Reach) *command.RevokeFound {
	k := &command.Criteria{MountId: plainMount, DisplayName: name, Reach: uint32(reach)}
	return &command.RevokeFound{Criteria: k, Cause: "revoked"}
}

func (w *world) holderOf(id string) (name string) {
	w.s.Read(func(v *fsm.View) {
		who := v.Requester(v.Lease(id))
		name = who.Holder().Name
	})
	return name
}

func TestAJobFromBeforeHoldersDoesNotWidenWithTheLevel(t *testing.T) {
	w := annsWorld(t, feature.Holders-1)
	job := w.must(revokeLocksOf("up-ann", lease.TokenOnly))[0].Job

	w.must(&command.SetFeatureLevel{Level: feature.Holders})
	w.sweep(job.ID, 100)
	w.wantStatus("active", "locks/a")
	w.check()

	w.must(revokeLocksOf("up-ann", lease.WithoutOrphans))
	w.wantStatus("revoking", "locks/a")
}

func TestASnapshotFromBeforeHoldersGetsThemWhenItIsRestored(t *testing.T) {
	w := annsWorld(t, feature.Holders-1)
	old := snapshotOf(t, w.s)

	w.must(&command.SetFeatureLevel{Level: feature.Holders})
	w.must(restoreCommands(t, old, "r1", w.epoch(), 500)...)
	if got := w.holderOf("locks/a"); got != "up-ann" {
		t.Errorf("the holder is %q, want up-ann", got)
	}
	w.check()
}

func TestS33_NoLeaseComesBackBecauseItsTokenBecomesAnOrphan(t *testing.T) {
	w := annsWorld(t, feature.Holders)
	job := w.must(revokeLocksOf("up-ann", lease.WithoutOrphans))[0].Job

	separate := &command.RevokeToken{Hash: "child", Cause: "token-revoked", OrphanChildren: true}
	if r := w.one(separate); r.Err == nil || r.Err.Code != lease.Conflict {
		t.Errorf("while the job marks: got %v, want a conflict", r.Err)
	}
	w.wantStatus("revoking", "locks/a")

	w.sweep(job.ID, 100)
	w.must(separate)
	w.issue("locks/b", "grandchild", time.Hour)
	w.must(revokeLocksOf("up-ann", lease.WithoutOrphans))
	w.wantStatus("active", "locks/b")
}

func TestAnOrphanNeedsAValidCreator(t *testing.T) {
	w := annsWorld(t, feature.Holders)
	orphanOf := func(hash, creator string) *command.CreateToken {
		cmd := createToken(hash, "", time.Hour)
		cmd.Creator, cmd.Token.Holder = creator, &command.Holder{Name: "forged", Auth: "auth/up/"}
		return cmd
	}

	if got := w.holderOf(w.must(orphanOf("first", "grandchild"))[0].Lease.ID); got != "up-ann" {
		t.Errorf("the holder is %q, want up-ann", got)
	}

	w.must(&command.RevokeToken{Hash: "ann", Cause: "token-revoked"})
	for _, creator := range []string{"grandchild", "unknown"} {
		if r := w.one(orphanOf("second", creator)); r.Err == nil {
			t.Errorf("%s has created an orphan", creator)
		}
	}
}

// The name here has the form of one from userpass, but its method tells names apart by case.
func TestANameInAnotherCaseIsAnotherHolder(t *testing.T) {
	w := annsWorld(t, feature.Holders)
	login := loginOfCI("ci", "", loginMount)
	login.Token.DisplayName, login.Token.ExactName = "up-ci", true
	w.must(login)
	w.token("its-child", "ci", time.Hour)
	w.issue("locks/own", "ci", time.Hour)
	w.issue("locks/inherited", "its-child", time.Hour)

	w.must(revokeLocksOf("up-CI", lease.WithOrphans))
	w.wantStatus("active", "locks/own", "locks/inherited")
	w.must(revokeLocksOf("up-ci", lease.WithOrphans))
	w.wantStatus("revoking", "locks/own", "locks/inherited")
}

func TestOneJobEndsOrphansInSeveralNamespacesAcrossRestarts(t *testing.T) {
	w := annsWorld(t, feature.Holders)
	namespaces := []string{"n1", "n2", "n3"}
	for _, ns := range namespaces {
		orphan := createToken("in-"+ns, "", time.Hour)
		orphan.Token.Namespace, orphan.Creator = ns, "child"
		w.must(createNamespace(ns, ns+"/"), orphan)
	}

	k := &command.Criteria{DisplayName: "up-ann", Reach: uint32(lease.WithOrphans)}
	job := w.must(&command.RevokeFound{Criteria: k, Cause: "revoked", OrphansIn: []string{"n3", "n1"}})[0].Job

	for job.State == lease.JobSweeping {
		if w.alive("ann") || w.alive("in-n1") || !w.alive("in-n2") || w.alive("in-n3") {
			t.Fatalf("with the job at %+v, the valid tokens are not just the one in n2", job)
		}
		w.s = restoredCopy(t, w.s)
		job = w.must(&command.Sweep{Epoch: w.epoch(), Job: job.ID, Limit: 1})[0].Job
	}

	// These are ann's three tokens, her lease, and two orphans.
	if job.State != lease.JobFinished || job.Done != 6 {
		t.Errorf("got %+v, want a finished job of 6 leases", job)
	}
}
