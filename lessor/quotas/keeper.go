// Package quotas enforces the quotas on the number of leases when a lease is created (Keeper). It also writes and deletes quotas, both
// those on leases and those on the rate of requests (Rules).
package quotas

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/leasehold/leasehold/fsm"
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

	// MayChange reports whether a token may change a quota of leases. Such a token is exempt from that quota, so that there is a way to
	// raise a limit. If MayChange is nil, only root tokens are exempt. It must be set before the first request.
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

	// A quota may fill up after Admit. If the request is exempt from it, Exempts marks the command, and a second proposal passes.
	res, err := k.replica.Propose(ctx, cmd)
	if err != nil && k.Exempts(r, err) {
		res, err = k.replica.Propose(ctx, cmd)
	}
	if err != nil {
		return res, nil, err
	}
	return res, k.Warnings(res), nil
}

// Admit returns an error if a full quota would refuse the lease, and marks the command if the request is exempt from all that are full.
// Callers that propose the command without Keeper.Propose must call it first.
func (k *Keeper) Admit(r LeaseRequest) error {
	// A Keyed request is let through, because a repeat of an earlier request needs no room.
	refusal := k.check(r)
	if refusal == nil || r.Keyed {
		return nil
	}

	k.refused.add(refusal.Quota)
	return refusal.Err
}

// Exempts reports whether a command that the state machine has refused with err must be proposed again, and marks it as exempt if so. That
// happens when another request has filled a quota since Admit, the quota is still full, and this request is exempt from all that are.
func (k *Keeper) Exempts(r LeaseRequest, err error) bool {
	if lease.CodeOf(err) != lease.Limited || *r.Exempt {
		return false
	}

	if refusal := k.check(r); refusal != nil {
		k.refused.add(refusal.Quota)
	}
	return *r.Exempt
}

// check returns the refusal of a quota that is full now, and from which the request is not exempt, or nil. If quotas are full and the
// request is exempt from them all, it marks the command.
func (k *Keeper) check(r LeaseRequest) *fsm.QuotaRefusal {
	var full []fsm.QuotaRefusal
	k.replica.Read(func(v *fsm.View) { full = v.QuotaRefusals(r.Lease, r.Owner, max(k.replica.Now(), v.Now())) })

	// The mark lets a command pass every quota, so the right to change one of two is not enough.
	for i := range full {
		if !k.isExempt(r, full[i].Quota) {
			return &full[i]
		}
	}

	if len(full) > 0 {
		*r.Exempt = true
	}
	return nil
}

// isExempt reports whether the caller or the owner may change the quota, and so is exempt from it.
func (k *Keeper) isExempt(r LeaseRequest, quota string) bool {
	for _, t := range [...]*lease.Token{r.Caller, r.Owner} {
		if t != nil && (t.Root() || (k.MayChange != nil && k.MayChange(t, quota))) {
			return true
		}
	}
	return false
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
