// Package config has the settings of a node: their table, their sources (a file, the environment and flags) and their checks. It
// opens no file but the configuration itself.
package config

import (
	"os"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/httpapi/clusterapi"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor"
)

// Config has every setting of the server. The table Settings gives their names and meanings. That table lacks the fields for -dev, and
// SnapshotBudget, which Load derives.
type Config struct {
	NodeID      string
	ClusterName string
	APIAddr     string // the URL that is advertised to clients
	ClusterAddr string // the host:port that is advertised to other nodes

	BootstrapExpect        int
	BootstrapRootToken     string
	BootstrapRootTokenFile string
	JoinToken              string
	JoinTokenFile          string
	RequireJoinToken       string // "true", "false", or "" for the default; see JoinTokenRequired

	MaxClockSkew     time.Duration
	DrainTime        time.Duration
	ForwardHold      time.Duration
	IntentDeadline   time.Duration
	MemoryLimit      string // a size such as "2GiB"; "" for the limit of the cgroup or the machine
	HoldFeatureLevel bool

	LogLevel         string
	LogFormat        string
	UI               bool
	EnablePprof      bool
	VaultStatusCodes bool

	Listener struct {
		Address, ClusterAddress                  string
		TLSCertFile, TLSKeyFile, TLSClientCAFile string
		TLSMinVersion                            string

		ClientCertHeader, ClientCertDecoders string
		ForwardedClientAddr                  bool     // X-Forwarded-For is believed if a trusted proxy sends it
		AuthorizedAddrs                      []string // the addresses and networks of the trusted proxies
		Telemetry                            struct{ UnauthenticatedMetricsAccess bool }
	}

	ClusterTLS struct{ CAFile, CertFile, KeyFile string }

	Storage struct {
		Path         string
		MinFreeSpace string // a size such as "5GiB"; "" if it depends on the size of the disk

		HeartbeatTimeout, ElectionTimeout time.Duration
		LeaderLeaseTimeout, CommitTimeout time.Duration

		// These are for Raft's own snapshots, which compact the log.
		SnapshotInterval                time.Duration
		SnapshotThreshold, TrailingLogs int

		SnapshotMaxSize int // the largest snapshot that may be restored, in MiB

		// These are for the scheduled snapshots, which are backups.
		SnapshotDir    string
		SnapshotEvery  time.Duration
		SnapshotKeep   int
		SnapshotBudget int64 // the room for all of them, in bytes; 0, which is no limit, if an operator has set SnapshotKeep
		Upload         bucket.Config
	}

	Gossip struct {
		Address, AdvertiseAddr, KeyFile string
		RetryJoin                       []string
	}

	Seal struct {
		KeyFile string
		keysource.Config
	}

	IssuerProxy struct {
		URL   string
		Hosts []string
	}

	Telemetry struct{ MetricsPrefix, OTLPEndpoint string }

	Dev            bool   // the server runs with -dev: as one node, and in memory
	DevRootTokenID string // the root token of such a server, if one was given
}

// Default returns the settings before a file, a variable or a flag has changed any.
func Default() Config {
	var c Config

	// Without a host name the ID stays empty, which Validate reports.
	c.NodeID, _ = os.Hostname()

	c.ClusterName = "leasehold"
	c.LogLevel, c.LogFormat, c.UI = "info", "text", true
	c.MaxClockSkew, c.ForwardHold = 2*time.Second, 1500*time.Millisecond
	c.DrainTime = 5 * time.Second
	c.IntentDeadline = lessor.DefaultIntentDeadline

	c.Listener.Address, c.Listener.ClusterAddress = "127.0.0.1:8200", "127.0.0.1:8201"
	c.Listener.TLSMinVersion = "tls13"

	c.Storage.Path = "/var/lib/leasehold"
	c.Storage.HeartbeatTimeout, c.Storage.ElectionTimeout = 500*time.Millisecond, 500*time.Millisecond
	c.Storage.LeaderLeaseTimeout, c.Storage.CommitTimeout = 500*time.Millisecond, 20*time.Millisecond
	c.Storage.SnapshotInterval = 90 * time.Second
	c.Storage.SnapshotThreshold, c.Storage.TrailingLogs = 32768, 20480

	// The snapshots cover five days, so that a mistake before a long weekend can still be undone. They have a budget because the log may be
	// on the same disk.
	c.Storage.SnapshotEvery, c.Storage.SnapshotKeep = time.Hour, 120
	c.Storage.SnapshotBudget = 1 << 30
	c.Storage.SnapshotMaxSize = clusterapi.DefaultMaxSnapshot >> 20

	c.Telemetry.MetricsPrefix = telemetry.DefaultPrefix
	return c
}

// JoinTokenRequired reports whether an unknown node needs a join token. Unless require_join_token says otherwise, none is needed if the
// port for other nodes is on loopback, because only processes on this machine can reach it then.
func (c Config) JoinTokenRequired() bool {
	host, _ := SplitAddr(c.Listener.ClusterAddress)
	return c.RequireJoinToken == "true" || (c.RequireJoinToken == "" && !loopback(host))
}

// DataDir returns the directory of the node's data; "" if no data outlives the process.
func (c Config) DataDir() string {
	if c.Dev || c.Storage.Path == "" {
		return ""
	}
	return filepath.Clean(c.Storage.Path)
}

// PackageSnapshotDir is the directory that the Debian package and the image provide for scheduled snapshots.
const PackageSnapshotDir = "/var/backups/leasehold"
