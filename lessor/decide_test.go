package lessor // the decisions are private, and some of their cases need a race to be reached from outside

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// scenario is what a request has observed, and whether it holds the lease's lock yet.
type scenario struct {
	lockedObservation
	locked bool
}

func (s scenario) decide() (action, error) {
	if s.locked {
		return decideTakeover(s.lockedObservation)
	}
	return decideOnArrival(s.observation)
}

// fact changes the scenario that each case starts from: a repeat with a key has locked an active lease that nobody else works on.
type fact func(*scenario)

func unlocked(o *scenario)     { o.locked = false }
func noLease(o *scenario)      { o.lease = nil }
func noTarget(o *scenario)     { o.lease.Kind = lease.Plain }
func intent(o *scenario)       { o.status = lease.Pending }
func revoked(o *scenario)      { o.status = lease.Revoking }
func renewed(o *scenario)      { o.lease.Generation = 1 }
func askedEarlier(o *scenario) { o.earlier.LeaseID = "db/1" }
func gotEarlier(o *scenario)   { o.earlier.LeaseID, o.earlier.Granted = "db/1", true }
func doneEarlier(o *scenario)  { o.earlier.Done = new(fsm.Result) }
func noKey(o *scenario)        { o.keyed = false }
func numbered(o *scenario)     { o.numbered = true }
func superseded(o *scenario)   { o.numbered, o.superseded = true, true }
func restored(o *scenario)     { o.restored = true }
func creating(o *scenario)     { o.creating = true }
func targetFenced(o *scenario) { o.targetFenced = true }
func noItem(o *scenario)       { o.hasItem = false }

func timeLeft(d time.Duration) fact {
	return func(o *scenario) { o.lease.ExpireTime = o.now.Add(d) }
}
func leaseFence(f lease.Fence) fact { return func(o *scenario) { o.lease.Fence = f } }
func ownFence(f lease.Fence) fact   { return func(o *scenario) { o.earlier.Fence = f } }
func arrivedAt(seq uint64) fact     { return func(o *scenario) { o.earlier.ArrivalSeq = seq } }

func TestDecide(t *testing.T) {
	whyEnded := errors.New("the state's reason")
	for _, c := range []struct {
		name  string
		facts []fact
		want  action
		err   error // its text must be part of the error's
	}{
		{"a new request asks", []fact{unlocked, noLease}, askForLease, nil},
		{"a committed call responds, also if its lease is gone", []fact{unlocked, gotEarlier, doneEarlier, noLease}, respondAgain, nil},
		{"a waiter asks again", []fact{unlocked, askedEarlier, noLease}, askForLease, nil},
		{"a call that gave its intent up asks again", []fact{unlocked, askedEarlier, revoked}, askForLease, nil},
		{"a revoked lease is not replaced", []fact{unlocked, gotEarlier, revoked}, refuse, errEndedMeanwhile},
		{"nor is one that is gone", []fact{unlocked, gotEarlier, noLease}, refuse, errEndedMeanwhile},
		{"an intent is continued", []fact{unlocked, gotEarlier, intent}, lockLease, nil},
		{"an active lease is continued", []fact{unlocked, gotEarlier}, lockLease, nil},
		{"without a target there is nothing to take over", []fact{unlocked, gotEarlier, noTarget}, askForLease, nil},

		{"a repeat replaces the secret", nil, resume, nil},
		{"so does a continued call", []fact{gotEarlier}, resume, nil},
		{"an unfinished creator forces a new name", []fact{creating}, resumeRenamed, nil},
		{"so does an open intent", []fact{intent}, resumeRenamed, nil},
		{"not at a target that checks indexes", []fact{intent, targetFenced}, resumeFenced, nil},
		{"nor without an item", []fact{intent, noItem}, resumeFenced, nil},

		{"a higher attempt number wins before all else", []fact{superseded, noLease}, refuse, lease.ErrSuperseded},
		{"a repeat has taken the call's lease", []fact{gotEarlier, leaseFence(20)}, refuse, lease.ErrSuperseded},
		{"without a key there is no repeat", []fact{gotEarlier, leaseFence(20), noKey}, resume, nil},
		{"the call itself was the last creator", []fact{gotEarlier, ownFence(20), leaseFence(20)}, resume, nil},
		{"another creator has followed it", []fact{ownFence(20), leaseFence(22)}, refuse, lease.ErrSuperseded},
		{"a creator since its arrival wins", []fact{arrivedAt(10)}, refuse, lease.ErrSuperseded},
		{"one before its arrival does not", []fact{arrivedAt(11)}, resume, nil},
		{"numbers overrule the arrival", []fact{arrivedAt(10), numbered}, resume, nil},

		{"the lease went while the request waited", []fact{noLease}, refuse, lease.ErrRollingBack},
		{"the target might outlast the intent", []fact{intent, timeLeft(29 * time.Second)}, refuse, lease.ErrRollingBack},
		{"the intent has just enough time", []fact{intent, timeLeft(30 * time.Second)}, resumeRenamed, nil},
		{"the key's lease has ended", []fact{revoked}, refuse, whyEnded},
		{"the call's lease has ended", []fact{gotEarlier, revoked, leaseFence(20)}, refuse, errEndedMeanwhile},
		{"the key's lease is about to end", []fact{timeLeft(time.Second - 1)}, refuse, errors.New("about to end")},
		{"the call's lease is about to end", []fact{gotEarlier, timeLeft(time.Second - 1)}, refuse, errEndedMeanwhile},
		{"a renewed secret is in use", []fact{renewed}, refuse, errors.New("was renewed")},
		{"a restored one may be", []fact{restored}, refuse, errors.New("was restored")},
		{"a restored intent has none", []fact{restored, intent}, resumeRenamed, nil},
		{"a secret without an item cannot be replaced", []fact{noItem}, refuse, errors.New("cannot be shown again")},
		{"a continued call is told of no key", []fact{gotEarlier, noItem}, refuse, errSecretLost},
	} {
		now := lease.Time(1)
		le := &lease.Lease{ID: "db/1", Source: &lease.Source{Kind: lease.Target}, Seq: 10, Fence: 10, ExpireTime: now.Add(time.Hour)}
		o := scenario{locked: true, lockedObservation: lockedObservation{
			observation:   observation{lease: le, status: lease.Active, now: now},
			createTimeout: 30 * time.Second, keyed: true, hasItem: true, whyEnded: whyEnded,
		}}
		for _, set := range c.facts {
			set(&o)
		}

		got, err := o.decide()
		if got != c.want {
			t.Errorf("%s: action = %d, want %d", c.name, got, c.want)
		}
		switch {
		case (err == nil) != (c.err == nil):
			t.Errorf("%s: error = %v, want %v", c.name, err, c.err)
		case err != nil && !strings.Contains(err.Error(), c.err.Error()):
			t.Errorf("%s: error = %q, want it to contain %q", c.name, err, c.err)
		}
	}
}
