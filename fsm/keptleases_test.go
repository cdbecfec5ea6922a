package fsm_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// keepingWorld returns a world whose restores can keep the leases.
func keepingWorld(t *testing.T) *world {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.KeptLeases}, &command.Identify{ClusterId: "c1"})
	return w
}

// stageKeeping stages a snapshot, and returns the commit of a restore that keeps the leases.
func (w *world) stageKeeping(snapshot []byte, id string) *command.CommitRestore {
	cmds := restoreCommands(w.t, snapshot, id, w.epoch(), 500)
	w.must(cmds[:len(cmds)-1]...)

	commit := cmds[len(cmds)-1].(*command.CommitRestore)
	commit.KeepLeases = true
	return commit
}

// restoreKeeping restores a snapshot and keeps the leases. A node that starts from the result must have the same state.
func (w *world) restoreKeeping(snapshot []byte, id string) {
	w.t.Helper()
	w.must(w.stageKeeping(snapshot, id))

	w.check()
	if got, want := describe(restoredCopy(w.t, w.s)), describe(w.s); got != want {
		w.t.Fatalf("a node that starts from the restored state differs:\n%s", lineDiff(got, want))
	}
}

// destroyable returns those of some leases for which an attempt can be claimed now.
func (w *world) destroyable(ids ...string) (claimed []string) {
	for _, l := range w.one(&command.Claim{Epoch: w.epoch(), Ids: ids, Timeout: int64(time.Minute)}).Leases {
		claimed = append(claimed, l.ID)
	}
	return claimed
}

func (w *world) wantEnd(id string, want lease.Time) {
	w.t.Helper()
	if got := w.lease(id).ExpireTime; got != want {
		w.t.Errorf("%s ends at %s, want %s", id, since(got), since(want))
	}
}

func TestS33_WhatHadEndedStaysEnded(t *testing.T) {
	tests := map[string]func(w *world){
		"revoked":                func(w *world) { w.must(&command.RevokeToken{Hash: "parent", Cause: "token-revoked"}) },
		"revoked, and swept":     func(w *world) { w.sweep(w.one(&command.RevokeToken{Hash: "parent", Cause: "token-revoked"}).Job.ID, 2) },
		"expired":                func(w *world) { w.advance(2 * time.Hour) },
		"by a prefix":            func(w *world) { w.must(openPrefix("auth/up")) },
		"with its auth method":   func(w *world) { w.must(&command.DisableMount{Id: "m-up"}) },
		"with its method's move": func(w *world) { w.must(&command.MoveMount{Id: "m-up", Path: "auth/down/"}) },
	}
	for name, end := range tests {
		t.Run(name, func(t *testing.T) {
			w := keepingWorld(t)
			w.must(mountCommand("m-up", "", "auth/up/", "login"), loginToken("parent", "", "m-up", "auth/up/login", time.Hour))
			w.token("child", "parent", 9*time.Hour)
			w.target("db/creds/x/1", "child", 9*time.Hour)
			snapshot := snapshotOf(t, w.s)
			end(w)

			w.restoreKeeping(snapshot, "r1")
			w.must(&command.ExtendLeases{Restore: "r1"}, &command.ReleaseHold{})

			if w.alive("parent") || w.alive("child") {
				t.Error("a token works again")
			}
			w.wantStatus("revoking", "db/creds/x/1")
		})
	}
}

func TestS33_ANamespaceComesBackWithoutItsLeases(t *testing.T) {
	w := keepingWorld(t)
	w.must(createNamespace("n1", "team/"), loginToken("t", "n1", "", "auth/token/create", time.Hour))
	snapshot := snapshotOf(t, w.s)
	job := w.one(&command.CloseNamespace{Id: "n1"}).Job.ID

	w.restoreKeeping(snapshot, "r1")
	w.must(&command.ReleaseHold{}, loginToken("later", "n1", "", "auth/token/create", time.Hour))
	w.sweep(job, 10)

	if w.alive("t") {
		t.Error("the token that had ended with its namespace works again")
	}
	if !w.alive("later") {
		t.Error("the job from before the restore has ended a later token")
	}
}

