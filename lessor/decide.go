package lessor

import (
	"time"

	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

var (
	errSecretLost = lease.Errorf(lease.Uncertain,
		"the leader was lost after it had created the credential, whose secret cannot be given again: ask for another one")
	errEndedMeanwhile = lease.Errorf(lease.Conflict, "the lease was revoked or has expired while the leader changed: ask for another one")
)

// action is what a request for a lease does next.
type action uint8

const (
	refuse        action = iota // return the error that comes with it
	askForLease                 // ask as a new request does; a known key or a granted lock yields the existing lease
	respondAgain                // return the result that an earlier attempt has committed
	lockLease                   // lock the existing lease, and decide again
	resume                      // become the creator of its credential, and create that under the same name
	resumeFenced                // the same, and record that late calls of earlier creators can do no harm
	resumeRenamed               // the same under a new name, because a late call would overwrite the secret
)

// observation is what a request knows of the lease that its key or an earlier attempt may have created.
type observation struct {
	earlier replica.Progress
	lease   *lease.Lease // nil if there is none, or no longer
	status  lease.Status // effective at now; meaningless without a lease
	now     lease.Time

	locked        bool          // the request holds the lease's lock. The fields below count only then
	level         uint32        // the cluster's feature level
	createTimeout time.Duration // how long the target may take
	keyed         bool          // the request has an Idempotency-Key
	numbered      bool          // its client numbers the attempts with that key; implies keyed
	superseded    bool          // the log has seen a higher number; implies numbered
	whyEnded      error         // for a repeat whose lease has ended; never nil if there is a lease
	restored      bool          // the lease is from a snapshot whose hold is on, and may have been renewed after that was taken
	creating      bool          // an earlier creator has not said that it is done
	targetFenced  bool          // the target refuses outdated fencing indexes
	hasItem       bool          // the credential has a name at the target, so creating it again replaces it
}

// decide returns the next action of a request for a lease. It is pure, and covers both ways in which a request comes again: its client
// repeats it with an Idempotency-Key, or its entry node continues it after a failover.
func decide(o observation) (action, error) {
	living := o.lease != nil && o.status <= lease.Active
	switch {
	case o.locked:
		return o.takeOver()
	case o.earlier.Done != nil:
		return respondAgain, nil
	case !living && o.earlier.Granted: // no second lease. A key would not prevent that: a short-lived one may have been dropped
		return refuse, errEndedMeanwhile
	case living && o.lease.Kind == lease.Target:
		return lockLease, nil
	}
	return askForLease, nil
}

// takeOver decides whether and how the request creates the credential of an existing lease. The first case that applies wins.
func (o observation) takeOver() (action, error) {
	switch le := o.lease; {
	case o.superseded:
		return refuse, lease.ErrSuperseded
	case le == nil, o.status == lease.Pending && le.Remaining(o.now) < o.createTimeout:
		return refuse, lease.ErrRollingBack
	case o.keyed && o.status <= lease.Active && o.hasLaterCreator(): // the client may have given up, and hold the secret of a repeat
		return refuse, lease.ErrSuperseded
	case o.status == lease.Pending: // nobody has a secret yet
	case o.ownsLease() && (o.status != lease.Active || le.Remaining(o.now) < time.Second):
		return refuse, errEndedMeanwhile
	case o.status != lease.Active:
		return refuse, o.whyEnded
	case o.restored:
		return refuse, o.conflict("comes from a snapshot that was restored: its secret is not created again before the hold is released")
	case le.Generation > 0: // so the first secret is in use
		return refuse, o.conflict("was renewed since: its secret is not created again")
	case le.Remaining(o.now) < time.Second:
		return refuse, o.conflict("is about to end: use another key")
	case !o.hasItem: // there would be a second credential
		return refuse, o.conflict("cannot be shown again: use a new key to get a new one")
	}
	// A creator that left its intent open has not waited for the target either.
	switch lateCallPossible := o.creating || o.status == lease.Pending; {
	case !lateCallPossible, o.level < feature.FinishedCalls:
		return resume, nil
	case o.targetFenced, !o.hasItem: // without an item, a late call has nothing to overwrite
		return resumeFenced, nil
	}
	return resumeRenamed, nil
}

// ownsLease reports whether an earlier attempt of this call asked for the lease, and not another call with the same key.
func (o observation) ownsLease() bool { return o.earlier.LeaseID == o.lease.ID }

// hasLaterCreator reports whether another call has become the creator since this one was or, if it never was, since it arrived.
func (o observation) hasLaterCreator() bool {
	switch {
	case o.earlier.Fence != 0:
		return o.lease.Fence != o.earlier.Fence
	case o.ownsLease():
		return o.lease.Fence != o.lease.FirstFence()
	}
	// Numbers tell better than the arrival which call is the later one.
	return !o.numbered && o.earlier.ArrivalSeq != 0 && o.lease.Fence >= lease.Fence(o.earlier.ArrivalSeq)
}

// conflict returns the error for an active lease whose secret cannot be created again.
func (o observation) conflict(why string) error {
	if o.ownsLease() { // its client has repeated nothing
		return errSecretLost
	}
	return lease.Errorf(lease.Conflict, "this Idempotency-Key already created the lease %q, which %s", o.lease.ID, why)
}
