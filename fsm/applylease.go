package fsm

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// newLease checks a grant against the state and builds the requested lease, without storing it. If lease and error are both nil,
// r already holds the result of the first command with the same idempotency key.
func (c *core) newLease(r *Result, g *command.Grant, kind lease.Kind) (*lease.Lease, *lease.Error) {
	m, ok := c.mounts.Get(g.GetMountId())
	if !ok || m.Namespace != g.Namespace {
		return nil, lease.Errorf(lease.NotFound, "no handler for route %q. route entry not found.", g.GetPath())
	}
	if m.Tainted != 0 || c.mounts.Closing(m.Namespace) != nil {
		return nil, lease.Errorf(lease.NotFound,
			"no handler for route %q on namespace %q. route entry or namespace is tainted.", g.Path, g.Namespace)
	}
	owner := c.tokens.Get(g.Owner)
	if owner == nil || !c.tokenAlive(owner, c.now) {
		return nil, lease.ErrDenied
	}
	if first, err := c.leaseOfKey(g.Idempotency); first != nil || err != nil {
		r.Lease, r.Repeated = first, first != nil
		return nil, err
	}
	if !strings.HasPrefix(g.Id, m.Path) { // otherwise no sweep of the mount would find it
		return nil, lease.Errorf(lease.Invalid, "lease ID %q does not begin with the mount's path %q", g.Id, m.Path)
	}
	if c.leases.Get(g.Id) != nil {
		return nil, lease.Errorf(lease.Conflict, "lease ID %q is in use", g.Id)
	}
	wanted := g.Ttl
	if wanted <= 0 {
		wanted = g.DefaultTtl
	}
	l := &lease.Lease{
		ID: g.Id, Renewable: g.Renewable, Seq: c.seq, Fence: lease.Fence(c.seq),
		Source: c.leases.SharedSource(lease.Source{Namespace: m.Namespace, MountID: m.ID, Role: g.Role, Kind: kind,
			MaxTTL: time.Duration(g.MaxTtl), Connection: g.Connection}),
		Request: c.leases.SharedRequest(lease.Request{Owner: owner.Hash, Address: c.addressOf(g.Address, owner),
			TTL: time.Duration(wanted)}),
	}
	l.SetData(g.Data)
	l.With(lease.Details{Path: g.Path, Labels: g.Labels})
	if err := c.admit(r, l, owner, g.QuotaExempt); err != nil {
		return nil, err
	}
	return l, nil
}

// start sets the times of a lease that becomes active now.
func (c *core) start(r *Result, l *lease.Lease, want time.Duration) *lease.Error {
	ttl, cut, err := c.grantTTL(l, c.now, want)
	if err != nil {
		return asError(err)
	}
	l.Status, l.IssueTime, l.ExpireTime = lease.Active, c.now, c.now.Add(ttl)
	r.Lease, r.Cap = l, cut
	return nil
}

// noteIssued records and counts that a lease has become active.
func (c *core) noteIssued(l *lease.Lease) {
	c.note(journal.Issued, l)
	for _, a := range c.host.activity.of(l.MountID) {
		a.Issued++
	}
}

func (c *core) applyIssue(r *Result, m *command.Issue) {
	l, err := c.newLease(r, m.Grant, lease.Plain)
	if l == nil {
		r.Err = err
		return
	}
	if r.Err = c.start(r, l, l.TTL); r.Err != nil {
		return
	}
	c.leases.Insert(l)
	c.notePressures(r)
	c.noteIssued(l)
	c.keys.Remember(m.Grant.Idempotency, l.ID, c.now)
}

func (c *core) applyReserve(r *Result, m *command.Reserve) {
	l, err := c.newLease(r, m.Grant, lease.Target)
	if l == nil {
		r.Err = err
		return
	}
	l.Status = lease.Pending
	l.SetCredential(m.ExternalName, m.Internal)
	l.IssueTime, l.ExpireTime = c.now, c.now.Add(time.Duration(max(m.Deadline, 1)))
	c.leases.Insert(l)
	c.notePressures(r)
	c.keys.Remember(m.Grant.Idempotency, l.ID, c.now)
	if c.level >= feature.Creators {
		c.keys.AddCreator(l, m.Grant.Idempotency)
	}
	r.Lease = l
}

