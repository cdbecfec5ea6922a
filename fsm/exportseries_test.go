package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// checkSeries compares the series of all leases and those of the principals with the leases.
func (c *core) checkSeries() error {
	var errs []error
	all := make([]*record, 0, c.leases.Len())
	by := make(map[principalKey][]*record)
	for _, r := range c.leases.All() {
		all = append(all, r)
		who := c.requester(r.Lease)
		key := principalKey{r.Lease.Namespace, who.DisplayName, who.Login}
		if of := r.runs[ofPrincipal].series.by.principalKey; r.Lease.Ending == nil && of != key {
			errs = append(errs, fmt.Errorf("%s is listed with %v, want %v", r.Lease.ID, of, key))
		}
		by[r.runs[ofPrincipal].series.by.principalKey] = append(by[r.runs[ofPrincipal].series.by.principalKey], r)
	}
	errs = append(errs, c.issued.check(all))
	if c.principals.byName.Len() != len(by) || c.principals.byLogin.Len() != len(by) {
		errs = append(errs, fmt.Errorf("%d and %d principals, want %d", c.principals.byName.Len(), c.principals.byLogin.Len(), len(by)))
	}
	logins, named := make(map[loginKey]Tally), make(map[[2]string]int)
	for key, records := range by {
		tally := logins[key.loginKey()]
		for _, r := range records {
			tally[r.Lease.Status]++
		}
		logins[key.loginKey()] = tally
		named[[2]string{key.namespace, key.displayName}] += len(records)
	}
	if len(c.principals.logins) != len(logins) {
		errs = append(errs, fmt.Errorf("%d logins, want %d", len(c.principals.logins), len(logins)))
	}
	for ns, of := range c.principals.names {
		for _, n := range of.largest(c.leases.Len()) {
			if want := named[[2]string{ns, n.displayName}]; n.leases != want {
				errs = append(errs, fmt.Errorf("%q has %d leases, want %d", n.displayName, n.leases, want))
			}
			delete(named, [2]string{ns, n.displayName})
		}
	}
	if len(named) > 0 {
		errs = append(errs, fmt.Errorf("display names are missing: %v", named))
	}
	c.principals.byName.Scan(func(p *principal) bool {
		if want := logins[p.loginKey()]; p.login.tally != want {
			errs = append(errs, fmt.Errorf("%v has %v leases, want %v", p.loginKey(), p.login.tally, want))
		}
		var tally Tally
		for _, r := range by[p.principalKey] {
			tally[r.Lease.Status]++
		}
		if tally != p.tally {
			errs = append(errs, fmt.Errorf("%v has %v leases, want %v", p.principalKey, p.tally, tally))
		}
		errs = append(errs, p.check(by[p.principalKey]))
		return true
	})
	return errors.Join(errs...)
}

func (s *series) check(want []*record) error {
	slices.SortFunc(want, func(a, b *record) int { return cmp.Compare(a.Lease.Seq, b.Lease.Seq) })
	var got, back []*record
	s.after(0).each(func(r *record) bool {
		got = append(got, r)
		return true
	})
	s.before(1 << 63).each(func(r *record) bool {
		back = append(back, r)
		return true
	})
	slices.Reverse(back)
	if !slices.Equal(got, want) || !slices.Equal(back, want) || s.count != len(want) {
		return fmt.Errorf("a series has %d leases, %d backwards and %d counted, want %d", len(got), len(back), s.count, len(want))
	}
	for _, r := range want {
		if at := r.runs[s.of]; at == nil || at.series != s || !slices.Contains(at.records, r) {
			return fmt.Errorf("%s does not know its place in a series", r.Lease.ID)
		}
	}
	return nil
}
