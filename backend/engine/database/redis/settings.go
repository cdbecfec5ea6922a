package redis

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

const defaultPort = 6379

// options are the fields of a connection that only Redis and Valkey have.
var options = []dialect.Option{
	option("host", "host", field.Text, "the host of a single server."),
	option("port", "port", field.Int, "the port of that server; 6379 by default."),
	insteadOfHost(option("nodes", "nodes", field.Strings, "the servers as host:port; with cluster, some of them.")),
	option("cluster", "cluster", field.Bool, "whether the servers are a Redis Cluster."),
	insteadOfHost(option("sentinels", "sentinels", field.Strings, "the Sentinels, as host:port.")),
	option("sentinel_master_name", "primary_name", field.Text, "the name of the primary at the Sentinels."),
	option("sentinel_username", "sentinel_username", field.Text, "the account at the Sentinels."),
	{Key: "sentinel_password", Field: field.Field{
		Name: "sentinel_password", WriteOnly: true, Kind: field.Text, Help: "Redis: the password at the Sentinels.",
	}},
	restricting(option("allowed_networks", "networks", field.Strings, "the CIDR blocks in which announced nodes must be."),
		"if Sentinels or a cluster announce nodes, those now get the account's password in any network"),
	option("gone_nodes", "gone", field.Strings, "nodes that revocations do not wait for, as host:port."),
	option("persistence", "persistence", field.Text, "how nodes save their users: none, aclfile or rewrite."),
	{Key: "tls", Shared: true, Field: field.Field{
		Name: "tls", Optional: true, ShownEmpty: true, Kind: field.Bool,
		Help:        "Whether to use verified TLS; by default, a new connection does beyond loopback.",
		Restriction: field.Restricts("passwords now go to the servers unencrypted, unless connection_url asks for TLS"),
	}},
	option("insecure_tls", "insecure", field.Bool, "whether to accept any certificate; without tls, it declines TLS."),
	// Terraform's provider sends the text "0" by default.
	{Key: "ca", Unset: "0", Field: field.Field{
		Name: "ca_cert", Optional: true, ShownEmpty: true, Kind: field.Text, PEM: true, Help: "Redis: trusted CA certificates, in PEM.",
		Restriction: &field.Restriction{Without: "the account's password now goes to any server that the other settings accept", Unset: "0"},
	}},
}

// option returns an optional field. name is its name in the API, and key the one under which it is stored.
func option(name, key string, kind field.Kind, help string) dialect.Option {
	return dialect.Option{Key: key, Field: field.Field{Name: name, Optional: true, ShownEmpty: true, Kind: kind, Help: "Redis: " + help}}
}

// restricting marks an option whose empty value means "no restriction". without says what that admits.
func restricting(o dialect.Option, without string) dialect.Option {
	o.Restriction = field.Restricts(without)
	return o
}

// insteadOfHost marks an option that decides where the account's password is sent, as host does. A policy rule that restricts host then
// does not allow this option, unless it names it.
func insteadOfHost(o dialect.Option) dialect.Option {
	o.Field.CanReplace = "host"
	o.Field.UnlessNamed = true
	return o
}

// Options implements dialect.Connections.
func (Dialect) Options() ([]dialect.Option, string) { return options, "Redis and Valkey" }

// settings has a connection with the values of its options, as they were written.
type settings struct {
	conn       *dialect.Connection
	unreadable error // why the options could not be decoded, if so

	// The JSON names are the keys of options.
	Host             string      `json:"host"`
	Port             int         `json:"port"`
	Nodes            []string    `json:"nodes"`
	Cluster          bool        `json:"cluster"`
	Sentinels        []string    `json:"sentinels"`
	PrimaryName      string      `json:"primary_name"`
	SentinelUsername string      `json:"sentinel_username"`
	SentinelPassword string      `json:"sentinel_password"`
	Networks         []string    `json:"networks"`
	Gone             []string    `json:"gone"`
	Persistence      Persistence `json:"persistence"`
	TLS              bool        `json:"tls"`
	Insecure         bool        `json:"insecure"`
	CA               string      `json:"ca"`
}

// settingsOf reads the options of c. If that fails, addrs and config return the error.
func settingsOf(c *dialect.Connection) *settings {
	s := &settings{conn: c}
	s.unreadable = c.Options.Decode(s)
	return s
}

