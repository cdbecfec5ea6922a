package lessor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/quotas"
)

// Issued is a new lease with the data for the client.
type Issued struct {
	Lease    *lease.Lease
	Mount    *lease.Mount
	Duration time.Duration // TTL of the lease, rounded to the second
	From     lease.Time    // when Duration begins
	Data     map[string]any
	Warnings []string
}

// Issue creates a lease. If the backend has an external target, it returns after the credential was created and the lease
// is active. If either step fails, the credential is destroyed like that of a revoked lease.
func (l *Lessor) Issue(ctx context.Context, r engines.Request) (*Issued, error) {
	measured := l.replica.Measure(l.metrics.register)
	seen := l.observe(r.Earlier, r.Earlier.LeaseID, nil)
	next, err := decide(seen)
	if err != nil {
		return nil, err
	}
	if next == respondAgain && r.Earlier.Done.Lease.MountID != r.Mount.ID {
		return nil, errEndedMeanwhile
	}
	i, err := l.planIssue(ctx, r)
	mayWait := err == nil && i.plan.Exclusive != nil && next == askForLease
	if !mayWait && next != respondAgain { // a wait has a metric of its own
		defer measured()
	}
	switch {
	case err != nil:
		return nil, err
	case next == respondAgain:
		return i.issuedAtOnce(*r.Earlier.Done, l.quotas.Warnings(*r.Earlier.Done)), nil
	case i.plan.Target && mayWait:
		return i.reserveInTurn(ctx)
	case i.plan.Target && next == lockLease:
		return i.continueOwn(ctx, seen.lease)
	case i.plan.Target:
		return i.reserve(ctx)
	case mayWait:
		return i.takeLock(ctx)
	}
	res, warnings, err := l.quotas.Propose(ctx, &command.Issue{Grant: i.grant}, i.quotaRequest())
	if err != nil {
		return nil, err
	}
	return i.issuedAtOnce(res, warnings), nil
}

// issue is one attempt at a request for a lease that the backend has accepted.
type issue struct {
	l      *Lessor
	r      engines.Request
	req    *backend.Request // r as the backend sees it
	plan   *backend.Plan    // replaced only by planAgain, with all other fields
	grant  *command.Grant   // plan as the log sees it
	target backend.Target   // never nil if the plan has a target
	id     string           // of the planned lease, or of the one that repeat took over. Invariant: locked during calls to the target
	fence  lease.Fence      // that the log gave this creator; 0 until it is one. Complete and Abandon count only with the latest
	// nothingCreated is set if the target was not reached. There is then nothing to destroy, which might never succeed: the
	// mount's settings may be wrong, and cannot be corrected while a lease needs them.
	nothingCreated bool
}

// planIssue asks the backend for its plan. It puts nothing into the log.
func (l *Lessor) planIssue(ctx context.Context, r engines.Request) (*issue, error) {
	b, err := l.router.Backend(r.Mount, r.Path)
	if err != nil {
		return nil, err
	}
	i := &issue{l: l, r: r, req: l.router.BackendRequest(r)}
	if i.plan, err = b.Prepare(ctx, i.req); err != nil {
		return nil, lease.UpstreamError(err)
	}
	if i.target, _ = l.backends.Target(r.Mount.Type); i.plan.Target && i.target == nil {
		return nil, lease.Errorf(lease.Internal, "the backend %q plans for a target and has none", r.Mount.Type)
	}
	random, err := l.replica.RandomText(lease.RandomLen)
	if err != nil {
		return nil, err
	}
	i.grant, err = l.grant(r, i.plan, random)
	i.id = i.grant.GetId()
	return i, err
}

// externalName returns a name for the credential at the target, with the lease's random part. A tag follows the cluster's mark.
func (i *issue) externalName(tag string) string {
	mark, random := backend.Mark(i.req.Cluster)+tag, lease.RandomPart(i.id)
	if i.plan.ExternalName == nil {
		return backend.DefaultName(mark, random)
	}
	return i.plan.ExternalName(mark, random)
}

