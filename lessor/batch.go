package lessor

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

// Batch collects requests that each need one command and no target, and carries them out with few log entries. Every
// request has the same checks and result as a call of its own. It is not safe for concurrent use.
type Batch struct {
	l       *Lessor
	cmds    []fsm.Command
	samples map[*telemetry.Sample]int // how many of the commands each metric counts
	then    []func(fsm.Result)        // the function that takes the result of each of cmds, in the same order
}

// NewBatch returns an empty batch with room for n requests.
func (l *Lessor) NewBatch(n int) *Batch {
	return &Batch{l: l, cmds: make([]fsm.Command, 0, n), samples: make(map[*telemetry.Sample]int), then: make([]func(fsm.Result), 0, n)}
}

// Issue adds a request for a lease, like Lessor.Issue. Run calls then with its result. Issue returns false if the mount has a target or the
// request is for a lock: the caller must then make the request by itself. If it returns false or an error, nothing was added.
func (b *Batch) Issue(ctx context.Context, r engines.Request, then func(*Issued, error)) (bool, error) {
	if b.l.router.HasTarget(r.Mount) {
		return false, nil
	}

	i, err := b.l.planIssue(ctx, r)
	if err != nil {
		return true, err
	}
	if i.plan.Target || i.plan.Exclusive != nil {
		return false, nil
	}

	cmd, w := &command.Issue{Grant: i.grant}, i.quotaRequest()
	if err := b.l.quotas.Admit(w); err != nil {
		return true, err
	}

	b.add(ctx, cmd, b.l.metrics.register, func(res fsm.Result) {
		// A quota may have filled up since Admit. If the request is exempt, Exempts marks the command, which is proposed again by itself.
		err := res.Failure()
		if err != nil && b.l.quotas.Exempts(w, err) {
			res, err = b.l.replica.Propose(ctx, cmd)
		}
		if err != nil {
			then(nil, err)
			return
		}
		then(i.issuedAtOnce(res, b.l.quotas.Warnings(res)), nil)
	})
	return true, nil
}

// Renew adds a renewal, like Lessor.Renew. Run calls then with its result. Renew returns false if the lease has a target: the caller must
// then make the request by itself. If it returns false or an error, nothing was added.
func (b *Batch) Renew(
	ctx context.Context, ns, id string, increment time.Duration, then func(*lease.Lease, []string, error),
) (bool, error) {
	found, err := b.l.findRenewable(ns, id)
	if err != nil {
		return true, err
	}
	if found.lease.Kind == lease.Target {
		return false, nil
	}

	b.add(ctx, renewCommand(ns, id, increment), b.l.metrics.renew, func(res fsm.Result) {
		if res.Err != nil {
			then(nil, nil, res.Err)
			return
		}
		then(res.Lease, found.warnings(res.Lease, res.Cap), nil)
	})
	return true, nil
}

// Revoke adds a revocation, like Lessor.RevokeLease without sync. Run calls then with its result, unless the ID is malformed: in that case
// then is called at once.
func (b *Batch) Revoke(ctx context.Context, caller, ns, id string, then func(jobID uint64, err error)) {
	// No lease can have a malformed ID, and revoking an unknown lease is not an error.
	if lease.CheckPath(id) != nil {
		then(0, nil)
		return
	}

	b.add(ctx, b.l.revokeCommand(caller, ns, id), b.l.metrics.revoke, func(res fsm.Result) {
		if res.Err != nil || res.Count == 0 {
			then(0, res.Failure())
			return
		}
		then(b.l.jobOf(res, id), nil)
	})
}

// add appends a command, with the metric that counts it and the function that takes its result.
func (b *Batch) add(ctx context.Context, cmd fsm.Command, s *telemetry.Sample, then func(fsm.Result)) {
	b.cmds, b.then = append(b.cmds, replica.AsStep(ctx, cmd)), append(b.then, then)
	b.samples[s]++
}

// Run carries out the requests and calls their functions in order. If the node refuses all commands because it does not lead, Run returns
// lease.ErrNotLeader, and calls none of the functions.
func (b *Batch) Run(ctx context.Context) error {
	if len(b.cmds) == 0 {
		return nil
	}

	begin := b.l.replica.Now()
	results := b.l.replica.ProposeAll(ctx, b.cmds)

	proposed := func(res fsm.Result) bool { return res.Err == nil || !res.Err.Is(lease.ErrNotLeader) }
	if !slices.ContainsFunc(results, proposed) {
		return lease.ErrNotLeader
	}

	// Each request counts with the duration of the whole batch.
	took := max(b.l.replica.Now().Sub(begin), 0)
	for sample, n := range b.samples {
		sample.ObserveMany(took, n)
	}

	for i, res := range results {
		b.then[i](res)
	}
	return nil
}
