package fsm_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

const shortLock, longLock = 10 * time.Second, 5 * time.Minute

// delayWorld has the lock mounts "own" and "neighbor", and "tenant" at the path of the first in another namespace.
type delayWorld struct {
	*world
	snapshot []byte // from before any lock
}

func newDelayWorld(t *testing.T, level uint32) delayWorld {
	w := delayWorld{world: newWorld(t)}
	w.must(&command.SetFeatureLevel{Level: level}, &command.Identify{ClusterId: "c1"}, createNamespace("blue", "blue/"))
	w.enable("own", "", "mutex/")
	w.enable("neighbor", "", "mutex2/")
	w.enable("tenant", "blue", "mutex/")
	w.snapshot = snapshotOf(t, w.s)
	return w
}

func (w delayWorld) enable(id, namespace, path string) {
	m := mountCommand(id, namespace, path, lease.LockType)
	m.Config = fsm.ConfigRecord(lease.MountConfig{MaxTTL: shortLock})
	w.must(m)
}

func (w delayWorld) tune(id string, most time.Duration) {
	w.must(&command.TuneMount{Id: id, Config: fsm.ConfigRecord(lease.MountConfig{MaxTTL: most})})
}

func (w delayWorld) move(id, path string) {
	w.sweep(w.must(&command.MoveMount{Id: id, Path: path})[0].Job.ID, 10)
}

func (w delayWorld) disable(id string) { w.sweep(w.must(&command.DisableMount{Id: id})[0].Job.ID, 10) }

func (w delayWorld) request(id, name string) *command.Acquire {
	var m *lease.Mount
	w.s.Read(func(v *fsm.View) { m = v.Mount(id) })
	g := grant(m.Path+name+"/"+id, rootHash, longLock)
	g.MountId, g.Namespace = id, m.Namespace
	return &command.Acquire{Grant: g, Limit: 1}
}

func (w delayWorld) holdLong(id string) {
	w.tune(id, longLock)
	w.must(w.request(id, "jobs/a"))
}

func (w delayWorld) goBack(restoreID string) {
	w.mustRestore(w.restore, w.snapshot, restoreID)
	w.must(&command.ReleaseHold{})
}

// recoverLong leaves "own" with holders of which nothing is known but the mount's maximum.
func (w delayWorld) recoverLong() {
	w.tune("own", longLock)
	w.must(&command.Identify{ClusterId: "c1", RecoveryId: "r"})
}

// longLockLosses are histories that forget a long lock. Each returns the mount that must wait for it.
var longLockLosses = map[string]func(w delayWorld) string{
	"the maximum was raised after the snapshot": func(w delayWorld) string {
		w.holdLong("own")
		w.goBack("r1")
		return "own"
	},
	"the mount was enabled after the snapshot": func(w delayWorld) string {
		w.enable("lost", "", "late/locks/")
		w.holdLong("lost")
		w.goBack("r1")
		w.enable("new", "", "late/locks/")
		return "new"
	},
	"it was also disabled": func(w delayWorld) string {
		w.enable("lost", "", "late/locks/")
		w.holdLong("lost")
		w.disable("lost")
		w.goBack("r1")
		w.enable("new", "", "late/locks/")
		return "new"
	},
	"a mount is enabled above a lost one": func(w delayWorld) string {
		w.enable("lost", "", "late/locks/")
		w.holdLong("lost")
		w.goBack("r1")
		w.enable("new", "", "late/")
		return "new"
	},
	"a mount is enabled below a lost one": func(w delayWorld) string {
		w.enable("lost", "", "late/locks/")
		w.holdLong("lost")
		w.goBack("r1")
		w.enable("new", "", "late/locks/jobs/")
		return "new"
	},
	"a mount is moved to the path of a lost one": func(w delayWorld) string {
		w.enable("lost", "", "late/locks/")
		w.holdLong("lost")
		w.goBack("r1")
		w.move("own", "late/locks/")
		return "own"
	},
	"the namespace was created after the snapshot": func(w delayWorld) string {
		w.must(createNamespace("red", "red/"))
		w.enable("lost", "red", "mutex/")
		w.holdLong("lost")
		w.goBack("r1")
		w.must(createNamespace("red2", "red/"))
		w.enable("new", "red2", "mutex/")
		return "new"
	},
	"the restore takes a move back": func(w delayWorld) string {
		w.move("own", "moved/")
		w.holdLong("own")
		w.goBack("r1")
		return "own"
	},
	"the mount was moved and disabled": func(w delayWorld) string {
		w.move("own", "moved/")
		w.holdLong("own")
		w.disable("own")
		w.goBack("r1")
		return "own"
	},
	"the mount is moved afterwards": func(w delayWorld) string {
		w.holdLong("own")
		w.goBack("r1")
		w.move("own", "moved/")
		return "own"
	},
	"a second restore follows": func(w delayWorld) string {
		w.enable("lost", "", "late/locks/")
		w.holdLong("lost")
		w.goBack("r1")
		w.goBack("r2")
		w.enable("new", "", "late/locks/")
		return "new"
	},
	"a restore follows a recovery": func(w delayWorld) string {
		w.recoverLong()
		w.goBack("r1")
		return "own"
	},
	"the maximum is lowered": func(w delayWorld) string {
		w.recoverLong()
		w.tune("own", shortLock)
		return "own"
	},
	"the mount is replaced": func(w delayWorld) string {
		w.recoverLong()
		w.disable("own")
		w.enable("new", "", "mutex/")
		return "new"
	},
	"another mount takes the path of a moved one": func(w delayWorld) string {
		w.recoverLong()
		w.move("own", "moved/")
		w.enable("new", "", "mutex/")
		return "new"
	},
	"log time jumps": func(w delayWorld) string {
		w.holdLong("own")
		w.goBack("r1")
		w.must(&command.AnnounceJump{To: int64(w.now.Add(time.Hour))})
		w.advance(time.Hour)
		w.must(&command.Tick{})
		return "own"
	},
}

func TestS30_ForgottenLocksDelayOnlyTheirMount(t *testing.T) {
	for name, lose := range longLockLosses {
		t.Run(name, func(t *testing.T) {
			w := newDelayWorld(t, feature.LockDelays)
			waits := lose(w)
			w.reload()
			w.wantFreeAfter(shortLock, w.request("tenant", "jobs/a"))
			w.must(w.request("neighbor", "jobs/a"))
			w.wantFreeAfter(longLock-shortLock, w.request(waits, "jobs/a"))
			w.check()
		})
	}
}

// Older nodes apply the same log, and a delay that began beside them does not say which mount it is for.
func TestForgottenLocksDelayAllMountsAtAnEarlierLevel(t *testing.T) {
	for _, name := range []string{"the maximum was raised after the snapshot", "the maximum is lowered"} {
		w := newDelayWorld(t, feature.LockDelays-1)
		longLockLosses[name](w)
		w.must(&command.SetFeatureLevel{Level: feature.LockDelays})
		w.goBack("r2")
		w.wantFreeAfter(longLock, w.request("tenant", "jobs/a"))
	}
}
