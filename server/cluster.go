package server

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/server/config"
)

// clusterConfig translates the settings for the cluster, and reads the gossip keys.
func clusterConfig(c config.Config) (cluster.Config, error) {
	conf := cluster.Config{
		NodeID:      c.NodeID,
		ClusterName: c.ClusterName,
		DataDir:     c.DataDir(),

		APIAddr:         c.APIAddr,
		PeerBind:        c.Listener.ClusterAddress,
		PeerAdvertise:   c.ClusterAddr,
		GossipBind:      c.Gossip.Address,
		GossipAdvertise: c.Gossip.AdvertiseAddr,

		RetryJoin:        c.Gossip.RetryJoin,
		BootstrapExpect:  c.BootstrapExpect,
		RequireJoinToken: c.JoinTokenRequired(),
		JoinToken:        joinToken(c),
		FeatureLevel:     feature.Current,
		HoldFeatureLevel: c.HoldFeatureLevel,

		HeartbeatTimeout:   c.Storage.HeartbeatTimeout,
		ElectionTimeout:    c.Storage.ElectionTimeout,
		LeaderLeaseTimeout: c.Storage.LeaderLeaseTimeout,
		CommitTimeout:      c.Storage.CommitTimeout,
		MaxClockSkew:       c.MaxClockSkew,

		SnapshotInterval:  c.Storage.SnapshotInterval,
		SnapshotThreshold: uint64(c.Storage.SnapshotThreshold),
		TrailingLogs:      uint64(c.Storage.TrailingLogs),
	}

	if c.Gossip.KeyFile == "" {
		return conf, nil
	}

	gossipKeys, err := LoadGossipKeys(c.Gossip.KeyFile)
	if err != nil {
		return conf, err
	}
	conf.GossipKeys = gossipKeys
	conf.SaveGossipKeys = func(keys [][]byte) error { return saveGossipKeys(c.Gossip.KeyFile, keys) }
	return conf, nil
}

// connectCluster gives the cluster what it needs from the process and from the node's other components. The cluster may call these
// functions as soon as it runs, which is before Open has created the remaining components.
func (n *Node) connectCluster(conf *cluster.Config, keys seal.StaticKeys) {
	conf.State = n.state
	conf.Log = n.log
	conf.Metrics = n.metrics
	conf.TargetCalls = n.calls

	// These come from the process.
	conf.Version = n.machine.Version
	conf.Fatal = n.machine.Fail
	conf.Now = time.Now
	conf.Wall = n.machine.Wall
	conf.Dialer = n.machine.Dialer
	conf.Memory = n.machine.Memory

	// These decide which nodes belong to the cluster. Credentials is an interface, in which a nil store would not count as nil.
	if n.certs.peers != nil {
		conf.Credentials = n.certs.peers
	}
	conf.PeerKeys = n.peerKeys(keys)
	conf.HashJoinToken = n.hashJoinToken

	// These serve the requests of other members.
	conf.ServeSealKeys = n.keys.Serve
	conf.ServeInspection = n.serveInspection
	conf.ProbeAudit = n.probeAudit

	// These tell the cluster about the condition of this node.
	conf.SealKeys = n.sealKeyIDs
	conf.Sealed = n.Sealed
	conf.Audit = nodeAudit{n}
	conf.Setup = n.setup
	conf.Problems = &n.problems
	conf.MinFreeSpace = n.config.MinFreeSpace()
	conf.CertificateEnds = n.certs.firstEnd
	conf.LastBackup = n.lastBackup

	if n.machine.AdjustCluster != nil {
		n.machine.AdjustCluster(conf)
	}
}

// explainOpenError adds the setting at fault, or advice, to the errors of cluster.Open that it recognizes.
func explainOpenError(c config.Config, err error) error {
	if errors.Is(err, disk.ErrInUse) {
		return fmt.Errorf("storage.path: another process uses %s: each node needs a directory of its own", c.Storage.Path)
	}
	if _, isFileError := errors.AsType[*fs.PathError](err); isFileError {
		return fmt.Errorf("storage.path: %w", err)
	}
	return explainAddressInUse(err)
}

// explainAddressInUse adds advice to an "address already in use" error, and returns other errors unchanged.
func explainAddressInUse(err error) error {
	// The message is compared too, because the gossip library does not wrap the original error.
	if errors.Is(err, syscall.EADDRINUSE) || strings.Contains(err.Error(), syscall.EADDRINUSE.Error()) {
		return fmt.Errorf("%w: another process is listening there; stop it, or choose another address", err)
	}
	return err
}
