package config

import (
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Fault is the error of one setting. Key names the setting. Text has the reason and the remedy, and is worded to follow that name.
type Fault struct{ Key, Text string }

// checker collects the faults of a Config. Most of its methods check the settings after which they are named.
type checker struct {
	*Config
	faults []Fault
}

// fault records a fault of the setting key.
func (c *checker) fault(key, format string, args ...any) {
	c.faults = append(c.faults, Fault{key, fmt.Sprintf(format, args...)})
}

// quotable returns an address as a fault may quote it. One with a user or a query may contain a password. It is hidden as a whole, because
// the parts of a faulty address cannot be told apart.
func quotable(address string) string {
	if strings.ContainsAny(address, "@?") {
		return redacted
	}
	return address
}

// Validate checks the values of all settings, and returns all faults at once.
func (c *Config) Validate() []Fault {
	check := &checker{Config: c}
	check.names()
	check.paths()
	check.bootstrap()
	check.binds()
	check.tls()
	check.tlsVersion()
	check.proxies()
	check.issuerProxy()
	check.advertised()
	check.gossip()
	check.storage()
	check.upload()
	check.sealKey()
	check.sources()
	check.times()
	check.memory()
	check.freeSpace()
	check.logs()
	check.telemetry()
	return check.faults
}

// complete derives the advertised addresses, if they are not set, from those on which the node listens.
func (c *Config) complete() {
	// With the port 0 the system chooses one, so the address is not known yet.
	if host, port, err := net.SplitHostPort(c.Listener.Address); err == nil && c.APIAddr == "" && port != "0" {
		if c.Dev && unspecified(host) {
			host = "127.0.0.1"
		}
		c.APIAddr = c.Scheme() + net.JoinHostPort(host, port)
	}

	if _, port, err := net.SplitHostPort(c.Listener.ClusterAddress); err == nil && c.ClusterAddr == "" && port != "0" {
		c.ClusterAddr = c.Listener.ClusterAddress
	}
}

// maxName is the longest name of a node or a cluster, in bytes.
const maxName = 128

func (c *checker) names() {
	if !IsName(c.NodeID) {
		c.fault("node_id", "%q is not a valid name: use 1 to %d letters, digits, dots, dashes and underscores", c.NodeID, maxName)
	}
	if !IsName(c.ClusterName) {
		c.fault("cluster_name", "%q is not a valid name: use 1 to %d letters, digits, dots, dashes and underscores", c.ClusterName, maxName)
	}
}

// IsName reports whether s is a valid name for a node or a cluster: 1 to 128 letters, digits, dots, dashes and underscores.
func IsName(s string) bool {
	for _, r := range s {
		if (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("._-", r) {
			return false
		}
	}
	return s != "" && len(s) <= maxName
}

// MaxVoters is the most voters with which a cluster can be bootstrapped.
const MaxVoters = 7

// bootstrap checks the settings with which the node forms a cluster or joins one.
func (c *checker) bootstrap() {
	switch n := c.BootstrapExpect; {
	case n < 0 || n > MaxVoters:
		c.fault("bootstrap_expect", "%d is out of range: a cluster has 1 to %d voters, preferably 3 or 5", n, MaxVoters)
	case n == 0 && len(c.Gossip.RetryJoin) == 0 && c.JoinToken == "" && c.JoinTokenFile == "":
		c.fault("bootstrap_expect", "is 0 and gossip.retry_join is empty, so this node would wait forever: "+
			"set bootstrap_expect = 1 for a cluster of one, or name other nodes in gossip.retry_join; "+
			"for \"operator raft join\", set join_token_file")
	case n > 1 && c.Gossip.Address == "":
		c.fault("gossip.address", "is empty, but %d nodes find each other by gossip: set an address, such as \"127.0.0.1:8301\"", n)
	}

	if c.JoinToken != "" && c.JoinTokenFile != "" {
		c.fault("join_token", "is set together with join_token_file: keep one of them")
	}
	if r := c.RequireJoinToken; r != "" && r != "true" && r != "false" {
		c.fault("require_join_token", "%q is neither true nor false", r)
	}

	if c.BootstrapRootToken != "" && c.BootstrapRootTokenFile != "" {
		c.fault("bootstrap_root_token", "is set together with bootstrap_root_token_file: keep one of them")
	}
}

// binds checks the addresses that this node listens on. One whose traffic is not encrypted must be on loopback.
func (c *checker) binds() {
	for _, b := range []struct {
		key, addr string
		safe      bool // the traffic is encrypted
		remedy    string
	}{
		{"listener.address", c.Listener.Address, c.Listener.TLSCertFile != "", "set listener.tls_cert_file and listener.tls_key_file"},
		{"listener.cluster_address", c.Listener.ClusterAddress, c.ClusterTLS.CertFile != "",
			"set cluster_tls.ca_file, cluster_tls.cert_file and cluster_tls.key_file"},
		{"gossip.address", c.Gossip.Address, c.Gossip.KeyFile != "", "set gossip.key_file"},
	} {
		// Gossip may have no address, which turns discovery off.
		if b.addr == "" && b.key == "gossip.address" {
			continue
		}

		host, ok := SplitAddr(b.addr)
		switch {
		case !ok:
			c.fault(b.key, "%q is not an address: write host:port, such as \"127.0.0.1:8200\"", b.addr)
		case !b.safe && !loopback(host):
			c.fault(b.key, "%q is not a loopback address, and what is sent there could be read on the network: %s, or use 127.0.0.1",
				b.addr, b.remedy)
		}
	}
}

// advertised checks the addresses that this node gives to others.
func (c *checker) advertised() {
	switch u, err := url.Parse(c.APIAddr); {
	case c.APIAddr == "":
		if host, ok := SplitAddr(c.Listener.Address); ok && unspecified(host) && !c.Dev {
			c.fault("api_addr", "is missing: nobody can reach %q, where the API listens; "+
				"give the URL of this node, such as \"http://10.0.0.1:8200\"", c.Listener.Address)
		}
	case err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https"):
		c.fault("api_addr", "%q is not a URL: expected something like \"http://10.0.0.1:8200\"", quotable(c.APIAddr))
	case c.Listener.TLSCertFile != "" && u.Scheme == "http":
		c.fault("api_addr", "%q is plain http, and the API speaks TLS: write https://", quotable(c.APIAddr))
	case unspecified(u.Hostname()):
		c.fault("api_addr", "%q cannot be reached by others: give this node's own address", quotable(c.APIAddr))
	}

	switch host, ok := SplitAddr(c.ClusterAddr); {
	case c.ClusterAddr == "":
		if host, ok := SplitAddr(c.Listener.ClusterAddress); ok && unspecified(host) && !c.Dev {
			c.fault("cluster_addr", "is missing: nobody can reach %q, where this node listens for others; "+
				"give its own address, such as \"10.0.0.1:8201\"", c.Listener.ClusterAddress)
		}
	case !ok:
		c.fault("cluster_addr", "%q is not an address: write host:port, such as \"10.0.0.1:8201\"", quotable(c.ClusterAddr))
	case unspecified(host):
		c.fault("cluster_addr", "%q cannot be reached by others: give this node's own address", c.ClusterAddr)
	}
}

func (c *checker) gossip() {
	if c.Gossip.AdvertiseAddr != "" {
		if host, ok := SplitAddr(c.Gossip.AdvertiseAddr); !ok || unspecified(host) {
			c.fault("gossip.advertise_addr", "%q cannot be reached by others: write host:port, such as \"10.0.0.1:8301\"",
				c.Gossip.AdvertiseAddr)
		}
	}

	// If more than one node is expected, bootstrap has reported the missing address already.
	if len(c.Gossip.RetryJoin) > 0 && c.Gossip.Address == "" && c.BootstrapExpect <= 1 {
		c.fault("gossip.retry_join", "needs gossip.address: set one, such as \"127.0.0.1:8301\"")
	}
	for _, addr := range c.Gossip.RetryJoin {
		if host, ok := SplitAddr(addr); !ok || unspecified(host) {
			c.fault("gossip.retry_join", "names %q, which is not an address: write host:port, such as \"10.0.0.2:8301\"", quotable(addr))
			return
		}
	}
}

func (c *checker) storage() {
	if c.Storage.Path == "" && !c.Dev {
		c.fault("storage.path", "is empty: name the directory that this node keeps its data in")
	}

	for _, n := range []struct {
		key   string
		value int
	}{
		{"storage.snapshot_threshold", c.Storage.SnapshotThreshold},
		{"storage.trailing_logs", c.Storage.TrailingLogs},
		{"storage.snapshot_max_size", c.Storage.SnapshotMaxSize},
		{"storage.snapshot_keep", c.Storage.SnapshotKeep},
	} {
		if n.value < 1 {
			c.fault(n.key, "%d is too small: use at least 1", n.value)
		}
	}

	if c.Storage.SnapshotDir != "" && c.Storage.Path != "" && Inside(c.Storage.Path, c.Storage.SnapshotDir) {
		c.fault("storage.snapshot_dir",
			"%q is inside storage.path, and would be lost together with it: name a directory elsewhere, preferably on another disk",
			c.Storage.SnapshotDir)
	}
}

// sealKey checks that the node can get its seal key without an operator, and that a key file is not among the data that it protects.
func (c *checker) sealKey() {
	switch {
	case c.Seal.KeyFile != "":
		if c.Storage.Path != "" && Inside(c.Storage.Path, c.Seal.KeyFile) {
			c.fault("seal.key_file", "%q is inside storage.path, so a copy of the data would include the key: keep it elsewhere",
				c.Seal.KeyFile)
		}
		if c.Storage.SnapshotDir != "" && Inside(c.Storage.SnapshotDir, c.Seal.KeyFile) {
			c.fault("seal.key_file",
				"%q is inside storage.snapshot_dir, so a copy of the snapshots would include the key: keep it elsewhere", c.Seal.KeyFile)
		}
	case len(c.Seal.Recipients) > 0 && !c.Seal.Unattended():
		c.fault("seal.key_file", "is missing, and a node cannot start with an offline key: name a key file, or add a source such as "+
			"seal \"awskms\"")
	case !c.Dev && !c.Seal.Unattended():
		c.fault("seal.key_file", "is missing: secrets at rest are sealed with a key of 32 bytes; "+
			"create one with 'leasehold operator seal-key generate seal.key', give every node the same key, "+
			"and keep it out of storage.path")
	}
}

// Inside reports whether path is dir or below it. It compares the absolute paths, and does not follow symbolic links.
func Inside(dir, path string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	if path, err = filepath.Abs(path); err != nil {
		return false
	}

	rel, err := filepath.Rel(dir, path)
	return err == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}

// times checks the durations, each by itself and then Raft's timeouts against each other.
func (c *checker) times() {
	const least, longestHold = 5 * time.Millisecond, 30 * time.Second
	const longestDrain = 10 * time.Minute
	const leastIntent, longestIntent = 5 * time.Second, 10 * time.Minute
	const leastEvery = time.Second

	s := c.Storage
	for _, d := range []struct {
		key   string
		value time.Duration
	}{
		{"storage.heartbeat_timeout", s.HeartbeatTimeout},
		{"storage.election_timeout", s.ElectionTimeout},
		{"storage.leader_lease_timeout", s.LeaderLeaseTimeout},
		{"storage.commit_timeout", s.CommitTimeout},
		{"storage.snapshot_interval", s.SnapshotInterval},
		{"max_clock_skew", c.MaxClockSkew},
		{"forward_hold", c.ForwardHold},
	} {
		if d.value < least {
			c.fault(d.key, "%s is too short: at least %s", d.value, least)
		}
	}

	if s.SnapshotEvery < leastEvery {
		c.fault("storage.snapshot_every", "%s is too short: at least %s", s.SnapshotEvery, leastEvery)
	}
	if c.DrainTime < 0 || c.DrainTime > longestDrain {
		c.fault("drain_time", "%s is not between 0s and %s", c.DrainTime, longestDrain)
	}
	if c.ForwardHold > longestHold {
		c.fault("forward_hold", "%s is too long, callers would assume that the node is down: at most %s", c.ForwardHold, longestHold)
	}
	if c.IntentDeadline < leastIntent || c.IntentDeadline > longestIntent {
		c.fault("intent_deadline", "%s is out of range: a target gets up to half of it, at most 30s, to create a credential; use %s to %s",
			c.IntentDeadline, leastIntent, longestIntent)
	}

	// If the heartbeat timeout is too short itself, comparing others with it would only report consequences of that fault.
	if s.HeartbeatTimeout < least {
		return
	}
	if s.LeaderLeaseTimeout > s.HeartbeatTimeout {
		c.fault("storage.leader_lease_timeout", "%s is longer than storage.heartbeat_timeout, which is %s: "+
			"two nodes could lead at once; make it at most as long", s.LeaderLeaseTimeout, s.HeartbeatTimeout)
	}
	if s.ElectionTimeout < s.HeartbeatTimeout {
		c.fault("storage.election_timeout", "%s is shorter than storage.heartbeat_timeout, which is %s: make it at least as long",
			s.ElectionTimeout, s.HeartbeatTimeout)
	}
}

func (c *checker) logs() {
	switch c.LogLevel {
	case "debug", "info", "warn", "error":
	default:
		c.fault("log_level", "%q is unknown: use debug, info, warn or error", c.LogLevel)
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		c.fault("log_format", "%q is unknown: use text or json", c.LogFormat)
	}
}

// SplitAddr returns the host of host:port, and whether addr has that form.
func SplitAddr(addr string) (host string, ok bool) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return host, err == nil
}

// unspecified reports whether host stands for all interfaces, as "" and 0.0.0.0 do.
func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || (ip != nil && ip.IsUnspecified())
}

// loopback reports whether host is localhost or a loopback address. It resolves no name.
func loopback(host string) bool {
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
