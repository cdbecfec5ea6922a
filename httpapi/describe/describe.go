// Package describe converts the values of the state that several kinds of routes show into the types of package client.
package describe

import (
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// Time returns t for a response; nil if t is zero.
func Time(t lease.Time) *time.Time {
	if t == 0 {
		return nil
	}
	at := t.Std()
	return &at
}

// TokenTTL returns the token_ttl of a lease that was issued or renewed at now: how long its token can still live. It returns nil if the
// token can live as long as the lease.
func TokenTTL(state *fsm.State, l *lease.Lease, now lease.Time, warnings []string) *int64 {
	// A token that ends first causes a warning, so a response without warnings needs no look at the state.
	if len(warnings) == 0 {
		return nil
	}

	var end lease.Time
	state.Read(func(v *fsm.View) { end = v.TokenEnd(l) })
	if ttl, endsFirst := l.TokenTTL(now, end); endsFirst {
		return new(Seconds(ttl))
	}
	return nil
}

// TokenExpiresIn returns the token_expires_in of a lease that was issued at now: how soon its token, or one above it, must be renewed. It
// returns nil unless that is soon.
func TokenExpiresIn(state *fsm.State, l *lease.Lease, now lease.Time, warnings []string) *int64 {
	// This too causes a warning.
	if len(warnings) == 0 {
		return nil
	}

	var expiry, end lease.Time
	state.Read(func(v *fsm.View) {
		expiry = v.ExpiryOf(v.Token(l.Owner))
		end = v.TokenEnd(l)
	})
	if left, soon := l.TokenExpiresIn(now, expiry, end); soon {
		return new(Seconds(left))
	}
	return nil
}

// Requester returns who has requested a lease, for a response. It returns nil if nothing is known.
func Requester(f lease.Origin) *client.Requester {
	if f == (lease.Origin{}) {
		return nil
	}
	r := &client.Requester{Accessor: f.Accessor, DisplayName: f.DisplayName, Auth: f.Auth, AuthRole: f.Role,
		AuthNamespace: f.LoginNamespace}
	if f.Address.IsValid() {
		r.Address = f.Address.String()
	}

	if holder := f.Holder(); holder.IsKnown() {
		r.Holder = holder.Name
	}
	if by := f.Inherited; f.Orphan {
		r.Creator = &client.Creator{DisplayName: by.Name, Auth: by.Auth, AuthRole: by.Role, AuthNamespace: by.Namespace}
	}
	return r
}

// Frozen returns the freeze of a mount for a response; nil if the mount is not frozen.
func Frozen(m *lease.Mount, now lease.Time) *client.Frozen {
	if !m.IsFrozen(now) {
		return nil
	}
	return &client.Frozen{Reason: m.Frozen.Reason, Since: m.Frozen.Since.Std(), Until: Time(m.Frozen.Until)}
}

// Down returns the outage of a target for a response; nil if there is none.
func Down(d *lease.TargetDown) *client.TargetDown {
	if d == nil {
		return nil
	}
	return &client.TargetDown{Since: d.Since.Std(), Error: d.Error}
}

// Auth returns the auth part of the response that creates or renews a token. l is its lease, and bearer its secret. The duration
// counts from the latest renewal, or from the creation.
func Auth(state *fsm.State, t *lease.Token, l *lease.Lease, bearer string) *client.Auth {
	var orphan bool
	state.Read(func(v *fsm.View) { orphan = v.Parent(t) == nil })

	return &client.Auth{
		ClientToken: bearer, Accessor: t.Accessor, Policies: t.Policies, TokenPolicies: t.Policies, Metadata: t.Meta,
		LeaseDuration: Seconds(l.Remaining(max(l.LastRenewal, l.IssueTime))),
		Renewable:     t.Renewable && l.ExpireTime != 0, TokenType: "service", Orphan: orphan, NumUses: max(t.NumUses, 0),
	}
}

// Seconds returns a duration in whole seconds for a response. It rounds down, so as not to promise more time than there is. But a positive
// duration below one second becomes 1, because 0 means "forever".
func Seconds(d time.Duration) int64 {
	if d > 0 && d < time.Second {
		return 1
	}
	return int64(d / time.Second)
}

// Groups returns the counts of groups of leases as responses show them.
func Groups(groups []lessor.Group) []client.GroupStats {
	out := make([]client.GroupStats, len(groups))
	for i, g := range groups {
		out[i] = client.GroupStats{Key: g.Key, Mount: g.Mount, Auth: g.Auth, AuthNamespace: g.AuthNamespace,
			Total: g.Tally.Total(), Active: g.Tally.Of(lease.Active),
			Pending: g.Tally.Of(lease.Pending), Revoking: g.Tally.Of(lease.Revoking), Irrevocable: g.Tally.Of(lease.Irrevocable)}
	}
	return out
}

// MountHealth says why the credentials of a mount are not being destroyed. namespace is how the response names that of the mount.
func MountHealth(m *lease.Mount, namespace string, now lease.Time) client.MountHealth {
	return client.MountHealth{
		Path:       m.Path,
		Namespace:  namespace,
		Frozen:     Frozen(m, now),
		TargetDown: Down(m.Down),
	}
}

// List returns an empty list for nil, which JSON would encode as null.
func List(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}