func TestS33_AMountThatWasBeingDisabledGoes(t *testing.T) {
	w := keepingWorld(t)
	w.issue("locks/a/1", rootHash, time.Hour)
	job := w.one(&command.DisableMount{Id: plainMount}).Job.ID
	snapshot := snapshotOf(t, w.s)
	w.sweep(job, 10)

	w.restoreKeeping(snapshot, "r1")

	w.s.Read(func(v *fsm.View) {
		if v.Mount(plainMount) != nil {
			t.Error("the mount is back, and no job will ever remove it")
		}
	})
}

// The parts of a restore are staged while the cluster serves, so the commit must go by the state that it finds.
func TestS33_ChangesDuringTheRestoreCount(t *testing.T) {
	for name, before := range map[string][]fsm.Command{"the commit is alone": nil, "the commit follows a command": {&command.Tick{}}} {
		t.Run(name, func(t *testing.T) {
			w := keepingWorld(t)
			w.token("leaked", "", time.Hour)
			w.target("db/creds/x/renewed", rootHash, time.Minute)
			w.target("db/creds/x/shortened", rootHash, time.Hour)
			commit := w.stageKeeping(snapshotOf(t, w.s), "r1")

			w.must(&command.RevokeToken{Hash: "leaked"}, &command.Renew{Id: "db/creds/x/renewed", Increment: int64(time.Hour)},
				&command.Renew{Id: "db/creds/x/shortened", Increment: int64(time.Minute)})
			w.must(append(before, commit)...)

			if w.alive("leaked") {
				t.Error("the revoked token works again")
			}
			w.wantEnd("db/creds/x/renewed", w.now.Add(time.Hour))
			w.wantEnd("db/creds/x/shortened", w.now.Add(time.Minute))
		})
	}
}

func TestS33_WhatIsNewerThanTheSnapshotEnds(t *testing.T) {
	w := keepingWorld(t)
	w.target("db/creds/x/old", rootHash, time.Hour)
	snapshot := snapshotOf(t, w.s)
	w.token("new", rootHash, time.Hour)
	w.target("db/creds/x/new", "new", time.Hour)
	w.issue("locks/a/new", rootHash, time.Hour)
	w.must(reserve("db/creds/x/intent", rootHash, time.Hour))
	w.must(createNamespace("n1", "team/"), loginToken("guest", "n1", "", "auth/token/create", time.Hour))

	w.restoreKeeping(snapshot, "r1")

	if w.alive("new") || w.alive("guest") {
		t.Error("a token that is newer than the snapshot works")
	}
	w.wantStatus("active", "db/creds/x/old")
	w.wantStatus("gone", "locks/a/new")
	if e := w.lease("db/creds/x/new").Ending; e == nil || e.Cause != lease.CauseRestored || e.Requester.Accessor != "acc-new" {
		t.Errorf("the new credential has the ending %+v, want the cause and the requester", e)
	}
	if got := w.destroyable("db/creds/x/new"); got != nil {
		t.Errorf("%v is destroyed during the hold", got)
	}

	// An intent waits for its creator, who may still be at work.
	w.must(&command.ReleaseHold{})
	if got := w.destroyable("db/creds/x/old", "db/creds/x/new", "db/creds/x/intent"); len(got) != 1 || got[0] != "db/creds/x/new" {
		t.Errorf("%v are destroyed after the release, want the new credential", got)
	}
	w.advance(2 * time.Minute)
	if w.destroyable("db/creds/x/intent") == nil {
		t.Error("the intent is not destroyed after its deadline")
	}
}

