package fsm_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

var modelRoles = []string{"x", "y"}

// criteria returns one or more random criteria.
func (g *generator) criteria() *lease.Criteria {
	k := &lease.Criteria{}
	for *k == (lease.Criteria{}) || g.IntN(3) == 0 {
		switch g.IntN(8) {
		case 0:
			k.Prefix = g.pick(modelPrefixes)
		case 1:
			k.MountID = g.pick([]string{plainMount, otherMount, targetMnt, childMount, loginMount, tokenMount, "again-1"})
		case 2:
			k.Role = g.pick(modelRoles)
		case 3:
			k.Owner = g.token()
		case 4:
			k.DisplayName = g.pick([]string{"ann", "bot"})
		case 5:
			k.Login = lease.Login{Auth: g.pick([]string{"auth/token/", "auth/up/"}), Role: g.pick([]string{"", "x"})}
		case 6:
			k.Address = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, 2}), 31+g.IntN(2))
		case 7:
			k.Label, k.Value = "team", g.pick(modelRoles)
		}
	}
	return k
}

func criteriaOf(m *command.Criteria) *lease.Criteria {
	address, _ := netip.ParsePrefix(m.Address)
	return &lease.Criteria{Prefix: m.Prefix, MountID: m.MountId, Role: m.Role, Owner: m.Owner, DisplayName: m.DisplayName,
		Login: lease.Login{Auth: m.Auth, Role: m.AuthRole}, Address: address, Label: m.Label, Value: m.LabelValue}
}

// finds reports whether a lease meets criteria, by what a reader can see of it.
func finds(v *fsm.View, l *lease.Lease, k *lease.Criteria) bool {
	who := v.Requester(l)
	either := func(want, got string) bool { return want == "" || want == got }
	return below(k.Prefix, l.ID) && either(k.MountID, l.MountID) && either(k.Role, l.Role) && either(k.Owner, l.Owner) &&
		either(k.DisplayName, who.DisplayName) && either(k.Login.Auth, who.Auth) && either(k.Login.Role, who.Login.Role) &&
		(!k.Address.IsValid() || (who.Address.IsValid() && k.Address.Contains(who.Address))) &&
		(k.Label == "" || l.Labels()[k.Label] == k.Value)
}

// compareSearch makes a random search page by page, with few leases looked at by each call, and compares the results with a scan
// of all leases.
func (g *generator) compareSearch(v *fsm.View, now lease.Time) error {
	if !g.m.found { // leases that ended at earlier levels do not say who requested them
		return nil
	}

	s := &fsm.Search{Namespace: g.pick([]string{"", "", "n1"}), Order: fsm.Order(g.IntN(3)), Descending: g.IntN(2) == 0,
		Limit: 1 + g.IntN(4), Now: now.Add(time.Duration(g.IntN(2)*g.IntN(900)) * time.Second)}
	if g.IntN(5) > 0 {
		s.Criteria = *g.criteria()
	}
	if g.IntN(3) == 0 {
		s.Status = lease.Status(1 + g.IntN(4))
	}
	if g.IntN(6) == 0 {
		s.Accessor = "acc-" + g.token()
	}
	for _, bound := range []*lease.Time{&s.IssuedAfter, &s.IssuedBefore, &s.ExpiresAfter, &s.ExpiresBefore} {
		if g.IntN(8) == 0 {
			*bound = now.Add(time.Duration(g.IntN(7200)-3600) * time.Second)
		}
	}

	want, budget := scan(v, s), 1+g.IntN(12)
	var got []string
	next := *s
	for pages := 0; ; pages++ {
		found := v.SearchWithin(&next, budget)
		for _, l := range found.Leases {
			got = append(got, l.ID)
		}
		if len(found.Leases) > s.Limit {
			return fmt.Errorf("%+v: page %d has %d leases, want at most %d", *s, pages, len(found.Leases), s.Limit)
		}
		if pages > 1000 {
			return fmt.Errorf("%+v: the search has not ended after %d pages", *s, pages)
		}
		if !found.More {
			break
		}
		next.After = found.Next
	}

	if !slices.Equal(got, want) {
		return fmt.Errorf("search %+v within %d:\ngot  %q\nwant %q", *s, budget, got, want)
	}
	return nil
}

// scan returns the IDs that a search must find, in order.
func scan(v *fsm.View, s *fsm.Search) []string {
	var all []*lease.Lease
	v.Ascend(s.Namespace, "", func(l *lease.Lease) bool {
		inTime := func(at, after, before lease.Time) bool {
			return (after == 0 || at > after) && (before == 0 || (at != 0 && at < before))
		}
		if finds(v, l, &s.Criteria) && (s.Accessor == "" || v.Requester(l).Accessor == s.Accessor) &&
			((s.Status == 0 && l.Status != lease.Pending) || v.EffectiveStatus(l, s.Now) == s.Status) && inTime(l.IssueTime, s.IssuedAfter,
			s.IssuedBefore) &&
			inTime(l.ExpireTime, s.ExpiresAfter, s.ExpiresBefore) && (s.Order != fsm.ByEnd || (l.ExpireTime != 0 && l.Ending == nil)) {
			all = append(all, l)
		}
		return true
	})

	slices.SortFunc(all, func(a, b *lease.Lease) int {
		n := strings.Compare(a.ID, b.ID)
		switch s.Order {
		case fsm.ByIssue:
			n = cmp.Compare(a.Seq, b.Seq)
		case fsm.ByEnd:
			n = cmp.Or(cmp.Compare(a.ExpireTime, b.ExpireTime), n)
		}
		if s.Descending {
			n = -n
		}
		return n
	})

	ids := make([]string, len(all))
	for i, l := range all {
		ids[i] = l.ID
	}
	return ids
}
