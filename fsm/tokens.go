package fsm

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/tokens"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// spentGrace is how long the lease of a limited-use token lasts at most after its last use was taken. The request that took that use
// revokes the token when it is done. If the leader dies first, the token expires instead.
const spentGrace = time.Minute

// applyCreateToken stores a new token with its lease.
func (c *core) applyCreateToken(r *Result, m *command.CreateToken) {
	// These fields follow from the state, whatever the proposer has put into the record. Only a login may bring its own identity.
	t := tokens.FromRecord(m.Token)
	t.RevokedBy = 0
	t.OrphansChildren = false
	t.InQuotas = t.InQuotas && t.Wrapping() && c.level >= feature.WrapsInQuotas
	t.ExactName = t.ExactName && c.level >= feature.Holders
	c.inheritLogin(t)
	t.Identity = c.identityOf(t, m.MountId)

	mount, err := c.tokenLeasedBy(t, m.MountId)
	if err != nil {
		r.Err = err
		return
	}
	if err := c.checkNewToken(t, m); err != nil {
		r.Err = err
		return
	}
	t.Holder = c.holderOfNew(t, m.Creator)

	// Quotas count root tokens, but never refuse them.
	l := c.leaseOfNewToken(t, m, mount)
	if err := c.admit(r, l, t, m.QuotaExempt || t.Root()); err != nil {
		r.Err = err
		return
	}

	// A token that never expires has no end that a renewal could move. Any other gets its end from its TTL and its limits.
	if m.NeverExpires {
		l.Renewable = false
		t.Renewable = false
	} else if err := c.start(r, l, l.TTL); err != nil {
		r.Err = err
		return
	}
	t.Created = c.now
	t.TTL = l.Remaining(c.now)

	// The token is stored first, because the indexes of leases look up the owner.
	c.tokens.Put(t)
	c.leases.Insert(l)
	c.notePressures(r)
	c.noteIssued(l)

	r.Token = t
	r.Lease = l
}

// checkNewToken returns why a token cannot be created, nil if it can.
func (c *core) checkNewToken(t *lease.Token, m *command.CreateToken) *lease.Error {
	if !nameable(t) || t.NumUses < 0 {
		return lease.Errorf(lease.Invalid, "a token needs a hash, an accessor, a lease ID and no negative number of uses")
	}

	duplicate := c.tokens.Get(t.Hash) != nil || c.tokens.ByAccessor(t.Accessor) != nil || c.leases.Get(t.LeaseID) != nil
	if duplicate {
		return lease.Errorf(lease.Invalid, "cannot create a token with a duplicate ID")
	}

	if t.Parent != "" {
		parent := c.tokens.Get(t.Parent)
		if parent == nil || !c.tokenAlive(parent, c.now) {
			return lease.Errorf(lease.Invalid, "parent token lookup failed: no parent found")
		}
	}

	// An orphan whose request was under way must not escape the revocation of its creator and their orphans.
	if m.Creator != "" && c.level >= feature.Holders {
		if creator := c.tokens.Get(m.Creator); creator == nil || !c.tokenAlive(creator, c.now) {
			return lease.ErrDenied
		}
	}

	if m.NeverExpires && !t.Root() {
		return lease.ErrNoTTL
	}
	return nil
}

// leaseOfNewToken returns the lease of a token that is being created. It has no end yet.
func (c *core) leaseOfNewToken(t *lease.Token, m *command.CreateToken, mount *lease.Mount) *lease.Lease {
	source := c.leases.SharedSource(lease.Source{
		Namespace: t.Namespace,
		MountID:   mount.ID,
		Role:      t.Role,
		Kind:      lease.OfToken,
		MaxTTL:    tokenMaxTTL(t, t.Period, time.Duration(m.MaxTtl)),
		Period:    t.Period,
	})
	request := &lease.Request{Owner: t.Hash, Address: c.addressOf(m.Address, c.tokens.Get(t.Parent)), TTL: time.Duration(m.Ttl)}

	l := &lease.Lease{
		ID:        t.LeaseID,
		Source:    source,
		Request:   request,
		Status:    lease.Active,
		Renewable: t.Renewable,
		IssueTime: c.now,
		Seq:       c.seq,
		Fence:     lease.Fence(c.seq),
		Data:      string(m.Data),
	}
	l.With(lease.Details{Path: t.Path})
	return l
}

// identityOf returns the identity of a new token. Only a login at the auth method mountID brings one: any other token has that
// of its parent, whatever its creator sent.
func (c *core) identityOf(t *lease.Token, mountID string) *lease.Identity {
	// A wrapping token gets no identity, not even that of its parent.
	if c.level < feature.Templates || t.Wrapping() {
		return nil
	}
	if parent := c.tokens.Get(t.Parent); parent != nil {
		return parent.Identity
	}

	fromLogin := mountID != "" && t.Identity != nil && t.Identity.MountID() == mountID
	if fromLogin {
		return t.Identity
	}
	return nil
}

