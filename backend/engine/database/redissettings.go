package database

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/backend/field"
)

const redisPort = 6379

// redisFields are the fields of a connection that only Redis and Valkey have.
var redisFields = []field.Field{
	{Name: "host", Optional: true, Kind: field.Text, Help: "Redis: the host of a single server."},
	{Name: "port", Optional: true, Kind: field.Int, Help: "Redis: the port of that server; 6379 by default."},
	{Name: "nodes", Optional: true, Kind: field.Strings, Help: "Redis: the servers as host:port; with cluster, some of them."},
	{Name: "cluster", Optional: true, Kind: field.Bool, Help: "Redis: whether the servers are a Redis Cluster."},
	{Name: "sentinels", Optional: true, Kind: field.Strings, Help: "Redis: the Sentinels, as host:port."},
	{Name: "sentinel_master_name", Optional: true, Kind: field.Text, Help: "Redis: the name of the primary at the Sentinels."},
	{Name: "sentinel_username", Optional: true, Kind: field.Text, Help: "Redis: the account at the Sentinels."},
	{Name: "sentinel_password", WriteOnly: true, Kind: field.Text, Help: "Redis: the password at the Sentinels."},
	{Name: "allowed_networks", Optional: true, Kind: field.Strings, Help: "Redis: the CIDR blocks in which announced nodes must be."},
	{Name: "gone_nodes", Optional: true, Kind: field.Strings, Help: "Redis: nodes that revocations do not wait for, as host:port."},
	{Name: "persistence", Optional: true, Kind: field.Text, Help: "Redis: how nodes save their users: none, aclfile or rewrite."},
	{Name: "tls", Optional: true, Kind: field.Bool, Help: "Redis: whether to use TLS."},
	{Name: "insecure_tls", Optional: true, Kind: field.Bool, Help: "Redis: whether to accept any certificate."},
	{Name: "ca_cert", Optional: true, Kind: field.Text, Help: "Redis: trusted CA certificates, in PEM."},
}

// redisSettings has the values of redisFields, as they were written.
type redisSettings struct {
	Host             string   `json:"host,omitempty"`
	Port             int      `json:"port,omitempty"`
	Nodes            []string `json:"nodes,omitempty"`
	Cluster          bool     `json:"cluster,omitempty"`
	Sentinels        []string `json:"sentinels,omitempty"`
	PrimaryName      string   `json:"primary_name,omitempty"`
	SentinelUsername string   `json:"sentinel_username,omitempty"`
	SentinelPassword string   `json:"sentinel_password,omitempty"`
	Networks         []string `json:"networks,omitempty"`
	Gone             []string `json:"gone,omitempty"`
	Persistence      string   `json:"persistence,omitempty"`
	TLS              bool     `json:"tls,omitempty"`
	Insecure         bool     `json:"insecure,omitempty"`
	CA               string   `json:"ca,omitempty"`

	// Written is the account's password before all rotations. A node that is new, or has not saved its users, still has it.
	Written string `json:"written,omitempty"`
	// Announced are the nodes that a round last found. A new leader reaches them even if no server that announces them answers.
	Announced []string `json:"announced,omitempty"`
	// Repaired is the lineage in which an operator has asked to repair older leases as well.
	Repaired string `json:"repaired,omitempty"`
}

func (s *redisSettings) texts() map[string]*string {
	return map[string]*string{"host": &s.Host, "sentinel_master_name": &s.PrimaryName, "sentinel_username": &s.SentinelUsername,
		"persistence": &s.Persistence, "ca_cert": &s.CA}
}

func (s *redisSettings) lists() map[string]*[]string {
	return map[string]*[]string{"nodes": &s.Nodes, "sentinels": &s.Sentinels, "allowed_networks": &s.Networks, "gone_nodes": &s.Gone}
}

// read applies the fields that were sent; the empty value clears a field.
func (s *redisSettings) read(in *field.Reader) {
	for name, text := range s.texts() {
		if in.Has(name) {
			*text = in.String(name)
		}
	}
	for name, list := range s.lists() {
		if in.Has(name) {
			*list = in.Strings(name)
		}
	}
	for name, flag := range map[string]*bool{"cluster": &s.Cluster, "tls": &s.TLS, "insecure_tls": &s.Insecure} {
		if in.Has(name) {
			*flag = in.Bool(name, false)
		}
	}
	if in.Has("port") {
		s.Port = in.Int("port", 0)
	}
	if in.Has("sentinel_password") {
		s.SentinelPassword = in.String("sentinel_password")
	}
}

