package fsm_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	lockMount = "m-mutex" // mutex/, with a maximum of a minute
	lockTTL   = 30 * time.Second
)

func lockMountCommand() *command.EnableMount {
	m := mountCommand(lockMount, "", "mutex/", lease.LockType)
	m.Config = fsm.ConfigRecord(lease.MountConfig{MaxTTL: time.Minute})
	return m
}

// acquire asks for the lease mutex/<id>, whose path is the name.
func acquire(id, owner string, wait time.Duration) *command.Acquire {
	g := grant("mutex/"+id, owner, lockTTL)
	g.MountId = lockMount
	return &command.Acquire{Grant: g, Limit: 1, Wait: int64(wait)}
}

func withKey(m *command.Acquire, key string) *command.Acquire {
	m.Grant.Idempotency = &command.Idempotency{Key: []byte(key), Body: []byte("same")}
	return m
}

func release(id, caller string) *command.Revoke {
	return &command.Revoke{Ids: []string{"mutex/" + id}, Cause: "revoked", Caller: caller}
}

// lockWorld returns a world in which the token t holds mutex/a with the lease a/1.
func lockWorld(t *testing.T) *world {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.Locks}, &command.Identify{ClusterId: "c1"}, lockMountCommand())
	w.token("t", "", 48*time.Hour)
	w.must(acquire("a/1", "t", 0))
	return w
}

func (w *world) lockAt(path string) (l fsm.Lock) {
	w.s.Read(func(v *fsm.View) { l = v.Lock("", path, w.now, 0) })
	return l
}

// wantHolder checks which lease holds mutex/a, "" for none.
func (w *world) wantHolder(want string) {
	w.t.Helper()
	got := ""
	for _, h := range w.lockAt("mutex/a").Holders {
		got += strings.TrimPrefix(h.Lease.ID, "mutex/")
	}
	if got != want {
		w.t.Fatalf("the holder is %q, want %q", got, want)
	}
}

// wantFreeAfter checks that a request is refused for exactly so long, and returns its grant.
func (w *world) wantFreeAfter(d time.Duration, m *command.Acquire) fsm.Result {
	w.t.Helper()
	w.advance(d - 1)
	if r := w.one(m); r.Err == nil || r.Err.ErrorCode != lease.CodeLockHeld {
		w.t.Fatalf("just before the end: got %v, want the lock to be held", r.Err)
	}
	w.advance(1)
	return w.must(m)[0]
}