func TestS33_APausedJobStaysPaused(t *testing.T) {
	w := keepingWorld(t)
	w.target("db/creds/x/1", rootHash, time.Hour)
	snapshot := snapshotOf(t, w.s)
	job := w.one(openPrefix("db")).Job.ID
	w.must(&command.PaceJob{Job: job, Paused: true})
	w.sweep(job, 10)

	w.restoreKeeping(snapshot, "r1")
	w.must(&command.ReleaseHold{})

	if w.destroyable("db/creds/x/1") != nil {
		t.Fatal("the credential is destroyed although its job is paused")
	}
	w.must(&command.PaceJob{Job: job})
	w.sweep(job, 10)
	if w.destroyable("db/creds/x/1") == nil {
		t.Error("the credential is not destroyed after its job was resumed")
	}
}

func TestS33_ARestoreThatWouldStrandCredentialsIsRefused(t *testing.T) {
	issueAt := func(w *world, mount, id, connection string) {
		cmd := reserve(id, rootHash, time.Hour)
		cmd.Grant.MountId, cmd.Grant.Connection = mount, connection
		w.must(cmd)
	}
	tests := map[string]func(w *world){
		"the mount pg/ (leases: 1)": func(w *world) {
			w.must(mountCommand("m-pg", "", "pg/", "fake"))
			issueAt(w, "m-pg", "pg/creds/x/1", "")
		},
		"the mount moved/ (leases: 1)": func(w *world) {
			w.sweep(w.one(&command.MoveMount{Id: targetMnt, Path: "moved/"}).Job.ID, 10)
			issueAt(w, targetMnt, "moved/creds/x/1", "")
		},
		"the connection db/config/main (leases: 1)": func(w *world) {
			w.must(&command.PutEntry{MountId: targetMnt, Key: "config/main", Value: []byte("sealed")})
			issueAt(w, targetMnt, "db/creds/x/1", "config/main")
		},
		"the connection db/config/root (leases: 1)": func(w *world) {
			w.must(&command.PutEntry{MountId: targetMnt, Key: "config/root", Value: []byte("sealed")})
			issueAt(w, targetMnt, "db/creds/x/1", "")
		},
	}
	for want, change := range tests {
		t.Run(want, func(t *testing.T) {
			w := keepingWorld(t)
			snapshot, saved := snapshotOf(t, w.s), restoredCopy(t, w.s)
			change(w)

			if _, err := saved.MayKeepLeases(w.s); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the check says %v, want a refusal that names %s", err, want)
			}
			if r := w.one(w.stageKeeping(snapshot, "r1")); r.Err == nil || !strings.Contains(r.Err.Message, want) {
				t.Errorf("the commit says %v, want a refusal that names %s", r.Err, want)
			}
			w.s.Read(func(v *fsm.View) {
				if v.Lineage() != "" {
					t.Error("the snapshot was restored")
				}
			})
		})
	}
}

func TestS33_OnlyAnOwnSnapshotKeepsTheLeases(t *testing.T) {
	tests := []struct {
		name, want string
		since      func(w *world, snapshot []byte)
	}{
		{"nothing", "", func(*world, []byte) {}},
		{"an election", "", func(w *world, _ []byte) { w.must(&command.Leadership{Term: 2, First: w.index + 1}) }},
		{"a restore that kept the leases", "", func(w *world, s []byte) { w.restoreKeeping(s, "r1") }},
		{"a rewind", "rewound", func(w *world, s []byte) { w.mustRestore(w.restore, s, "r1") }},
		{"a rewind, and a restore that kept the leases", "rewound", func(w *world, s []byte) {
			w.mustRestore(w.restore, s, "r1")
			w.restoreKeeping(snapshotOf(w.t, w.s), "r2")
		}},
		{"a recovery", "recovered", func(w *world, _ []byte) { w.must(&command.Identify{ClusterId: "c1", RecoveryId: "x"}) }},
		{"new members that took over the cluster's ID", "not taken by the members", func(w *world, s []byte) {
			*w = *bareWorld(w.t)
			w.must(&command.Epoch{Term: 1}, &command.SetFeatureLevel{Level: feature.KeptLeases}, &command.Identify{ClusterId: "c2"})
			w.mustRestore(w.restore, s, "r1")
		}},
		{"disks that were set back", "disks have lost", func(w *world, _ []byte) {
			*w = *keepingWorld(w.t.(*testing.T))
			w.must(&command.Leadership{Term: 2, First: w.index + 1})
			for range 5 {
				w.must(&command.Tick{})
			}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := keepingWorld(t)
			w.must(&command.Leadership{Term: 1, First: 1})
			snapshot, saved := snapshotOf(t, w.s), restoredCopy(t, w.s)
			tt.since(w, snapshot)

			why, _ := saved.MayKeepLeases(w.s)
			if (why == "") != (tt.want == "") || !strings.Contains(why, tt.want) {
				t.Errorf("the reason for a rewind is %q, want %q", why, tt.want)
			}
			if r := w.one(w.stageKeeping(snapshot, "last")); (r.Err == nil) != (tt.want == "") {
				t.Errorf("the commit says %v", r.Err)
			}
		})
	}
}

