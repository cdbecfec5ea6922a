package fsm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// clusterWorld returns a cluster with an ID of its own and one member.
func clusterWorld(t testing.TB, id string, level uint32) *world {
	w := bareWorld(t)
	init := initCommand()
	init.ClusterId = id
	w.must(init, &command.Epoch{Term: 1}, &command.SetFeatureLevel{Level: level}, &command.Identify{ClusterId: id},
		&command.PutNode{Id: "n1", ApiAddr: "https://" + id}, mountCommand(targetMnt, "", "db/", "fake"))
	return w
}

// drill is restore for a drill.
func (w *world) drill(snapshot []byte, id string) error {
	for _, cmd := range restoreCommands(w.t, snapshot, id, w.epoch(), 500) {
		if commit, ok := cmd.(*command.CommitRestore); ok {
			commit.Drill = true
		}
		if r := w.one(cmd); r.Err != nil {
			return r.Err
		}
	}
	return nil
}

func (w *world) mustRestore(restore func([]byte, string) error, snapshot []byte, id string) {
	w.t.Helper()
	if err := restore(snapshot, id); err != nil {
		w.t.Fatal(err)
	}
}

func TestNothingEndsADrill(t *testing.T) {
	production, w := clusterWorld(t, "a", 8), clusterWorld(t, "b", 8)
	production.target("db/creds/app/1", rootHash, time.Hour)
	backup, own := snapshotOf(t, production.s), snapshotOf(t, w.s)
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"the drill", func() { w.mustRestore(w.drill, backup, "r1") }},
		{"a release", func() { w.must(&command.ReleaseHold{}) }},
		{"a restart", w.reload},
		{"another drill", func() { w.mustRestore(w.drill, backup, "r2") }},
		{"a plain restore", func() { w.mustRestore(w.restore, backup, "r3") }},
		{"a restore of the state from before", func() { w.mustRestore(w.restore, own, "r4") }},
	} {
		step.do()
		if !w.s.IsDrill() {
			t.Errorf("no drill after %s", step.name)
		}
	}
}

func TestADrillTakesThePlaceOfNoRealCluster(t *testing.T) {
	production, busy, successor, drill := clusterWorld(t, "a", 8), clusterWorld(t, "b", 8), clusterWorld(t, "c", 8), clusterWorld(t, "d", 8)
	backup := snapshotOf(t, production.s)
	busy.target("db/creds/app/1", rootHash, time.Hour)
	early := snapshotOf(t, successor.s)
	successor.mustRestore(successor.restore, backup, "r1")
	drill.mustRestore(drill.drill, backup, "r1")

	for _, tt := range []struct {
		err  error
		want string
	}{
		{production.drill(backup, "r2"), "own cluster"},
		{successor.drill(backup, "r2"), "own cluster"},
		{successor.drill(early, "r3"), "own cluster"},
		{busy.drill(backup, "r2"), "leases at targets"},
		{production.restore(snapshotOf(t, drill.s), "r3"), "is from a drill"},
	} {
		if tt.err == nil || !strings.Contains(tt.err.Error(), tt.want) {
			t.Errorf("got %v, want %q", tt.err, tt.want)
		}
	}

	if production.s.IsDrill() {
		t.Error("a refused drill took effect in the cluster of the backup")
	}
	if successor.s.IsDrill() {
		t.Error("a refused drill took effect in the successor")
	}
	if busy.s.IsDrill() {
		t.Error("a refused drill took effect in the cluster with leases")
	}
}

func TestARepeatedRestoreRemembersAClusterWithoutAnIdentity(t *testing.T) {
	old, w := bareWorld(t), clusterWorld(t, "b", 8)
	old.must(initCommand(), &command.Epoch{Term: 1}, &command.PutNode{Id: "n1", ApiAddr: "https://a"})
	for _, id := range []string{"r1", "r2"} {
		w.mustRestore(w.restore, snapshotOf(t, old.s), id)
		w.s.Read(func(v *fsm.View) {
			members := v.RestoreHold().SourceMembers
			if len(members) != 1 {
				t.Errorf("%s: the members of the source are %v, want one", id, members)
			}
			if !v.AwaitsReconcile("new") {
				t.Errorf("%s: comparisons do not wait", id)
			}
		})
	}
}