func TestS29_OnlyTheHolderFreesItsSlotEarly(t *testing.T) {
	revoke := release("a/1", rootHash)
	for name, end := range map[string]func(w *world, next *command.Grant){
		"another token": func(w *world, _ *command.Grant) { w.must(revoke) },
		"a prefix":      func(w *world, _ *command.Grant) { w.sweep(w.one(openPrefix("mutex")).Job.ID, 10) },
		"the end of its token": func(w *world, _ *command.Grant) {
			w.sweep(w.one(&command.RevokeToken{Hash: "t", Cause: "token-revoked"}).Job.ID, 10)
		},
		"a renewal that shortens": func(w *world, _ *command.Grant) {
			w.must(&command.Renew{Id: "mutex/a/1", Increment: 1})
			w.advance(1)
			w.must(&command.Expire{Epoch: 1, Leases: []*command.Ref{{Id: "mutex/a/1", Generation: 2}}})
			w.advance(-1)
		},
		"a mount that is replaced": func(w *world, next *command.Grant) {
			w.sweep(w.one(&command.DisableMount{Id: lockMount}).Job.ID, 10)
			next.MountId = w.must(mountCommand("m-new", "", "mutex/", lease.LockType))[0].Mount.ID
		},
		"a mount that is moved": func(w *world, next *command.Grant) {
			w.sweep(w.one(&command.MoveMount{Id: lockMount, Path: "moved/"}).Job.ID, 10)
			next.Id, next.Path = "moved/a/2", "moved/a"
		},
		"a jump of log time": func(w *world, _ *command.Grant) {
			w.must(&command.AnnounceJump{To: int64(w.now.Add(time.Hour))})
			w.advance(time.Hour)
			w.must(&command.Expire{Epoch: 1, Leases: []*command.Ref{{Id: "mutex/a/1", Generation: 1}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, next := lockWorld(t), acquire("a/2", rootHash, 0)
			w.must(&command.Renew{Id: "mutex/a/1", Increment: int64(45 * time.Second)})

			end(w, next.Grant)
			w.wantStatus("gone", "mutex/a/1")
			w.wantFreeAfter(45*time.Second, next)
		})
	}
}

func TestS29_ALockIsBrokenOnPurpose(t *testing.T) {
	w := lockWorld(t)
	first := w.lockAt("mutex/a").Holders[0].FencingToken
	w.must(acquire("a/2", rootHash, time.Minute))
	for _, want := range []int{1, 0} { // done twice, it does not hit the successor
		if r := w.one(&command.BreakLock{Path: "mutex/a", FencingToken: first}); r.Count != want {
			t.Errorf("%d slots were broken, want %d", r.Count, want)
		}
		w.wantHolder("a/2")
	}
	w.wantStatus("gone", "mutex/a/1")
}

func TestS30_ForgottenLocksRunOut(t *testing.T) {
	for name, forget := range map[string]func(w *world){
		"recovery": func(w *world) { w.must(&command.Identify{ClusterId: "c1", RecoveryId: "r"}) },
		"restore":  func(w *world) { w.mustRestore(w.restore, snapshotOf(w.t, w.s), "r1") },
	} {
		t.Run(name, func(t *testing.T) {
			w := lockWorld(t)
			before := w.lockAt("mutex/a").Holders[0].FencingToken
			forget(w)
			if r := w.one(&command.Renew{Id: "mutex/a/1"}); r.Err != lease.ErrNotRenewable {
				t.Errorf("renewal: got %v, want it refused", r.Err)
			}
			w.must(&command.TuneMount{Id: lockMount, Config: fsm.ConfigRecord(lease.MountConfig{MaxTTL: time.Second})})
			if got := w.wantFreeAfter(time.Minute, acquire("unknown/1", rootHash, 0)).Slot.FencingToken; got <= before {
				t.Errorf("fencing token %d after %d", got, before)
			}
			w.must(acquire("a/2", rootHash, 0))
		})
	}
}

// An etcd waiter was told that it had the lock although its own lease had ended (etcd-io/etcd#11456).
func TestAWaiterThatIsGoneGetsNothing(t *testing.T) {
	w := lockWorld(t)
	w.token("short", "", time.Second)
	w.must(acquire("a/2", "short", time.Minute), acquire("a/3", rootHash, time.Second), acquire("a/4", rootHash, time.Minute),
		acquire("a/5", rootHash, time.Minute), acquire("a/6", rootHash, time.Minute), &command.Leave{Id: "mutex/a/4"})
	w.advance(time.Second)
	w.must(release("a/1", "t"))
	w.wantHolder("a/5")
	w.must(&command.Leave{Id: "mutex/a/5"}) // it raced with the grant
	w.wantHolder("a/6")
}

// Consul's holders gave up at an election (hashicorp/consul#1162), and a stalled etcd leader revoked what its successor had renewed
// (etcd-io/etcd#15247).
func TestS31_HoldersAndOrderSurviveAFailover(t *testing.T) {
	w := lockWorld(t)
	w.must(acquire("a/2", rootHash, time.Minute), withKey(acquire("a/3", rootHash, time.Minute), "first"),
		withKey(acquire("a/4", rootHash, time.Minute), "second"), &command.Epoch{Term: 2})

	w.advance(lease.LockAbsence)
	w.must(&command.Renew{Id: "mutex/a/1"}, acquire("a/5", rootHash, time.Minute))
	w.must(withKey(acquire("a/6", rootHash, time.Minute), "second"), withKey(acquire("a/7", rootHash, time.Minute), "first"))

	w.advance(lockTTL - time.Second)
	w.one(&command.Expire{Epoch: 1, Leases: []*command.Ref{{Id: "mutex/a/1"}}})
	w.wantHolder("a/1")

	w.must(release("a/1", "t"))
	switch r := w.one(withKey(acquire("a/8", rootHash, 0), "first")); {
	case !r.Repeated:
		t.Fatalf("a repeat does not count as one: %+v", r)
	case r.Lease.ID != "mutex/a/7":
		t.Fatalf("a repeat got the lease %s, want mutex/a/7, that of its key", r.Lease.ID)
	}

	w.must(&command.Leave{Id: "mutex/a/7"}) // sent for the call whose response the repeat has replaced
	for _, id := range []string{"a/7", "a/6", "a/5"} {
		w.wantHolder(id)
		w.must(release(id, rootHash))
	}
	w.wantHolder("")
}

func TestS4_ALockIsRenewedWithoutEndInCappedSteps(t *testing.T) {
	w := lockWorld(t)
	for range 100 {
		w.advance(20 * time.Second)
		r := w.must(&command.Renew{Id: "mutex/a/1", Increment: int64(time.Hour)})[0]
		switch got := r.Lease.Remaining(w.now); {
		case got != time.Minute:
			t.Fatalf("renewed for %s, want a minute", got)
		case r.Cap == nil:
			t.Fatal("renewed without the warning that the increment was capped")
		}
	}
}
