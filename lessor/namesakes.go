package lessor

import (
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkHolder returns why a revocation, and so its preview, cannot go by the holder that criteria describe. s is the search for them.
func (l *Lessor) checkHolder(ctx context.Context, of Criteria, s fsm.Search) error {
	if of.Orphans && (!s.NamesRequester() || of.Accessor != "") {
		return lease.Invalidf("include_orphans needs display_name or auth, and no accessor: an orphan records the holder who has " +
			"created it, and not the token")
	}
	if (of.Orphans || s.Reach != lease.TokenOnly) && l.replica.FeatureLevel() < feature.Holders {
		return fsm.FeatureLevelTooLow(feature.Holders)
	}

	// The revocation of one person must not end what a namesake holds.
	namesakes, err := l.namesakes(ctx, s)
	if err != nil || len(namesakes) < 2 {
		return err
	}
	return lease.Invalidf("nothing was revoked: logins at several auth methods have the display name %q: choose one with auth: %s",
		lease.Printable(of.DisplayName), strings.Join(namesakes, " or "))
}

// namesakes returns the auth methods whose logins have active leases that a search finds by their display name, as the criterion Auth takes
// them. It may return none in place of one.
func (l *Lessor) namesakes(ctx context.Context, s fsm.Search) (methods []string, err error) {
	if s.DisplayName == "" || s.Reach == lease.TokenOnly {
		return nil, nil
	}

	var logins []lease.Holder
	l.replica.Read(func(v *fsm.View) { logins = v.LoginsCalled(s.Namespace, &s.Criteria) })
	if len(logins) < 2 {
		return nil, nil
	}

	// Other criteria may leave only one of them.
	for _, login := range logins {
		s.Login.Auth, s.LoginNamespace = login.Auth, login.Namespace
		hasLeases, err := l.findsActive(ctx, s)
		if err != nil {
			return nil, err
		}
		if hasLeases {
			methods = append(methods, strings.TrimSuffix(login.Namespace, "/")+"/"+strings.TrimSuffix(login.Auth, "/"))
		}
	}

	slices.Sort(methods)
	return methods, nil
}

// findsActive reports whether a search for a holder finds an active lease.
func (l *Lessor) findsActive(ctx context.Context, s fsm.Search) (bool, error) {
	// In the order of issue, a search goes through the holder's leases alone.
	s.Status, s.Order, s.Limit, s.Now = lease.Active, fsm.ByIssue, 1, l.replica.Now()

	for ctx.Err() == nil {
		var found fsm.Found
		l.replica.Read(func(v *fsm.View) { found = v.Search(&s) })
		if len(found.Leases) > 0 || !found.More {
			return len(found.Leases) > 0, nil
		}
		s.After = found.Next
	}
	return false, &lease.Error{Code: lease.Unavailable, Message: "the search timed out: narrow it by a prefix or a mount", Err: ctx.Err()}
}