// tokenLeasedBy returns the mount of a new token's lease: the auth method that created the token, or the token mount if mountID is "".
func (c *core) tokenLeasedBy(t *lease.Token, mountID string) (*lease.Mount, *lease.Error) {
	if err := c.mounts.CheckOpen(t.Namespace); err != nil {
		return nil, err
	}

	var mount *lease.Mount
	var ok bool
	if mountID == "" {
		mount, ok = c.tokenMount(t.Namespace)
		if !ok {
			return nil, lease.ErrNotInitialized
		}
	} else {
		mount, ok = c.mounts.Get(mountID)
		if !ok || mount.Namespace != t.Namespace {
			return nil, lease.Errorf(lease.NotFound, "no handler for route %q. route entry not found.", t.Path)
		}
	}
	if mount.Tainted != 0 {
		return nil, lease.Errorf(lease.NotFound,
			"no handler for route %q on namespace %q. route entry or namespace is tainted.", t.Path, t.Namespace)
	}

	// The IDs of a mount's leases must begin with its path, or no sweep of the mount would find them. The token mount is exempt,
	// because it cannot be disabled. So wrapping tokens may have leases of that mount under another path.
	if c.isTokenMount(mount) {
		return mount, nil
	}
	if t.Wrapping() {
		return nil, lease.Errorf(lease.Invalid, "a wrapping token is leased by the token mount, not by %q", mount.Path)
	}
	if !strings.HasPrefix(t.LeaseID, mount.Path) {
		return nil, lease.Errorf(lease.Invalid, "lease ID %q does not begin with the mount's path %q", t.LeaseID, mount.Path)
	}
	return mount, nil
}

// nameable reports whether t has a hash, an accessor and a lease ID, the three names by which it is looked up.
func nameable(t *lease.Token) bool { return t.Hash != "" && t.Accessor != "" && t.LeaseID != "" }

// applyRenewToken renews a token's lease. A token without uses left cannot be renewed.
func (c *core) applyRenewToken(r *Result, m *command.RenewToken) {
	t := c.tokens.Get(m.Hash)
	if t == nil || t.NumUses == lease.SpentUses {
		r.Err = lease.ErrTokenNotFound
		return
	}
	rec := c.leases.Get(t.LeaseID)
	if err := c.renewable(rec.Lease); err != nil {
		r.Err = err
		return
	}

	c.renew(r, rec, time.Duration(m.Increment), m.Limits)

	// The renewal may have brought another period from the token's role, and the token keeps a copy of the period.
	if period := rec.Lease.Period; period != t.Period {
		next := *t
		next.Period = period
		t = &next
		c.tokens.Put(t)
	}
	r.Token = t
}

// applyUseToken takes one use. If several nodes race for it, the log gives each use to only one of them (T20). That one also gets
// the lease: the data of a wrapping token is for the caller who used it up.
func (c *core) applyUseToken(r *Result, m *command.UseToken) {
	t := c.tokens.Get(m.Hash)
	if t == nil || t.NumUses == lease.SpentUses || !c.tokenAlive(t, c.now) {
		r.Err = lease.ErrDenied
		return
	}
	rec := c.leases.Get(t.LeaseID)

	// Zero means that the uses are not limited.
	if t.NumUses == 0 {
		r.Token = t
		r.Lease = rec.Lease
		return
	}

	// The last use is stored as SpentUses, because zero would make the uses unlimited.
	next := *t
	next.NumUses--
	if next.NumUses == 0 {
		next.NumUses = lease.SpentUses
		c.endNoLaterThan(rec, c.now.Add(spentGrace))
	}
	c.tokens.Put(&next)

	r.Token = &next
	r.Lease = rec.Lease
}

// endNoLaterThan shortens a lease that would last beyond end, or for ever.
func (c *core) endNoLaterThan(rec *leases.Record, end lease.Time) {
	if rec.Lease.ExpireTime != 0 && rec.Lease.ExpireTime <= end {
		return
	}

	l := *rec.Lease
	l.ExpireTime = end
	l.Fence = lease.Fence(c.seq)
	c.replace(rec, &l)
}

// applyRevokeToken revokes a token. It does nothing if the token is unknown or already revoked.
func (c *core) applyRevokeToken(r *Result, m *command.RevokeToken) {
	t := c.tokens.Get(m.Hash)
	if t == nil || t.RevokedBy != 0 {
		return
	}

	// If the token has ended before, its children have ended with it. Sparing them now would make them valid again.
	spareChildren := m.OrphanChildren && c.tokenAlive(t, c.now)
	if spareChildren {
		if r.Err = c.checkOrphaning(t); r.Err != nil {
			return
		}
	}

	r.Token = t
	r.Job = c.endToken(t, lease.Cause(m.Cause), false, spareChildren)
	r.Count = 1
}