func TestS33_TheLeasesAreKeptFromTheirFeatureLevelOn(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.KeptLeases - 1})
	saved := restoredCopy(t, w.s)

	if why, _ := saved.MayKeepLeases(w.s); !strings.Contains(why, "feature level") {
		t.Errorf("the reason for a rewind is %q, want the feature level", why)
	}
	w.must(&command.SetFeatureLevel{Level: feature.KeptLeases})
	if why, _ := saved.MayKeepLeases(w.s); why != "" {
		t.Errorf("a snapshot from before the upgrade is rewound, because %s", why)
	}
}

func TestS33_KeptLeasesKeepTheirDataKey(t *testing.T) {
	w := keepingWorld(t)
	sealedValues(w, 1)
	saved := restoredCopy(t, w.s)
	change := w.one(&command.UseSealKey{Seen: []byte("wrapped"), Keyring: []byte("second"), DataKey: 2}).Seq
	w.must(&command.Reseal{Values: outdated(w.s, 2)}, &command.FinishSealKey{Change: change})

	// The leader rewraps the snapshot's keyring before it stages it. That must not move the boundary between old and new leases.
	last := w.issue("locks/a/new", rootHash, time.Hour)
	if err := saved.Amend(&command.UseSealKey{Seen: []byte("wrapped"), Keyring: []byte("adopted"), DataKey: 2}); err != nil {
		t.Fatal(err)
	}
	w.restoreKeeping(snapshotOf(t, saved), "r1")

	w.wantStatus("gone", last.ID)
	w.s.Read(func(v *fsm.View) {
		c := v.Cluster()
		if !bytes.Equal(c.Keyring, []byte("second")) {
			t.Errorf("the keyring is %q, which lacks the data key of the kept leases", c.Keyring)
		}
		if c.SealChange.Finished != 0 || v.Outdated() != 1 {
			t.Errorf("the change is %+v with %d values left, want it open for the audit key", c.SealChange, v.Outdated())
		}
	})
}

func TestS33_AnAmendedSnapshotEndsTheVeryNextLease(t *testing.T) {
	w := keepingWorld(t)
	saved := restoredCopy(t, w.s)
	w.issue("locks/a/new", rootHash, time.Hour)
	if err := saved.Amend(&command.PutPolicy{Name: "p", Text: "amended"}); err != nil {
		t.Fatal(err)
	}

	w.restoreKeeping(snapshotOf(t, saved), "r1")

	w.wantStatus("gone", "locks/a/new")
}

