// Package quotas enforces the quotas on the number of leases when a lease is created (Keeper). It also writes and deletes quotas: those
// on leases, on the rate of requests and on stored data (Rules).
package quotas

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/replica"
)

// Keeper proposes the commands that create leases, subject to the quotas. The state machine decides whether a quota has room. The keeper
// checks beforehand, to keep commands that would be refused out of the log, and marks those that are exempt. It is safe for concurrent use.
type Keeper struct {
	replica *replica.Replica
	log     *slog.Logger
	refused refusals

	ofCluster health.Recent // refusals by a quota or a rate limit for the whole cluster

	// MayChange reports whether a token may change a quota of leases. A request is exempt if its caller or owner may change each quota that
	// decides about its lease, so that whoever can raise a limit can also log in: a role's quota replaces the others for its logins. If
	// MayChange is nil, only root tokens are exempt. It must be set before the first request.
	MayChange func(t *lease.Token, quota string) bool
}

// New returns a Keeper.
func New(r *replica.Replica, log *slog.Logger, metrics *telemetry.Registry) *Keeper {
	k := &Keeper{replica: r, log: log}
	registerMetrics(metrics, r, &k.refused)
	return k
}

// LeaseRequest describes a lease to create.
type LeaseRequest struct {
	Lease  *lease.Lease // the planned lease; only its ID, Namespace, Path, MountID, Role and Kind are used
	Owner  *lease.Token // the token that will own the lease, or the new token if the lease is a token's
	Caller *lease.Token // the token of the request; nil if it has none, as in a login
	Exempt *bool        // points to the field of the command that exempts it from quotas

	// Keyed means that the request may repeat an earlier one, whose lease or waiter exists. Only the state machine can tell.
	Keyed bool
}

// Propose proposes a command that creates a lease, and returns warnings about quotas that are nearly full. If a quota refuses the lease,
// nothing was created, and the error has the code Limited.
func (k *Keeper) Propose(ctx context.Context, cmd fsm.Command, r LeaseRequest) (fsm.Result, []string, error) {
	if err := k.Admit(r); err != nil {
		return fsm.Result{}, nil, err
	}

	// A quota may fill up after Admit. If the request is exempt, Exempts marks the command, and a second proposal passes.
	res, err := k.replica.Propose(ctx, cmd)
	if err != nil && k.Exempts(r, err) {
		res, err = k.replica.Propose(ctx, cmd)
	}
	if err != nil {
		return res, nil, err
	}
	return res, k.Warnings(res), nil
}

// Admit returns an error if a full quota would refuse the lease, and marks the command instead if the request is exempt. Callers that
// propose the command without Keeper.Propose must call it first.
func (k *Keeper) Admit(r LeaseRequest) error {
	// A Keyed request is let through, because a repeat of an earlier request needs no room.
	refusal := k.refusal(r)
	if refusal == nil || k.exempt(r, refusal) || r.Keyed {
		return nil
	}

	k.noteRefusal(refusal.Quota)
	return refusal.Err
}

// Exempts reports whether a command that the state machine has refused with err must be proposed again, and marks it as exempt if so. That
// happens when another request has filled a quota since Admit, the quota is still full, and this request is exempt.
func (k *Keeper) Exempts(r LeaseRequest, err error) bool {
	if lease.CodeOf(err) != lease.Limited || *r.Exempt {
		return false
	}

	refusal := k.refusal(r)
	if refusal == nil {
		return false
	}

	if k.exempt(r, refusal) {
		return true
	}
	k.noteRefusal(refusal.Quota)
	return false
}

// noteRefusal records that a quota has refused a lease.
func (k *Keeper) noteRefusal(name string) {
	k.refused.add(name)

	var q *fsm.Quota
	k.replica.Read(func(v *fsm.View) { q = v.Quota(fsm.LeaseCount, name) })
	if q != nil && q.Global() {
		k.NoteClusterRefusal(fmt.Errorf("the quota %s of %d leases is full", name, q.MaxLeases))
	}
}

// NoteClusterRefusal records that a quota or a rate limit for the whole cluster has refused a call at this node. cause names it.
func (k *Keeper) NoteClusterRefusal(cause error) { k.ofCluster.Note(k.replica.Now().Std(), cause) }

// ForgetClusterRefusals is for a change of the rules. If that was not enough, the next refusal brings the problem back.
func (k *Keeper) ForgetClusterRefusals() { k.ofCluster.Clear() }

// CheckCluster returns the cause of the last such refusal, while they keep happening.
func (k *Keeper) CheckCluster() error { return k.ofCluster.Check(k.replica.Now().Std()) }

// refusal returns why a quota has no room for a lease now, or nil.
func (k *Keeper) refusal(r LeaseRequest) (refusal *fsm.QuotaRefusal) {
	k.replica.Read(func(v *fsm.View) { refusal = v.QuotaRefuses(r.Lease, r.Owner, max(k.replica.Now(), v.Now())) })
	return refusal
}

// exempt reports whether a request is exempt from a refusal, and marks the command if so.
func (k *Keeper) exempt(r LeaseRequest, refusal *fsm.QuotaRefusal) bool {
	// The mark lets the command pass every quota, also one that fills before it is applied, as in a batch or in the queue of a lock. So
	// the right to change only the full one is not enough.
	for _, quota := range refusal.Governing {
		if !k.mayChange(r.Caller, quota) && !k.mayChange(r.Owner, quota) {
			return false
		}
	}

	*r.Exempt = true
	return true
}

// mayChange reports whether a token, which may be nil, may change a quota.
func (k *Keeper) mayChange(t *lease.Token, quota string) bool {
	return t != nil && (t.Root() || (k.MayChange != nil && k.MayChange(t, quota)))
}

// Warnings returns a warning for the response about each quota that the new lease leaves nearly full. The server's log gets one only when a
// quota has just become nearly full, or full.
func (k *Keeper) Warnings(res fsm.Result) (texts []string) {
	for _, u := range res.Quotas {
		texts = append(texts, fmt.Sprintf("the quota %q is %d %% used: %d of %d leases. When it is full, new leases are refused",
			u.Name, 100*u.Used/u.MaxLeases, u.Used, u.MaxLeases))
		if u.Rose {
			k.log.Warn("a lease quota is nearly or entirely used up", "quota", u.Name, "used", u.Used, "max", u.MaxLeases)
		}
	}
	return texts
}