// show adds the settings to the details of a connection. The flags are in asSent.
func (s *redisSettings) show(details map[string]any) {
	for name, text := range s.texts() {
		if *text != "" {
			details[name] = *text
		}
	}
	for name, list := range s.lists() {
		if len(*list) > 0 {
			details[name] = *list
		}
	}
	if s.Port != 0 {
		details["port"] = s.Port
	}
}

// redisAdvice returns a warning if fields of Redis were sent for another kind of server: tls=true must not look effective.
func redisAdvice(d dialect, in *field.Reader) []string {
	var sent []string
	for _, f := range redisFields {
		if d != redisKind && in.Sent(f.Name) {
			sent = append(sent, f.Name)
		}
	}
	if sent == nil {
		return nil
	}
	return []string{"these parameters have no effect, since only Redis and Valkey use them: " + strings.Join(sent, ", ")}
}

// redisConfig converts the settings of c, or returns which of them cannot work.
func (c *connection) redisConfig() (config redis.Config, err error) {
	s := &c.Redis
	config = redis.Config{
		PrimaryName: s.PrimaryName, Account: redis.Account{Username: c.Username, Passwords: c.knownPasswords()},
		Persistence: redis.Persistence(s.Persistence), Announced: s.Announced,
		MaxOpen: c.maxOpen(), MaxIdle: c.maxIdle(), MaxIdleTime: c.idleTime(), MaxLifetime: c.MaxLifetime,
	}
	if s.SentinelPassword != "" {
		config.SentinelAccount = redis.Account{Username: s.SentinelUsername, Passwords: []string{s.SentinelPassword}}
	}
	if config.Topology, config.Addrs, err = c.redisAddrs(); err != nil {
		return config, err
	}
	if config.Gone, err = addresses("gone_nodes", s.Gone); err != nil {
		return config, err
	}
	if config.Networks, err = networks(s.Networks); err != nil {
		return config, err
	}
	config.TLS, err = c.redisTLS()
	return config, err
}

// redisAddrs returns how the nodes are found, and at which addresses, sorted.
func (c *connection) redisAddrs() (topology redis.Topology, addrs []string, err error) {
	s := &c.Redis
	given := map[string][]string{}
	if c.URL != "" {
		u, _, err := splitRedisURL(c.URL)
		if err != nil {
			return 0, nil, fmt.Errorf("connection_url: %w", err)
		}
		given["connection_url"] = []string{net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), strconv.Itoa(redisPort)))}
	}
	if _, _, err := net.SplitHostPort(s.Host); err == nil {
		return 0, nil, errors.New("host: send only a name or an address, and the port in port; a URL belongs in connection_url")
	}
	if s.Host != "" {
		given["host and port"] = []string{net.JoinHostPort(strings.Trim(s.Host, "[]"), strconv.Itoa(cmp.Or(s.Port, redisPort)))}
	}
	if len(s.Nodes) > 0 {
		given["nodes"] = s.Nodes
	}
	if len(s.Sentinels) > 0 {
		given["sentinels"], topology = s.Sentinels, redis.Sentinel
	}
	switch {
	case len(given) == 0:
		return 0, nil, errors.New("host cannot be empty: send host and port, nodes, sentinels or connection_url")
	case len(given) > 1, s.Cluster && topology == redis.Sentinel:
		return 0, nil, errors.New("send only one of host, nodes, sentinels and connection_url, and cluster not with sentinels: " +
			"an empty value clears a field")
	case s.Cluster:
		topology = redis.Cluster
	}
	for name, list := range given {
		addrs, err = addresses(name, list)
	}
	return topology, addrs, err
}

