package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// holderOfNew returns the Token.Holder of a new token, whose parent or creator is valid. creator is the hash of the token that creates an
// orphan, and "" for any other token.
func (c *core) holderOfNew(t *lease.Token, creator string) lease.SharedHolder {
	switch {
	case c.level < feature.Holders:
	case t.Parent != "":
		return c.holderOfChildren(c.tokens.Get(t.Parent))
	case creator != "":
		who := c.describeToken(c.tokens.Get(creator))
		return who.Holder().Share()
	}
	return lease.SharedHolder{}
}

// holderOfChildren returns the Token.Holder that the children of a token inherit.
func (c *core) holderOfChildren(parent *lease.Token) lease.SharedHolder {
	// A parent with an inherited login and no holder has lost its own parent below feature.Holders, so nobody knows whose it is.
	if !parent.Holder.IsZero() || parent.Login != nil {
		return parent.Holder
	}

	who := c.describeToken(parent)
	if own := who.Own(); own.IsLogin() {
		return own.Share()
	}
	return lease.SharedHolder{}
}

// describeToken describes a stored token as the requester of its leases.
func (c *core) describeToken(t *lease.Token) lease.Requester {
	return c.requester(c.leases.Get(t.LeaseID).Lease)
}

// outlivesHolder returns Requester.Orphan for a token, which may be nil.
func (c *core) outlivesHolder(t *lease.Token) bool {
	if t == nil || t.Holder.IsZero() {
		return false
	}

	// A token that was created as an orphan passes no login on. Any other line is broken if its top has inherited a holder, as the token
	// of a login never has.
	return t.Login == nil || !c.topOf(t).Holder.IsZero()
}

// topOf returns the ancestor of a token that has no parent, which may be the token itself.
func (c *core) topOf(t *lease.Token) *lease.Token {
	for parent := c.tokens.Parent(t); parent != nil; parent = c.tokens.Parent(t) {
		t = parent
	}
	return t
}

// TopOf returns the ancestor of a token that has no parent, which may be the token itself.
func (v *View) TopOf(t *lease.Token) *lease.Token { return v.c.topOf(t) }

// BelongsAbove reports whether a lease depends on an orphan in a namespace above its own, and so is counted and revoked with that.
func (v *View) BelongsAbove(l *lease.Lease) bool {
	t := v.Token(l.Owner)
	return t == nil || v.TopOf(t).Namespace != l.Namespace
}

// orphansBelow returns the criteria for the orphans that a search in a namespace reaches in those below. It reaches them only if its holder
// logs in there, and nothing narrows it.
func (c *core) orphansBelow(namespace string, k lease.Criteria) (orphans lease.Criteria, ok bool) {
	home := lease.NamespaceName((&View{c}).NamespacePath(namespace))
	ok = k.Reach != lease.TokenOnly && k.OnlyNamesRequester() && cmp.Or(k.LoginNamespace, home) == home

	k.Reach, k.LoginNamespace = lease.OnlyOrphans, home
	return k, ok
}

// OrphansBelow returns the criteria for the orphans that a search in a namespace reaches in those below, if it reaches any.
func (v *View) OrphansBelow(namespace string, k lease.Criteria) (orphans lease.Criteria, ok bool) {
	return v.c.orphansBelow(namespace, k)
}

// isOrphaned returns Requester.Orphan for a lease, at less cost than the whole Requester.
func (c *core) isOrphaned(l *lease.Lease) bool {
	if l.Ending != nil && l.Ending.Requester != nil {
		return l.Ending.Requester.Orphan
	}
	return c.outlivesHolder(c.tokens.Get(l.Owner))
}

// checkOrphaning returns an error if the children of a token cannot become orphans now. A job that spares orphans may have ended their
// leases without having marked them yet, and those would be valid again.
func (c *core) checkOrphaning(t *lease.Token) *lease.Error {
	if c.level < feature.Holders {
		return nil
	}

	holder := c.holderOfChildren(t).Value()
	for j := range c.jobs.Sweeping {
		k := j.Selector.Criteria
		if k == nil || k.Reach != lease.WithoutOrphans || k.DisplayName == "" || !k.Describes(holder) {
			continue
		}

		// The token's descendants and their leases are in its namespace, or below.
		if v := (&View{c}); strings.HasPrefix(v.NamespacePath(j.Selector.Namespace), v.NamespacePath(t.Namespace)) {
			return lease.Errorf(lease.Conflict, "nothing was revoked: a job is still marking leases of this token's holder: try again")
		}
	}
	return nil
}

// findHolders gives the tokens from below feature.Holders the holders that their ancestors show. Who has created an orphan stays unknown.
func (c *core) findHolders() {
	var tops []*lease.Token
	c.tokens.Ascend("", func(t *lease.Token) bool {
		if t.Orphan() && c.tokens.FirstChild(t.Hash) != nil {
			tops = append(tops, t)
		}
		return true
	})

	for _, top := range tops {
		if holder := c.holderOfChildren(top); !holder.IsZero() {
			c.passOn(holder, top.Hash)
		}
	}
	c.leases.Regroup()
}

// passOn gives a holder to all descendants of a token.
func (c *core) passOn(holder lease.SharedHolder, hash string) {
	children := slices.Collect(func(yield func(string) bool) { c.tokens.Children(hash, "", yield) })
	for _, child := range children {
		// A child from below feature.Requesters has no login, and so would pass for an orphan.
		next := *c.tokens.Get(child)
		if next.Login == nil {
			continue
		}

		next.Holder = holder
		c.tokens.Put(&next)
		c.passOn(holder, child)
	}
}

// MayHaveLeases reports whether a namespace has leases whose tokens or holders have the display name and the login of criteria. It goes by
// an index, and disregards all other criteria.
func (v *View) MayHaveLeases(namespace string, k *lease.Criteria) (found bool) {
	v.c.leases.Candidates(namespace, k, func(_ *leases.Principal, mayMatch bool) bool {
		found = mayMatch
		return !found
	})
	return found
}

// LoginsCalled returns the logins that the criteria describe by their display name, and that have leases in a namespace. They have only
// their Auth and their Namespace, so there are several only if people at different auth methods have that name.
func (v *View) LoginsCalled(namespace string, k *lease.Criteria) (logins []lease.Holder) {
	v.c.leases.Candidates(namespace, k, func(p *leases.Principal, mayMatch bool) bool {
		who := p.Requester()
		h := who.Holder()
		login := lease.Holder{Login: lease.Login{Auth: h.Auth}, Namespace: h.Namespace}

		isNamed := mayMatch && h.IsLogin() && h.IsKnown() && h.Namespace != "" && k.Describes(h)
		if isNamed && !slices.Contains(logins, login) {
			logins = append(logins, login)
		}
		return true
	})
	return logins
}