// rewritesFile reports whether the nodes write their users into their configuration: with persistence=rewrite, or under Sentinel.
func (s *settings) rewritesFile() bool { return len(s.Sentinels) > 0 || s.Persistence == Rewrite }

// config converts the settings to a Config. The error names the setting that cannot work.
func (s *settings) config() (config Config, err error) {
	c := s.conn
	config = Config{
		PrimaryName: s.PrimaryName, Account: Account{Username: c.Username, Passwords: c.Passwords},
		Persistence: s.Persistence, Announced: c.Announced,
		MaxOpen: c.MaxOpen, MaxIdle: c.MaxIdle, MaxIdleTime: c.IdleTime, MaxLifetime: c.MaxLifetime,
	}
	if s.SentinelPassword != "" {
		config.SentinelAccount = Account{Username: s.SentinelUsername, Passwords: []string{s.SentinelPassword}}
	}

	if config.Topology, config.Addrs, err = s.addrs(); err != nil {
		return config, err
	}
	if config.Gone, err = addresses("gone_nodes", s.Gone); err != nil {
		return config, err
	}
	if config.Networks, err = networks(s.Networks); err != nil {
		return config, err
	}

	config.TLS, err = s.tlsConfig(&config)
	return config, err
}

// addrs returns how the nodes are found, and at which addresses, sorted.
func (s *settings) addrs() (topology Topology, addrs []string, err error) {
	if s.unreadable != nil {
		return 0, nil, fmt.Errorf("read the stored settings: %w", s.unreadable)
	}

	// Exactly one of four fields must name the servers. given has the addresses of each that is set, by its name for errors.
	given := map[string][]string{}
	if s.conn.URL != "" {
		u, _, err := splitURL(s.conn.URL)
		if err != nil {
			return 0, nil, fmt.Errorf("connection_url: %w", err)
		}
		given["connection_url"] = []string{net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), strconv.Itoa(defaultPort)))}
	}

	// A host that can be split has a port in it, or is a URL.
	if _, _, err := net.SplitHostPort(s.Host); err == nil {
		return 0, nil, errors.New("host: send only a name or an address, and the port in port; a URL belongs in connection_url")
	}
	if s.Host != "" {
		given["host and port"] = []string{net.JoinHostPort(strings.Trim(s.Host, "[]"), strconv.Itoa(cmp.Or(s.Port, defaultPort)))}
	}

	if len(s.Nodes) > 0 {
		given["nodes"] = s.Nodes
	}
	if len(s.Sentinels) > 0 {
		given["sentinels"], topology = s.Sentinels, Sentinel
	}

	switch {
	case len(given) == 0:
		return 0, nil, errors.New("host cannot be empty: send host and port, nodes, sentinels or connection_url")
	case len(given) > 1, s.Cluster && topology == Sentinel:
		return 0, nil, errors.New("send only one of host, nodes, sentinels and connection_url, and cluster not with sentinels: " +
			"an empty value clears a field")
	case s.Cluster:
		topology = Cluster
	}

	// By now, given has exactly one entry.
	for name, list := range given {
		addrs, err = addresses(name, list)
	}
	return topology, addrs, err
}

// addresses returns the addresses of a field in canonical form, sorted and without duplicates. The error does not quote an invalid entry,
// which may be a URL with a password.
func addresses(name string, list []string) (addrs []string, err error) {
	if len(list) > MaxNodes {
		return nil, fmt.Errorf("%s: %d entries, at most %d are allowed", name, len(list), MaxNodes)
	}

	for i, text := range list {
		addr, err := Address(text)
		if err != nil {
			return nil, fmt.Errorf("%s: address %d %w", name, i+1, err)
		}
		addrs = append(addrs, addr)
	}

	slices.Sort(addrs)
	return slices.Compact(addrs), nil
}

// networks parses the entries of allowed_networks. A single address stands for a block that has only that address.
func networks(list []string) (prefixes []netip.Prefix, err error) {
	for _, text := range list {
		prefix, err := netip.ParsePrefix(text)
		if addr, notAddr := netip.ParseAddr(text); notAddr == nil {
			prefix, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("allowed_networks: %.60q is not a CIDR block, such as 10.0.0.0/16", text)
		}
		prefixes = append(prefixes, prefix.Masked())
	}
	return prefixes, nil
}
