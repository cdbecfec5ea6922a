package outgoing

import "net/netip"

// metadataAddrs holds single addresses of clouds' metadata services. Others, such as 169.254.169.254, are in forbiddenRanges.
var metadataAddrs = map[netip.Addr]bool{
	netip.MustParseAddr("100.100.100.200"): true, // Alibaba
	netip.MustParseAddr("168.63.129.16"):   true, // Azure
	netip.MustParseAddr("192.0.0.192"):     true, // Oracle
	netip.MustParseAddr("fd20:ce::254"):    true, // Google
	netip.MustParseAddr("fd00:42::42"):     true, // Scaleway
}

// forbiddenRanges maps the ranges that belong to no ordinary host to the reason that errors give.
var forbiddenRanges = map[netip.Prefix]string{
	netip.MustParsePrefix("0.0.0.0/8"):      "an unspecified address",
	netip.MustParsePrefix("192.0.0.0/24"):   "a reserved address",
	netip.MustParsePrefix("240.0.0.0/4"):    "a reserved address",
	netip.MustParsePrefix("::/96"):          "a reserved address",
	netip.MustParsePrefix("fd00:ec2::/32"):  "a cloud's metadata service", // AWS: instances, containers, names
	netip.MustParsePrefix("fd00:c1::/32"):   "a cloud's metadata service", // Oracle
	netip.MustParsePrefix("64:ff9b:1::/48"): "a translated address",
	netip.MustParsePrefix("2001::/32"):      "a tunnelled address", // Teredo
	netip.MustParsePrefix("fec0::/10"):      "a link-local address",
	netip.MustParsePrefix("169.254.0.0/16"): "a link-local address",
	netip.MustParsePrefix("fe80::/10"):      "a link-local address",
}

// The IPv6 addresses in these ranges contain an IPv4 address: those of NAT64, of stateless translation (SIIT), and of 6to4 tunnels.
var (
	nat64   = netip.MustParsePrefix("64:ff9b::/96")
	siit    = netip.MustParsePrefix("::ffff:0:0:0/96")
	sixToIV = netip.MustParsePrefix("2002::/16")
)

// Forbidden returns why calls to an address are refused, "" if they are allowed. Private and loopback addresses are allowed.
func Forbidden(addr netip.Addr) string {
	// A mapped or embedded IPv4 address is judged as that IPv4 address, so that these forms do not get around the rules.
	addr = addr.WithZone("").Unmap()
	if inner, ok := embedded(addr); ok {
		return Forbidden(inner)
	}

	switch {
	// Loopback comes first, because ::1 is in the reserved range ::/96.
	case addr.IsLoopback():
		return ""
	case metadataAddrs[addr]:
		return "a cloud's metadata service"
	case addr.IsMulticast():
		return "a multicast address"
	}

	for prefix, reason := range forbiddenRanges {
		if prefix.Contains(addr) {
			return reason
		}
	}
	return ""
}

// embedded returns the IPv4 address to which a translator or tunnel would send the packets for addr, and whether there is one.
func embedded(addr netip.Addr) (netip.Addr, bool) {
	b := addr.As16()

	// A translated address has it in its last four bytes, a 6to4 address in the four after its prefix.
	switch {
	case nat64.Contains(addr), siit.Contains(addr):
		return netip.AddrFrom4([4]byte(b[12:16])), true
	case sixToIV.Contains(addr):
		return netip.AddrFrom4([4]byte(b[2:6])), true
	}
	return netip.Addr{}, false
}