// issuedAtOnce returns the response to a request without a target, once its command is applied. The warnings are those of the quotas.
func (i *issue) issuedAtOnce(res fsm.Result, warnings []string) *Issued {
	now := res.Lease.IssueTime
	if res.Repeated {
		now = res.Now
	}
	return i.issued(res.Lease, i.plan.ResponseData, now, res.Cap.Warnings(), warnings)
}

// grant converts a plan to the form that is put into a command.
func (l *Lessor) grant(r engines.Request, plan *backend.Plan, random string) (g *command.Grant, err error) {
	path := r.Mount.Path + plan.Path
	id := lease.NewID(path, random, r.Mount.Namespace)
	if err := lease.CheckPath(id); err != nil {
		return nil, lease.Errorf(lease.Invalid, "this path cannot be used in a lease ID: %v", err)
	}
	g = &command.Grant{
		Id: id, Namespace: r.Mount.Namespace, MountId: r.Mount.ID, Path: path, Role: plan.Role, Owner: r.Token.Hash,
		Ttl: int64(plan.TTL), DefaultTtl: int64(plan.DefaultTTL), MaxTtl: int64(plan.MaxTTL),
		Renewable: plan.Renewable, Labels: plan.Labels, Address: l.replica.ClientAddress(r.ClientAddr),
	}
	if plan.Connection != "" && l.replica.FeatureLevel() >= feature.Connections {
		g.Connection = plan.Connection
	}
	if len(plan.Keep) > 0 {
		if g.Data, err = l.barrier.Seal(seal.LeasePath(id, seal.LeaseData), plan.Keep); err != nil {
			return nil, err
		}
	}
	if r.IdempotencyKey != "" {
		g.Idempotency, err = l.idempotency(r, plan)
	}
	return g, err
}

// quotaRequest describes the planned lease for the quotas.
func (i *issue) quotaRequest() quotas.LeaseRequest {
	g := i.grant
	source := &lease.Source{Namespace: g.Namespace, MountID: g.MountId, Role: g.Role}
	planned := (&lease.Lease{ID: g.Id, Source: source, Request: new(lease.Request)}).With(lease.Details{Path: g.Path})
	return quotas.LeaseRequest{Lease: planned, Owner: i.r.Token, Caller: i.r.Token, Exempt: &g.QuotaExempt, Keyed: g.Idempotency != nil}
}

// issued returns the response at now, for the first request or for a repeated one with the same idempotency key.
func (i *issue) issued(le *lease.Lease, data map[string]any, now lease.Time, warnings ...[]string) *Issued {
	all := slices.Concat(i.plan.Warnings, slices.Concat(warnings...), i.l.replica.TokenWarnings(le, now))
	return &Issued{Lease: le, Mount: i.r.Mount, Data: data, Duration: le.Remaining(now).Round(time.Second), From: now, Warnings: all}
}

