package lessor

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/revocation"
)

// Revoked is the result of a revocation.
type Revoked struct {
	Job    uint64 // the job that continues it; 0: none
	Leases int    // number of leases that it covers, including those that had ended before but are not gone
}

// Revoke is RevokeLease without a caller and the number of leases.
func (l *Lessor) Revoke(ctx context.Context, ns, id string, sync bool) (jobID uint64, err error) {
	r, err := l.RevokeLease(ctx, replica.Progress{}, "", ns, id, sync)
	return r.Job, err
}

// RevokeLease revokes one lease; an unknown one is not an error. It returns when the lease is unusable. If it is a token's, the
// job revokes what depends on the token. With sync it returns when the lease is gone, or with Vault's error text if an
// attempt to destroy the credential fails; even then the revocation is retried. caller is the hash of the asking token: if it
// took a lock, this is the release.
func (l *Lessor) RevokeLease(ctx context.Context, earlier replica.Progress, caller, ns, id string, sync bool) (r Revoked, err error) {
	defer l.replica.Measure(l.metrics.revoke)()
	if lease.CheckPath(id) != nil {
		return r, nil // a lease ID cannot look like this
	}
	failures := 0
	l.replica.Read(func(v *fsm.View) {
		if le := v.Lease(id); le != nil && le.Ending != nil && le.Namespace == ns {
			failures, r.Leases = le.Ending.Attempts, 1
			if done := earlier.Done; done != nil && le.Ending.Since >= done.Now { // all its failures are news to this call
				failures = 0
			}
		}
	})
	res, err := l.replica.ProposeLast(ctx, earlier, l.revocationOf(caller, ns, id))
	switch {
	case err != nil:
		return Revoked{}, err
	case res.Count == 0:
		return r, nil
	}
	r = Revoked{Job: l.jobOf(res, id), Leases: 1}
	switch {
	case !sync:
		return r, nil
	case r.Job != 0:
		return r, revocation.WaitForJob(ctx, l.replica, r.Job)
	}
	return r, revocation.WaitForLease(ctx, l.replica, id, failures)
}

func (l *Lessor) revocationOf(caller, ns, id string) fsm.Command {
	cmd := &command.Revoke{Ids: []string{id}, Namespace: ns, Cause: string(lease.CauseRevoked)}
	l.replica.Read(func(v *fsm.View) {
		if v.LockSlot(id) != nil { // then all members know the field
			cmd.Caller = caller
		}
	})
	return cmd
}

// jobOf returns the job that a revocation has opened, or the job already in progress for a revoked token.
func (l *Lessor) jobOf(res fsm.Result, id string) uint64 {
	if res.Job != nil {
		return res.Job.ID
	}
	var job uint64
	l.replica.Read(func(v *fsm.View) {
		if le := v.Lease(id); le != nil && le.Kind == lease.OfToken {
			if t := v.Token(le.Owner); t != nil {
				job = t.RevokedBy
			}
		}
	})
	return job
}

// FoundOptions control how the results of a search are revoked.
type FoundOptions struct {
	Sync    bool // return when all leases are gone, or at the first failure
	AtMost  int  // end nothing if more leases would end, those that depend on tokens included; 0: no limit
	Earlier replica.Progress
}

// RevokeFound revokes all leases that meet criteria with one log entry, as RevokePrefix does for a prefix. display describes the
// criteria to users.
func (l *Lessor) RevokeFound(ctx context.Context, ns string, k Criteria, display string, o FoundOptions) (jobID uint64, err error) {
	if k == (Criteria{}) {
		return 0, lease.Errorf(lease.Invalid,
			"no criteria are given, and a search without any finds everything: name a prefix, a mount, a role, "+
				"an accessor, a display_name, an auth method, an address or a label")
	}
	var criteria lease.Criteria
	var accessor string
	l.replica.Read(func(v *fsm.View) { criteria, accessor, err = l.resolve(v, ns, k) })
	switch {
	case o.Earlier.Done != nil: // what the criteria name may have ended with it
	case err != nil:
		return 0, err
	case accessor != "":
		return 0, lease.Errorf(lease.Invalid, "accessor: no token has the accessor %q: its leases ended with it", lease.Printable(accessor))
	}
	defer l.replica.Measure(l.metrics.revokePrefix)()
	cause := lease.CauseSearch
	if criteria == (lease.Criteria{Prefix: criteria.Prefix}) {
		cause = lease.CausePrefix
	}
	cmd := &command.RevokeFound{Namespace: ns, Criteria: fsm.CriteriaRecord(&criteria), Cause: string(cause), Display: display,
		AtMost: uint64(max(o.AtMost, 0))}
	if err := l.replica.CheckLevel(cmd); err != nil {
		return 0, err
	}
	r, err := l.openJob(ctx, o.Earlier, cmd, o.Sync)
	return r.Job, err
}

// PrefixOptions control how a prefix is revoked.
type PrefixOptions struct {
	Sync bool // return when all leases are gone, or at the first failure
	// Force removes leases even if the one attempt to destroy their credentials fails. The call returns when all leases are
	// gone.
	Force   bool
	Earlier replica.Progress
}

// RevokePrefix revokes all leases below prefix with one log entry. When it returns they are unusable, and the job that it
// returns destroys their credentials. The prefix may also be the ID of one lease. It is not an error if nothing matches.
func (l *Lessor) RevokePrefix(ctx context.Context, ns, prefix string, o PrefixOptions) (Revoked, error) {
	prefix = strings.TrimSuffix(prefix, "/")
	if prefix == "" {
		return Revoked{}, lease.Errorf(lease.Invalid, "prefix must be specified")
	}
	if err := lease.CheckPath(prefix); err != nil {
		return Revoked{}, lease.Errorf(lease.Invalid, "invalid prefix: %v", err)
	}
	cause, sample := lease.CausePrefix, l.metrics.revokePrefix
	if o.Force {
		cause, sample = lease.CauseForce, l.metrics.revokeForce
	}
	defer l.replica.Measure(sample)()
	return l.openJob(ctx, o.Earlier, &command.OpenJob{
		Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Namespace: ns, Value: prefix, Display: prefix},
		Cause:    string(cause), Force: o.Force,
	}, o.Sync || o.Force)
}

func (l *Lessor) openJob(ctx context.Context, earlier replica.Progress, cmd fsm.Command, wait bool) (Revoked, error) {
	res, err := l.replica.ProposeLast(ctx, earlier, cmd)
	if err != nil {
		return Revoked{}, err
	}
	if wait {
		err = revocation.WaitForJob(ctx, l.replica, res.Job.ID)
	}
	return Revoked{Job: res.Job.ID, Leases: res.Count}, err
}
