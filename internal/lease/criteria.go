package lease

import (
	"net/netip"
	"strings"
)

// Criteria are the conditions of a search. All that are given must hold.
type Criteria struct {
	Prefix  string       // a prefix of lease IDs, without a slash at its end; matches whole segments
	MountID string       // the UUID of the lease's mount
	Role    string       // the role that issued the lease
	Owner   string       // hash of the requesting token
	Address netip.Prefix // the network that contains the client's address
	Label   string       // key of a label; Value must be its value
	Value   string

	// These describe the requesting token, or its holder: see MatchesRequester.
	DisplayName    string
	Login                 // Auth, or Auth and Role
	LoginNamespace string // as Holder.Namespace
	Reach          Reach  // zero unless there is a DisplayName or a Login
}

// Reach says which of a holder's leases criteria select. Its numbers are stored, and never change.
type Reach uint8

const (
	// TokenOnly compares only the names of the requesting token, as all members do below feature.Holders.
	TokenOnly Reach = iota
	// WithoutOrphans selects what a holder has through tokens that end with the login.
	WithoutOrphans
	// WithOrphans also selects what it has through orphans.
	WithOrphans
	// OnlyOrphans selects nothing but that.
	OnlyOrphans
)

// NamesRequester reports whether the criteria have a display name or a login.
func (k *Criteria) NamesRequester() bool { return k.DisplayName != "" || k.Login != Login{} }

// OnlyNamesRequester reports whether the criteria have a display name or a login, and nothing narrows them.
func (k *Criteria) OnlyNamesRequester() bool {
	return k.NamesRequester() &&
		*k == Criteria{DisplayName: k.DisplayName, Login: k.Login, LoginNamespace: k.LoginNamespace, Reach: k.Reach}
}

// MatchesRequester reports whether the criteria describe a requesting token or its holder. Searches, previews, revocations, events and the
// history all decide by it.
func (k *Criteria) MatchesRequester(who *Requester) bool {
	if k.Reach != OnlyOrphans && k.Describes(who.Own()) {
		return true
	}
	if who.Inherited == (Holder{}) || !k.Describes(who.Inherited) {
		return false
	}

	switch k.Reach {
	case WithoutOrphans:
		return !who.Orphan
	case WithOrphans:
		return true
	case OnlyOrphans:
		return who.Orphan
	}
	return false
}

// Describes reports whether a holder has the display name and the login of the criteria. An old record, which lacks the namespace of its
// login, may be of any.
func (k *Criteria) Describes(h Holder) bool {
	switch {
	case k.Login.Auth != "" && k.Login.Auth != h.Auth,
		k.Login.Role != "" && k.Login.Role != h.Role,
		k.LoginNamespace != "" && h.Namespace != "" && k.LoginNamespace != h.Namespace:
		return false
	}
	return k.DisplayName == "" || h.IsCalled(k.DisplayName)
}

// Includes reports whether every lease that meets the other criteria also meets k. Networks are only compared for equality, so it may
// report false although one contains the other.
func (k Criteria) Includes(other Criteria) bool {
	// Each pair has a criterion of k and the same one of other. What k asks for, other must ask for too.
	for _, pair := range [...][2]string{
		{k.MountID, other.MountID}, {k.Role, other.Role}, {k.Owner, other.Owner}, {k.Label, other.Label}, {k.Value, other.Value},
		{k.DisplayName, other.DisplayName}, {k.Login.Auth, other.Login.Auth}, {k.Login.Role, other.Login.Role},
		{k.LoginNamespace, other.LoginNamespace},
	} {
		if pair[0] != "" && pair[0] != pair[1] {
			return false
		}
	}

	reachesAsFar := !k.NamesRequester() || k.Reach == other.Reach || k.Reach == WithOrphans
	sameNetwork := !k.Address.IsValid() || k.Address == other.Address
	return reachesAsFar && sameNetwork && Within(other.Prefix, k.Prefix)
}

// ParseNetwork parses a network, such as 10.1.0.0/16, or a single address, which stands for the network that contains nothing else.
// IPv4-mapped IPv6 addresses are converted to IPv4, as the addresses of requesters are.
func ParseNetwork(text string) (netip.Prefix, error) {
	if strings.Contains(text, "/") {
		p, err := netip.ParsePrefix(text)

		// The IPv4 address is in the last 32 of the 128 bits, so the prefix gets shorter by 96.
		if p.Addr().Is4In6() {
			p = netip.PrefixFrom(p.Addr().Unmap(), max(p.Bits()-96, 0))
		}
		return p.Masked(), err
	}

	a, err := netip.ParseAddr(text)
	a = a.Unmap().WithZone("")
	return netip.PrefixFrom(a, a.BitLen()), err
}

// Within reports whether a lease ID is prefix or lies below it, by whole segments. The empty prefix contains everything.
func Within(id, prefix string) bool {
	return prefix == "" || (strings.HasPrefix(id, prefix) && (len(id) == len(prefix) || id[len(prefix)] == '/'))
}