func TestARestoreRemembersTheOtherClusterFromItsLevelOn(t *testing.T) {
	for level, want := range map[uint32]bool{feature.Drills - 1: false, feature.Drills: true} {
		w := clusterWorld(t, "b", level)
		w.mustRestore(w.restore, snapshotOf(t, clusterWorld(t, "a", 7).s), "r1")
		w.mustRestore(w.restore, snapshotOf(t, w.s), "r2") // a snapshot of the held state forgets nothing
		w.reload()
		w.s.Read(func(v *fsm.View) {
			members := v.RestoreHold().SourceMembers
			got := len(members) == 1 && members[0].APIAddr == "https://a"
			if got != want {
				t.Errorf("level %d: the members of the source are %v, want the one at https://a: %v", level, members, want)
			}
			if v.AwaitsReconcile("new") != want {
				t.Errorf("level %d: comparisons wait: %v, want %v", level, v.AwaitsReconcile("new"), want)
			}
		})

		w.must(&command.ReleaseHold{}, &command.ResumeReconcile{MountId: "new"})
		w.s.Read(func(v *fsm.View) {
			if v.AwaitsReconcile(targetMnt) != want {
				t.Errorf("level %d: the comparison of another mount waits: %v, want %v", level, v.AwaitsReconcile(targetMnt), want)
			}
			if v.AwaitsReconcile("new") {
				t.Errorf("level %d: the comparison that was resumed still waits", level)
			}
		})
	}
}

func TestAnExtensionGivesBackTheTimeSinceTheSnapshot(t *testing.T) {
	fsm.Limits{"extendStep": 2}.UseIn(t)
	w := clusterWorld(t, "a", 8)
	w.token("t", rootHash, 5*time.Minute)
	w.target("db/ended", rootHash, time.Second)
	w.target("db/of-token", "t", time.Hour)
	w.target("db/renewed", rootHash, time.Hour)
	w.target("db/short", rootHash, 2*time.Minute)
	w.target("db/capped", rootHash, 2*time.Minute)
	w.must(&command.Renew{Id: "db/capped", Limits: &command.RoleLimits{MaxTtl: int64(3 * time.Minute)}})
	w.advance(time.Minute)
	w.must(&command.Tick{})
	backup := snapshotOf(t, w.s)

	w.advance(10 * time.Minute)
	w.mustRestore(w.restore, backup, "r1")
	w.must(&command.Renew{Id: "db/renewed", Increment: int64(20 * time.Minute)})
	w.s.Read(func(v *fsm.View) {
		for id, want := range map[string][2]bool{"db/ended": {true, true}, "db/capped": {true, true}, "db/short": {true, false},
			"db/of-token": {true, false}, "db/renewed": {false, false}} {
			if asItIs, extended := v.EndsAtRelease(v.Lease(id), w.now); [2]bool{asItIs, extended} != want {
				t.Errorf("%s ends at the release: %v, and extended: %v; want %v", id, asItIs, extended, want)
			}
		}
	})

	for pass := range 2 { // the second adds only the time since the first
		w.advance(time.Duration(pass) * time.Minute)
		for more := true; more; w.reload() {
			w.must(&command.ExtendLeases{Restore: "r1"})
			w.s.Read(func(v *fsm.View) { more = v.RestoreHold().Extension.Until != 0 })
		}
	}

	w.wantStatus("revoking", "db/ended", "db/capped")
	w.wantStatus("active", "db/of-token")
	for id, want := range map[string]time.Duration{"db/short": time.Minute, "db/renewed": 19 * time.Minute} {
		if got := w.lease(id).Remaining(w.now); got != want {
			t.Errorf("%s has %v left, want %v", id, got, want)
		}
	}
	w.check()

	w.must(&command.ReleaseHold{})
	if w.one(&command.ExtendLeases{Restore: "r1"}).Err == nil {
		t.Error("leases were extended without a hold")
	}
}