// reserve proposes an intent and carries it out. It locks the lease first, so that a repeated request waits for this one.
func (i *issue) reserve(ctx context.Context) (*Issued, error) {
	unlock, err := i.l.locks.Lock(ctx, i.r.Mount.ID, i.id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	blob, err := i.l.sealInternal(i.id, i.plan.Internal)
	if err != nil {
		return nil, err
	}
	res, warnings, err := i.l.quotas.Propose(ctx, &command.Reserve{
		Grant: i.grant, ExternalName: i.externalName(""), Internal: blob, Deadline: int64(i.l.intentDeadline),
	}, i.quotaRequest())
	switch {
	case err != nil:
		if lease.CodeOf(err) == lease.Uncertain {
			i.revokeUnlessKeyed(ctx)
		}
		return nil, err
	case res.Repeated:
		return i.repeat(ctx, res.Lease)
	}
	return i.create(ctx, res.Lease, warnings)
}

// create carries out a committed intent. If a step fails, it rolls back everything that may have been created.
func (i *issue) create(ctx context.Context, intent *lease.Lease, warnings []string) (*Issued, error) {
	i.fence = intent.Fence
	asked := i.l.replica.Now()
	if intent.Remaining(asked) < i.l.createTimeout { // this node was suspended: a credential created now might outlive the intent
		return nil, i.rollBack(ctx, lease.Errorf(lease.Unavailable, "the node was delayed for too long and created nothing: try again"))
	}
	var lim lease.Limits
	i.l.replica.Read(func(v *fsm.View) { lim = limits(v.Mount(intent.MountID), intent.MaxTTL) })
	ttl, cut, err := lease.Grant(asked, asked, intent.TTL, lim)
	if err != nil {
		return nil, i.rollBack(ctx, err)
	}
	made, err := i.callCreate(ctx, intent, ttl, false)
	if errors.Is(err, lease.ErrNotLeader) {
		return nil, i.activationFailed(ctx, err)
	}
	if err != nil {
		i.nothingCreated = backend.IsNothingCreated(err) && i.l.replica.FeatureLevel() >= feature.NothingCreated
		return nil, i.rollBack(ctx, lease.UpstreamError(err))
	}
	activate, err := i.activation(made, ttl, asked)
	if err != nil {
		return nil, i.rollBack(ctx, err)
	}
	res, err := i.l.replica.Propose(ctx, activate)
	if err != nil {
		return nil, i.activationFailed(ctx, err)
	}
	if res.Lease.Status != lease.Active { // it ended meanwhile, and is destroyed now that the target has responded
		return nil, i.endedDuringIssue()
	}
	return i.issued(res.Lease, made.Data, res.Lease.IssueTime, made.Warnings, cut.Warnings(), warnings), nil
}

// activation returns the command that turns the intent into an active lease, with a TTL that the target allows.
func (i *issue) activation(made *backend.Created, ttl time.Duration, asked lease.Time) (fsm.Command, error) {
	left := remainingTTL(ttl, made.TTL, asked, i.l.replica.Now())
	if left <= 0 {
		return nil, lease.Errorf(lease.Upstream, "the target took so long that nothing is left of the TTL of %s", lease.FormatTTL(ttl))
	}
	internal, err := i.l.sealInternal(i.id, made.Internal)
	if err != nil {
		return nil, err
	}
	if !i.l.supportsIssueFencing() {
		return &command.Activate{Id: i.id, Internal: internal, Ttl: int64(left)}, nil
	}
	return &command.Complete{Id: i.id, Fence: uint64(i.fence), Internal: internal, Ttl: int64(left)}, nil
}

// callCreate passes the lease's stored data and not that of the plan: a repeat was planned with the role as it is now, which may
// grant other rights or name another target. living is that of backend.Intent.
func (i *issue) callCreate(ctx context.Context, le *lease.Lease, ttl time.Duration, living bool) (*backend.Created, error) {
	internal, err := i.l.barrier.OpenInternal(le)
	if err != nil {
		return nil, backend.NothingCreated(&lease.Error{Code: lease.Internal, Message: "the lease's data cannot be decrypted", Err: err})
	}
	var made *backend.Created
	err = i.l.callTarget(ctx, "create", i.r.Mount, i.l.createTimeout, func(ctx context.Context) (err error) {
		made, err = i.target.Create(ctx, &backend.Intent{
			LeaseID: le.ID, ExternalName: le.ExternalName(), Role: le.Role, Generation: uint64(le.Generation), Fence: le.Fence,
			TTL: ttl, ExpireTime: i.l.targetExpiry(ttl), Internal: internal, Request: i.req,
			Living: living, Repeated: le.Fence != le.FirstFence(),
		})
		return err
	})
	if err != nil {
		return made, err
	}
	return cmp.Or(made, new(backend.Created)), nil
}

func (l *Lessor) sealInternal(leaseID string, plaintext []byte) ([]byte, error) {
	if len(plaintext) == 0 {
		return nil, nil
	}
	return l.barrier.Seal(seal.LeasePath(leaseID, seal.LeaseInternal), plaintext)
}
