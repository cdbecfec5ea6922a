package lease

import (
	"net/netip"
	"strings"
)

// Login names the login that a token descends from: the path of the auth method, such as "auth/kubernetes/", and its role. Tokens that
// descend from no login have the path of the token mount.
type Login struct{ Auth, Role string }

// Requester describes who requested a lease: a token, by what may be shown of it, and the login that the token descends from. The
// lease of a token is described by that token itself. Fields are empty where nothing is known.
type Requester struct {
	Accessor    string
	DisplayName string
	Login

	// LoginNamespace is the NamespaceName of the namespace in which the login took place: that of the lease, or one above it. Each
	// namespace has its own auth methods, so two people can be alike in all other names.
	LoginNamespace string
}

// IsNameOfChild reports whether a display name has the form that a token gets when another token creates it, and not a login.
func IsNameOfChild(displayName string) bool {
	return displayName == "token" || strings.HasPrefix(displayName, "token-")
}

// Origin is a Requester with the address of its client.
type Origin struct {
	Requester
	Address netip.Addr // the client's address; the zero value if it is unknown
}

// Criteria are the conditions of a search. All that are given must hold.
type Criteria struct {
	Prefix      string       // a prefix of lease IDs, without a slash at its end; matches whole segments
	MountID     string       // the UUID of the lease's mount
	Role        string       // the role that issued the lease
	Owner       string       // hash of the requesting token
	DisplayName string       // the display name of the requesting token
	Login                    // the login of the requesting token: Auth, or Auth and Role
	Address     netip.Prefix // the network that contains the client's address
	Label       string       // key of a label; Value must be its value
	Value       string
}

// Includes reports whether every lease that meets the other criteria also meets k. Networks are only compared for equality, so it may
// report false although one contains the other.
func (k Criteria) Includes(other Criteria) bool {
	// Each pair has a criterion of k and the same one of other. What k asks for, other must ask for too.
	for _, pair := range [...][2]string{
		{k.MountID, other.MountID}, {k.Role, other.Role}, {k.Owner, other.Owner}, {k.DisplayName, other.DisplayName},
		{k.Login.Auth, other.Login.Auth}, {k.Login.Role, other.Login.Role}, {k.Label, other.Label}, {k.Value, other.Value},
	} {
		if pair[0] != "" && pair[0] != pair[1] {
			return false
		}
	}

	sameNetwork := !k.Address.IsValid() || k.Address == other.Address
	return sameNetwork && Within(other.Prefix, k.Prefix)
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

// FoldsNames reports whether the mount at a path stores the names of roles and users in lower case, however they are written. All auth
// methods do, except that of tokens. For secrets engines, names that differ in case are different names.
func FoldsNames(mountPath string) bool {
	return strings.HasPrefix(mountPath, "auth/") && mountPath != "auth/token/"
}

// FoldName returns a name, or a path that contains one, in lower case and without surrounding space, as a mount that FoldsNames stores it.
func FoldName(name string) string { return strings.ToLower(strings.TrimSpace(name)) }

// StoredName returns the name of a role, or a path below the mount at mountPath, as that mount stores it.
func StoredName(mountPath, name string) string {
	if FoldsNames(mountPath) {
		return FoldName(name)
	}
	return name
}
