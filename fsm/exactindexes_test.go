package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// alike applies a command to w and to a node that has started from its snapshot, and returns the result that both must have.
func (w *world) alike(cmds ...fsm.Command) fsm.Result {
	w.t.Helper()
	restored := &world{t: w.t, s: restoredCopy(w.t, w.s), now: w.now, index: w.index}
	got, want := restored.do(cmds...)[0], w.do(cmds...)[0]
	if describeResult(got) != describeResult(want) {
		w.t.Errorf("after %T the results differ:\nrestored: %s\nreplayed: %s", cmds[0], describeResult(got), describeResult(want))
	}
	if hashOf(restored.s) != hashOf(w.s) {
		w.t.Errorf("after %T the restored node has the hash %s, the one that replayed %s", cmds[0], hashOf(restored.s), hashOf(w.s))
	}
	w.check()
	return want
}

// crowdedWorld has more leases than a command may look at.
func crowdedWorld(t *testing.T, level uint32) *world {
	fsm.Limits{"countBudget": 4}.UseIn(t)
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: level}, mountCommand(loginMount, "", "auth/up/", "login"))
	for _, id := range ids("locks/a", 5) {
		w.issue(id, rootHash, time.Hour)
	}
	return w
}

func TestS18_AtMostForgetsThePathsOfLeasesThatAreGone(t *testing.T) {
	for _, level := range []uint32{6, 7} {
		w := crowdedWorld(t, level)
		for _, suffix := range []string{"v1", "v2"} {
			cmd := loginToken(suffix, "", "", "auth/token/create/ci/"+suffix, time.Hour)
			cmd.Token.Role = "ci"
			w.must(cmd)
		}
		w.must(&command.RevokeToken{Hash: "v1", Cause: "revoked"})
		revoke := &command.RevokeFound{Criteria: &command.Criteria{MountId: tokenMount, Role: "ci"}, Cause: "revoked", AtMost: 1}
		if level == 6 {
			if r := w.one(revoke); r.Err == nil || r.Err.Code != lease.Limited {
				t.Errorf("level 6: got %v, want the refusal of the released members that replayed the same log", r.Err)
			}
		} else if r := w.alike(revoke); r.Err != nil {
			t.Errorf("level 7: got %v, want the token revoked", r.Err)
		} else if w.alive("v2") {
			t.Error("level 7: the token is alive, want it revoked")
		}
	}
}

// TestAtMostAmongManyLeases: all that the refusal advises to name is enough to count.
func TestAtMostAmongManyLeases(t *testing.T) {
	for _, k := range []*command.Criteria{{Owner: "ann"}, {DisplayName: "Ann"}, {Auth: "auth/up/"}, {Auth: "auth/up/", AuthRole: "ci"},
		{MountId: loginMount}, {Prefix: "auth/up"}} {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			w := crowdedWorld(t, 7)
			login := loginToken("ann", "", loginMount, "auth/up/login", time.Hour)
			login.Token.Role, login.Token.DisplayName = "ci", "Ann"
			w.must(login)
			w.issue("locks/a/ann", "ann", time.Hour)

			r := w.alike(&command.RevokeFound{Criteria: &command.Criteria{Role: "ci"}, AtMost: 2})
			if r.Err == nil || r.Err.Code != lease.Limited {
				t.Errorf("a role alone: got %v, want that there are too many to look at", r.Err)
			}
			if r := w.alike(&command.RevokeFound{Criteria: k, AtMost: 1}); r.Err == nil || r.Err.Code != lease.Conflict {
				t.Errorf("at most one of two: got %v, want a conflict", r.Err)
			}
			if r := w.alike(&command.RevokeFound{Criteria: k, AtMost: 2}); r.Err != nil {
				t.Errorf("at most two of two: %v", r.Err)
			}

			w.wantStatus("revoking", "locks/a/ann")
			w.wantStatus("active", "locks/a/000")
		})
	}
}

func TestS18_ThePrefixOfASearchSurvivesASnapshot(t *testing.T) {
	w := crowdedWorld(t, 7)
	job := w.must(&command.RevokeFound{Criteria: &command.Criteria{Prefix: "locks/a//", Owner: rootHash}, Cause: "revoked"})[0].Job
	w.alike(&command.Sweep{Epoch: 1, Job: job.ID, Limit: 10})
}

// TestS18_ATidyJobSweepsAgainBesideANewerOne: a change of its pace makes a job sweep again.
func TestS18_ATidyJobSweepsAgainBesideANewerOne(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 7})
	w.token("app", "", time.Second)
	w.target("db/a", "app", time.Hour)
	w.advance(time.Minute)
	older := w.must(&command.OpenTidy{})[0].Job.ID
	w.sweep(older, 10)
	newer := w.must(&command.OpenTidy{})[0].Job.ID
	for _, step := range []fsm.Command{&command.PaceJob{Job: older, Rate: 1}, &command.Sweep{Epoch: 1, Job: older, Limit: 100}} {
		w.must(step)
		switch r := w.alike(&command.OpenTidy{}); {
		case !r.Repeated:
			t.Errorf("after %T: the request does not count as repeated, want job %d again", step, newer)
		case r.Job.ID != newer:
			t.Errorf("after %T: got job %d, want %d again", step, r.Job.ID, newer)
		}
	}
}

// TestS18_AMountKeepsItsEntriesUnderAUUIDThatWasUsed: the removal of another mount's entries kept the earlier mount waiting.
func TestS18_AMountKeepsItsEntriesUnderAUUIDThatWasUsed(t *testing.T) {
	fsm.Limits{"entryForgetLimit": 1}.UseIn(t)
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 7})
	for _, key := range ids("k", 6) {
		w.must(&command.PutEntry{MountId: targetMnt, Key: key, Value: []byte("x")})
	}
	for _, id := range []string{targetMnt, otherMount} {
		w.sweep(w.must(&command.DisableMount{Id: id})[0].Job.ID, 10)
	}
	w.alike(mountCommand(otherMount, "", "slots/", "lease"), &command.PutEntry{MountId: otherMount, Key: "new", Value: []byte("x")},
		&command.Tick{}, &command.Tick{}, &command.Tick{})
	if got := w.s.EntryCount(); got != 1 {
		t.Errorf("%d entries are left, want that of the new mount", got)
	}
}