// Leases that a rewind or a recovery has set back need their extension, whichever of the two holds began first.
func TestS33_LostTimeIsStillMadeUpFor(t *testing.T) {
	tests := map[string]func(w *world, snapshot []byte) (hold string){
		"a rewind, then a restore": func(w *world, snapshot []byte) string {
			w.advance(2 * time.Hour)
			w.mustRestore(w.restore, snapshot, "r1")
			w.restoreKeeping(snapshotOf(w.t, w.s), "r2")
			return "r2"
		},
		"a restore, then a recovery": func(w *world, snapshot []byte) string {
			w.restoreKeeping(snapshot, "r1")
			w.s.HoldForRecovery("recovery")
			w.advance(2 * time.Hour)
			return "recovery"
		},
	}
	for name, hold := range tests {
		t.Run(name, func(t *testing.T) {
			w := keepingWorld(t)
			w.target("db/creds/x/1", rootHash, time.Hour)

			w.must(&command.ExtendLeases{Restore: hold(w, snapshotOf(t, w.s))})

			w.wantEnd("db/creds/x/1", w.now.Add(time.Hour))
		})
	}
}

func TestS33_LocksWaitButRolesDoNot(t *testing.T) {
	w := lockWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.KeptLeases}, acquire("b/1", "t", 0))
	snapshot := snapshotOf(t, w.s)
	w.must(release("a/1", "t"), &command.Renew{Id: "mutex/b/1", Increment: int64(time.Minute)})

	w.restoreKeeping(snapshot, "r1")

	w.wantHolder("")
	w.wantEnd("mutex/b/1", w.now.Add(time.Minute))
	w.wantFreeAfter(time.Minute, acquire("a/2", "t", 0))
	w.s.Read(func(v *fsm.View) {
		if v.MayHideHolders(targetMnt) {
			t.Error("roles with max_holders wait for a comparison, although no lease was lost")
		}
	})
}

// An operator who has revoked too much freezes the mount. The restore keeps the revocation, so it must keep what holds it back.
func TestS33_AFreezeOutlastsARestore(t *testing.T) {
	w := keepingWorld(t)
	w.target("db/creds/x/1", rootHash, time.Hour)
	snapshot := snapshotOf(t, w.s)
	w.must(&command.FreezeMount{Id: targetMnt, Reason: "mistake"})
	w.sweep(w.one(openPrefix("db")).Job.ID, 10)

	w.restoreKeeping(snapshot, "r1")
	w.must(&command.ReleaseHold{})

	if got := w.destroyable("db/creds/x/1"); got != nil {
		t.Errorf("%v is destroyed, although nobody has thawed its mount", got)
	}
}

func TestS33_AThawOutlastsARestore(t *testing.T) {
	w := keepingWorld(t)
	w.must(&command.FreezeMount{Id: targetMnt, Reason: "maintenance"})
	snapshot := snapshotOf(t, w.s)
	w.must(&command.ThawMount{Id: targetMnt})
	w.target("db/creds/x/new", rootHash, time.Hour)

	w.restoreKeeping(snapshot, "r1")
	w.must(&command.ReleaseHold{})
	w.advance(time.Hour)

	if w.destroyable("db/creds/x/new") == nil {
		t.Error("the newer credential is not destroyed after the release: the freeze is back")
	}
}

func TestS33_AConnectionWithCredentialsKeepsItsSettings(t *testing.T) {
	w := keepingWorld(t)
	writeBoth := func(value string) {
		w.must(&command.PutEntry{MountId: targetMnt, Key: "config/used", Value: []byte(value)},
			&command.PutEntry{MountId: targetMnt, Key: "config/idle", Value: []byte(value)})
	}
	writeBoth("old")
	snapshot := snapshotOf(t, w.s)
	writeBoth("present")

	cmd := reserve("db/creds/x/1", rootHash, time.Hour)
	cmd.Grant.Connection = "config/used"
	w.must(cmd, &command.Activate{Id: "db/creds/x/1"})
	w.restoreKeeping(snapshot, "r1")

	w.s.Read(func(v *fsm.View) {
		for key, want := range map[string]string{"config/used": "present", "config/idle": "old"} {
			if got, _ := v.Entry(targetMnt, key); string(got) != want {
				t.Errorf("%s has the %s settings, want the %s ones", key, got, want)
			}
		}
	})
}