// addresses does not show a wrong entry: it may be a URL with a password.
func addresses(name string, list []string) (addrs []string, err error) {
	if len(list) > redis.MaxNodes {
		return nil, fmt.Errorf("%s: %d entries, at most %d are allowed", name, len(list), redis.MaxNodes)
	}
	for i, text := range list {
		addr, err := redis.Address(text)
		if err != nil {
			return nil, fmt.Errorf("%s: address %d %w", name, i+1, err)
		}
		addrs = append(addrs, addr)
	}
	slices.Sort(addrs)
	return slices.Compact(addrs), nil
}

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

// redisTLS refuses certificates without TLS: the password would be sent in clear although the connection looks protected.
func (c *connection) redisTLS() (*tls.Config, error) {
	with := *c
	with.CA = strings.TrimSpace(c.Redis.CA + "\n" + c.CA)
	config, err := with.tlsConfig("")
	switch on := c.Redis.TLS || strings.HasPrefix(c.URL, "rediss:") || strings.HasPrefix(c.URL, "valkeys:"); {
	case err != nil:
		return nil, errors.New(strings.Replace(err.Error(), "tls_ca", "ca_cert", 1))
	case !on && config != nil:
		return nil, errors.New("tls: it is off, so certificates and tls_server_name would not be used: send tls=true, or clear them")
	case !on:
		return nil, nil
	case config == nil:
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	config.InsecureSkipVerify = c.Redis.Insecure
	return config, nil
}

// splitRedisURL returns a URL without its account, and the account as it is written there. The error does not contain the URL.
func splitRedisURL(text string) (u *url.URL, account string, err error) {
	scheme, rest, _ := strings.Cut(text, "://")
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		account, rest = rest[:at], rest[at+1:]
	}
	u, err = url.Parse(scheme + "://" + rest)
	if err != nil || !slices.Contains([]string{"redis", "rediss", "valkey", "valkeys"}, scheme) || u.Host == "" {
		return nil, "", errors.New("is not of the form redis://{{username}}:{{password}}@host:6379, or rediss:// for TLS")
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return nil, "", errors.New("has options, which are not read: use the fields of the connection")
	}
	return u, account, nil
}

// checkRedis returns an error for settings of a connection to Redis that cannot work.
func (c *connection) checkRedis() error {
	s := &c.Redis
	config, err := c.redisConfig()
	switch {
	case err != nil:
		return err
	case c.Username == "":
		return errors.New("username cannot be empty")
	case c.Password == "":
		return errors.New("password cannot be empty")
	case len(c.Replicas) > 0:
		return errors.New("replicas: Redis needs its users on every node: list all of them in nodes")
	case !slices.Contains([]string{"", "none", string(redis.ACLFile), string(redis.Rewrite)}, s.Persistence):
		return fmt.Errorf("persistence: %.40q is not known: send none, aclfile or rewrite", s.Persistence)
	case (config.Topology == redis.Sentinel) != (s.PrimaryName != ""):
		return errors.New("sentinels and sentinel_master_name belong together: send both or neither")
	case config.Topology != redis.Listed && len(config.Networks) == 0 && !config.ProvesNodes():
		return errors.New("allowed_networks: the password would be sent to any address that a server announces: " +
			"name the networks of the nodes, or use tls with ca_cert")
	}
	for name, text := range map[string]string{
		"sentinel_master_name": s.PrimaryName, "sentinel_username": s.SentinelUsername, "sentinel_password": s.SentinelPassword,
	} {
		if err := checkText(name, text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// keepsNodes reports whether a connection to Redis still leads to the nodes to which it led before, so that its leases can be
// ended: a list may grow and lose nodes that are gone, and the servers that announce nodes may be replaced one by one.
func (c *connection) keepsNodes(before *connection) bool {
	if dialects[c.Plugin] != redisKind || dialects[before.Plugin] != redisKind {
		return false
	}
	was, errWas := before.redisConfig()
	now, err := c.redisConfig()
	if errWas != nil || err != nil || was.Topology != now.Topology || was.PrimaryName != now.PrimaryName {
		return false
	}
	stays := func(addr string) bool { return slices.Contains(now.Addrs, addr) }
	dropped := func(addr string) bool { return !stays(addr) && !slices.Contains(now.Gone, addr) }
	return slices.ContainsFunc(was.Addrs, stays) && (now.Topology != redis.Listed || !slices.ContainsFunc(was.Addrs, dropped))
}
