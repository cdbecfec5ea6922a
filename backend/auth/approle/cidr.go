package approle

import (
	"net/netip"
	"slices"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
)

// readCIDRs reads addresses and networks. They are stored as they were written, since Vault shows them so, without duplicates.
func readCIDRs(in *field.Reader, name string) []string {
	var list []string
	for _, text := range in.Strings(name) {
		if err := tokenparams.CheckCIDR(text); err != nil {
			in.Failf("%s: %q %s", name, field.CleanText(text), err)
			return nil
		}
		if !slices.Contains(list, text) {
			list = append(list, text)
		}
		if len(list) > tokenparams.MaxCIDRs {
			in.Failf("%s: more than the %d entries that are allowed: give larger networks", name, tokenparams.MaxCIDRs)
			return nil
		}
	}
	return list
}

// checkWithin records an error in the reader unless each network in list lies within one of the role's. name and roleName are the fields
// from which the two lists come. A role without networks allows all.
func checkWithin(in *field.Reader, name string, list []string, roleName string, role []string) {
	if len(role) == 0 {
		return
	}

	for _, text := range list {
		network, err := tokenparams.ParseCIDR(text)
		if err != nil || !slices.ContainsFunc(role, func(r string) bool { return covers(r, network) }) {
			in.Failf("%s: %q is not within the role's %s: use a subset of those", name, field.CleanText(text), roleName)
		}
	}
}

// covers reports whether a network lies within another, given as text.
func covers(text string, network netip.Prefix) bool {
	outer, err := tokenparams.ParseCIDR(text)
	return err == nil && outer.Bits() <= network.Bits() && outer.Contains(network.Addr())
}

// overlap returns the intersection of two lists of networks, where an empty list means all networks. ok is false if the
// intersection is empty.
func overlap(a, b []string) (common []string, ok bool) {
	switch {
	case len(a) == 0:
		return slices.Clone(b), true
	case len(b) == 0:
		return slices.Clone(a), true
	}

	// Two networks overlap only if one contains the other. So the result has each network of either list that the other list covers.
	for _, pair := range [][2][]string{{a, b}, {b, a}} {
		for _, text := range pair[0] {
			network, err := tokenparams.ParseCIDR(text)
			if err == nil && !slices.Contains(common, text) &&
				slices.ContainsFunc(pair[1], func(outer string) bool { return covers(outer, network) }) {
				common = append(common, text)
			}
		}
	}
	return common, len(common) > 0
}
