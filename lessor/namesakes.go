package lessor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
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

// namesakes returns the auth methods whose logins have active leases that a revocation finds by their display name, as the criterion Auth
// takes them. It may return none in place of one.
func (l *Lessor) namesakes(ctx context.Context, s fsm.Search) (methods []string, _ error) {
	byMethod, err := l.splitByMethod(ctx, s)
	if err != nil || len(byMethod) < 2 {
		return nil, err
	}

	// The other criteria may rule a login out.
	for _, method := range slices.Sorted(maps.Keys(byMethod)) {
		for _, one := range byMethod[method] {
			hasLeases, err := l.findsActive(ctx, one, nil)
			if err != nil {
				return nil, err
			}
			if hasLeases {
				methods = append(methods, method)
				break
			}
		}
	}
	return methods, nil
}

// splitByMethod divides a search by a display name among the auth methods at which logins have that name. It goes by an index. A method has
// a further search for each namespace below whose orphans s includes.
func (l *Lessor) splitByMethod(ctx context.Context, s fsm.Search) (map[string][]fsm.Search, error) {
	if s.DisplayName == "" || s.Reach == lease.TokenOnly {
		return nil, nil
	}

	byMethod := map[string][]fsm.Search{}
	split := func(s fsm.Search) {
		var logins []lease.Holder
		l.replica.Read(func(v *fsm.View) { logins = v.LoginsCalled(s.Namespace, &s.Criteria) })

		for _, login := range logins {
			s.Login.Auth, s.LoginNamespace = login.Auth, login.Namespace
			method := engines.LoginIn(login.Namespace, login.Auth)
			byMethod[method] = append(byMethod[method], s)
		}
	}

	split(s)
	if s.Reach != lease.WithOrphans {
		return byMethod, nil
	}
	return byMethod, l.eachOrphanedBelow(ctx, s, func(_ *fsm.Namespace, orphans fsm.Search) error {
		split(orphans)
		return nil
	})
}

// findsActive reports whether a search for a holder finds an active lease. skip, unless it is nil, rules out some.
func (l *Lessor) findsActive(ctx context.Context, s fsm.Search, skip func(*fsm.View, *lease.Lease) bool) (bool, error) {
	// In the order of issue, a search goes through the holder's leases alone.
	s.Status, s.Order, s.Limit, s.Now = lease.Active, fsm.ByIssue, previewStep, l.replica.Now()

	for ctx.Err() == nil {
		var found fsm.Found
		var hasOne bool
		l.replica.Read(func(v *fsm.View) {
			found = v.Search(&s)
			hasOne = slices.ContainsFunc(found.Leases, func(le *lease.Lease) bool { return skip == nil || !skip(v, le) })
		})

		if hasOne || !found.More {
			return hasOne, nil
		}
		s.After = found.Next
	}
	return false, &lease.Error{Code: lease.Unavailable, Message: "the search timed out: narrow it by a prefix or a mount", Err: ctx.Err()}
}