func (c *core) applyActivate(r *Result, m *command.Activate) {
	rec := c.leases.Get(m.Id)
	if rec == nil {
		r.Err = lease.ErrLeaseNotFound
		return
	}
	if c.effectiveStatus(rec.Lease, c.now) != lease.Pending {
		r.Err = lease.ErrChanged
		return
	}
	if r.Err = c.activate(r, rec, m.Internal, time.Duration(m.Ttl)); r.Err == nil {
		c.keys.CreatorDone(rec.Lease, c.now)
	}
}

// activate turns an open intent into an active lease. A limit other than 0 is a shorter one, set by the target.
func (c *core) activate(r *Result, rec *leases.Record, internal []byte, limit time.Duration) *lease.Error {
	l := *rec.Lease
	want := l.TTL
	if limit > 0 {
		if want <= 0 {
			want = c.mounts.Limits(&l).Default
		}
		want = min(want, limit)
	}
	if err := c.start(r, &l, want); err != nil {
		return err
	}
	if len(internal) > 0 {
		l.SetCredential(l.ExternalName(), internal)
	}
	l.Fence = lease.Fence(c.seq)
	c.replace(rec, &l)
	c.noteIssued(&l)
	return nil
}

// applyRenew decides a renewal at the log time of the entry. The order in the log decides, not what its proposer saw (S3, S7).
func (c *core) applyRenew(r *Result, m *command.Renew) {
	rec := c.leases.Get(m.Id)
	if rec == nil || rec.Lease.Namespace != m.Namespace || rec.Lease.Status == lease.Pending {
		r.Err = lease.ErrLeaseNotFound
		return
	}
	if r.Err = c.renewable(rec.Lease); r.Err != nil {
		return
	}
	if rec.Lease.Kind == lease.OfToken {
		r.Err = lease.ErrRenewToken
		return
	}
	if m.Generation != 0 && m.Generation != uint64(rec.Lease.Generation) {
		r.Err = lease.ErrChanged
		return
	}
	if m.Final {
		l := *rec.Lease
		l.Renewable, l.Fence = false, lease.Fence(c.seq)
		l.Generation++
		c.replace(rec, &l)
		r.Lease = &l
		return
	}
	c.renew(r, rec, time.Duration(m.Increment), m.Limits)
}

// renewable returns why l cannot be renewed now, nil if it can.
func (c *core) renewable(l *lease.Lease) *lease.Error {
	switch c.effectiveStatus(l, c.now) {
	case lease.Irrevocable:
		return lease.ErrIrrevocable
	case lease.Active:
	default:
		return lease.ErrLeaseExpired
	}
	if l.ExpireTime == 0 || !l.Renewable {
		return lease.ErrNotRenewable
	}
	return nil
}

func (c *core) renew(r *Result, rec *leases.Record, increment time.Duration, role *command.RoleLimits) {
	l := *rec.Lease
	l.Source = c.sourceWith(rec.Lease, role)
	if increment <= 0 {
		increment = l.TTL
	}
	ttl, cut, err := c.grantTTL(&l, l.IssueTime, increment)
	if err != nil {
		r.Err = asError(err)
		return
	}
	r.Shortened = c.now.Add(ttl) < l.ExpireTime
	l.ExpireTime, l.LastRenewal, l.Fence = c.now.Add(ttl), c.now, lease.Fence(c.seq)
	l.Generation++
	c.replace(rec, &l)
	if l.IsLock() {
		c.extendSlot(&l)
	}
	c.note(journal.Renewed, &l)
	for _, a := range c.host.activity.of(l.MountID) {
		a.Renewed++
	}
	r.Lease, r.Cap = &l, cut
}

func asError(err error) *lease.Error {
	if e, ok := err.(*lease.Error); ok {
		return e
	}
	return lease.Errorf(lease.Internal, "%v", err)
}