// endToken revokes a token and everything that depends on it. A token without dependants is removed at once; otherwise a job is opened and
// returned. With orphanChildren, its children stay valid as orphans. It does nothing if t is nil or already revoked.
func (c *core) endToken(t *lease.Token, cause lease.Cause, force, orphanChildren bool) *lease.Job {
	if t == nil || t.RevokedBy != 0 {
		return nil
	}

	_, secrets := c.leases.Secrets(t.Hash)
	hasDependants := secrets != 0 || c.tokens.FirstChild(t.Hash) != nil
	if !hasDependants {
		c.host.activity.countEnd(c.leases.Get(t.LeaseID).Lease, cause)
		c.dropToken(t, cause)
		return nil
	}

	sel := lease.Selector{Kind: lease.SelectToken, Namespace: t.Namespace, Value: t.Hash, Display: t.Accessor}
	j := c.openJob(sel, cause, force)
	c.markRevoked(t, j, orphanChildren)
	return j
}

// markRevoked marks a token and its lease as revoked by a job, unless the token is revoked already.
func (c *core) markRevoked(t *lease.Token, j *lease.Job, orphanChildren bool) {
	if t.RevokedBy != 0 {
		return
	}

	next := *t
	next.RevokedBy = j.ID
	next.OrphansChildren = orphanChildren
	c.tokens.Put(&next)

	rec := c.leases.Get(t.LeaseID)
	c.host.activity.countEnd(rec.Lease, j.Cause)

	// The lease gets no NextAttempt, and so is never due: the job removes it together with the token.
	l := *rec.Lease
	l.Status = lease.Revoking
	l.Fence = lease.Fence(c.seq)
	l.Ending = &lease.Ending{Cause: j.Cause, Since: c.now}
	c.replace(rec, &l)
	c.note(journal.Revoking, &l)
}

// dropToken removes a token without dependants, and its lease. cause is why it ends, unless it has ended before.
func (c *core) dropToken(t *lease.Token, cause lease.Cause) {
	// The journal's record names the requester, so it is made while the token still exists.
	if rec := c.leases.Get(t.LeaseID); rec != nil {
		c.noteGone(rec.Lease, cause, journal.Revoked, "")
	}

	c.tokens.Remove(t)
	if rec := c.leases.Get(t.LeaseID); rec != nil {
		c.remove(rec)
	}
}

// Parent returns the parent of t, nil for an orphan. If only the parent was revoked, its children are orphans from then on, even
// if the job has not updated them yet.
func (v *View) Parent(t *lease.Token) *lease.Token { return v.c.tokens.Parent(t) }

// Token returns a token by the hash of its secret, including revoked ones, or nil.
func (v *View) Token(hash string) *lease.Token { return v.c.tokens.Get(hash) }

// TokenByAccessor returns a token by its accessor, or nil.
func (v *View) TokenByAccessor(accessor string) *lease.Token { return v.c.tokens.ByAccessor(accessor) }

// Accessors returns up to limit accessors of a namespace's tokens, including revoked ones, in byte order. It begins behind after. more
// reports whether there are others. The cost does not depend on the number of tokens.
func (v *View) Accessors(namespace, after string, limit int) (accessors []string, more bool) {
	v.c.tokens.Accessors(namespace, after, func(accessor string) bool {
		if len(accessors) >= limit {
			more = true
			return false
		}
		accessors = append(accessors, accessor)
		return true
	})
	return accessors, more
}

// Tokens calls fn with the tokens in order of hashes, beginning at from, while it returns true.
func (v *View) Tokens(from string, fn func(*lease.Token) bool) { v.c.tokens.Ascend(from, fn) }

// TokenAlive reports whether t and all its ancestors are neither revoked nor expired nor covered by a job at now. It does not
// check whether uses are left. A nil token is not alive.
func (v *View) TokenAlive(t *lease.Token, now lease.Time) bool {
	return t != nil && v.c.tokenAlive(t, now)
}

// Children calls fn with the hashes of a token's children, sorted, while it returns true.
func (v *View) Children(hash string, fn func(child string) bool) { v.ChildrenAfter(hash, "", fn) }

// ChildrenAfter calls fn with the hashes of a token's children that are greater than after, sorted, while it returns true.
func (v *View) ChildrenAfter(hash, after string, fn func(child string) bool) {
	v.c.tokens.Children(hash, after, fn)
}

// TokenCount returns the number of tokens, including revoked ones.
func (v *View) TokenCount() int { return v.c.tokens.Len() }

// TokenRecord converts a token for CreateToken and Init.
func TokenRecord(t *lease.Token) *command.Token { return tokens.Record(t) }
