package accessapi

import (
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/internal/lease"
)

// tokenDetails is a token with information from its lease.
type tokenDetails struct {
	token  *lease.Token
	lease  *lease.Lease
	orphan bool        // the token has no parent
	bound  lease.Bound // the latest end of the token, and what limits it; only a lookup shows it
}

func describeToken(v *fsm.View, t *lease.Token, l *lease.Lease) tokenDetails {
	return tokenDetails{token: t, lease: l, orphan: v.Parent(t) == nil}
}

// lookup returns the response to the lookup of a token. bearer is shown as its ID. A token whose last use has been taken has a negative
// NumUses, which is shown as 0.
func (d tokenDetails) lookup(bearer, namespacePath string, now lease.Time) client.TokenLookup {
	t, l := d.token, d.lease
	look := client.TokenLookup{
		Accessor: t.Accessor, CreationTime: t.Created.Second(), CreationTTL: int64(t.TTL / time.Second), DisplayName: t.DisplayName,
		ExpireTime: describe.Time(l.ExpireTime), ExplicitMaxTTL: int64(t.ExplicitMaxTTL / time.Second), ID: bearer,
		IssueTime: l.IssueTime.Std(), LastRenewal: describe.Time(l.LastRenewal), Meta: t.Meta, NamespacePath: namespacePath,
		NumUses: max(t.NumUses, 0), Orphan: d.orphan, Path: t.Path, Period: int64(t.Period / time.Second), Policies: t.Policies,
		Renewable: t.Renewable && l.ExpireTime != 0, Role: t.Role, TTL: max(int64(l.Remaining(now)/time.Second), 0), Type: "service",
		BoundCIDRs: t.BoundCIDRs, MaxExpireTime: describe.Time(d.bound.End), LimitedBy: string(d.bound.Limit),
	}
	if l.LastRenewal != 0 {
		look.LastRenewalTime = l.LastRenewal.Second()
	}
	return look
}
