package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/internal/lease"
)

// Bootstrapping a cluster. Two clusters can never be merged. So a node creates one only if it sees exactly the expected nodes,
// all of them expect the same number and have no state, and each of them confirms on its peer port that it sees the same nodes.

// bootstrap creates a new cluster.
type bootstrap struct {
	*peers
	fresh     bool             // this node had no raft state when it was opened
	named     []members.Member // set in the configuration; none: expect nodes, found by gossip
	expect    int
	dir       string // the data directory
	stores    *disk.Stores
	admission *admission
	gossip    func() *gossip.Discovery // nil: this node does not gossip
	log       *slog.Logger
	waitsFor  string // the last logged reason for waiting; used by one goroutine
}

// hasState reports whether this node already belongs to a cluster.
func (b *bootstrap) hasState() bool { return !b.fresh || b.raft.LastIndex() > 0 }

// atStart creates a new cluster at once if the configuration names its servers, or expects a single node.
func (b *bootstrap) atStart() error {
	if !b.fresh {
		return b.checkNotAlone()
	}
	servers := b.named
	if len(servers) == 0 && b.expect == 1 {
		servers = []members.Member{{ID: b.self, Address: b.peerAddr, Voter: true}}
	}
	if len(servers) == 0 {
		return nil
	}
	return b.create(servers)
}

// checkNotAlone returns an error if a node that should create a cluster with others already has data of a cluster that it created
// alone and that never had another member. Otherwise three nodes with this mistake would become three clusters.
func (b *bootstrap) checkNotAlone() error {
	if b.expect < 2 {
		return nil
	}
	future := b.raft.GetConfiguration()
	if err := future.Error(); err != nil {
		return fmt.Errorf("read the membership: %w", err)
	}
	if len(future.Configuration().Servers) != 1 {
		return nil
	}
	if same, err := b.neverChanged(); err != nil || !same {
		return err
	}
	if b.admission.now().Recovery != "" {
		return nil
	}
	if done, _ := filepath.Glob(filepath.Join(b.dir, peersFile+".*.done")); len(done) > 0 { // by an earlier release
		return nil
	}
	return fmt.Errorf("bootstrap_expect is %d, but the data in %s belongs to a cluster that this node formed alone: "+
		"use an empty directory for a new cluster, or bootstrap_expect = 1 to keep this one and let others join it", b.expect, b.dir)
}

// neverChanged reports whether the membership has never changed. Then it has the index 1, which is also its index after a
// recovery with peers.json.
func (b *bootstrap) neverChanged() (bool, error) {
	list, err := b.stores.Snapshots.List()
	if err != nil {
		return false, fmt.Errorf("list snapshots: %w", err)
	}
	first := uint64(2)
	if len(list) > 0 {
		if list[0].ConfigurationIndex != 1 {
			return false, nil
		}
		first = max(first, list[0].Index+1)
	}
	last, err := b.stores.Log.LastIndex()
	if err != nil {
		return false, fmt.Errorf("read last index of the log: %w", err)
	}
	for i := first; i <= last; i++ {
		var entry raft.Log
		if err := b.stores.Log.GetLog(i, &entry); err != nil {
			return false, fmt.Errorf("read entry %d of the log: %w", i, err)
		}
		if entry.Type == raft.LogConfiguration {
			return false, nil
		}
	}
	return true, nil
}

func (b *bootstrap) create(servers []members.Member) error {
	var configuration raft.Configuration
	for _, s := range servers {
		configuration.Servers = append(configuration.Servers, raft.Server{
			ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address), Suffrage: raft.Voter,
		})
	}
	b.log.Info("founding a cluster", "servers", servers)
	if err := b.admission.become(disk.StatusBootstrap, 0); err != nil {
		return err
	}
	if len(servers) == 1 { // no other node has to agree, and other nodes must know the cluster's ID at once
		if err := b.admission.setOrigin(disk.Origin{Cluster: uuid.NewString()}); err != nil {
			return err
		}
	}
	err := b.raft.BootstrapCluster(configuration).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("found a cluster: %w", err)
	}
	return nil
}

// waiting returns why this node has no cluster yet, with the number of bootstrap servers that were found. It returns "" if the
// node has a cluster, or does not bootstrap one.
func (b *bootstrap) waiting() string {
	if b.hasState() || b.gossip() == nil || b.expect < 1 {
		return ""
	}
	_, _, why := bootstrapServers(b.gossip().Nodes(), b.expect)
	return why
}

// try creates a cluster if all bootstrap servers agree. The servers are sorted by ID, so that all of them propose the same list.
func (b *bootstrap) try(ctx context.Context) error {
	if b.gossip() == nil || b.expect < 1 {
		return nil
	}
	servers, ok, why := bootstrapServers(b.gossip().Nodes(), b.expect)
	if !ok {
		if why != b.waitsFor { // log each reason once
			b.waitsFor = why
			b.log.Info("no cluster formed yet", "reason", why)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peer.DialLimit)
	defer cancel()
	for _, s := range servers {
		if s.ID == b.self {
			continue
		}
		if _, err := b.calls.Call(ctx, peer.Addr{ID: s.ID, Addr: s.Address}, peer.VerbBootstrap, []byte(listOf(servers))); err != nil {
			return fmt.Errorf("ask node %s to form a cluster: %w", s.ID, err)
		}
	}
	return b.create(servers)
}

// serve answers VerbBootstrap: it returns nil if this node sees the same servers, or has just created the same cluster.
func (b *bootstrap) serve(ctx context.Context, body []byte) ([]byte, error) {
	if caller, known := peer.Caller(ctx); known && !strings.Contains("\n"+string(body), fmt.Sprintf("\n%q ", caller)) {
		return nil, lease.Errorf(lease.Invalid, "node %s is not one of the bootstrap servers that it names", caller)
	}
	if b.hasState() {
		var own []members.Member
		for _, s := range b.servers() {
			own = append(own, members.Member{ID: string(s.ID), Address: string(s.Address)})
		}
		if listOf(own) == string(body) {
			return nil, nil
		}
		return nil, lease.Errorf(lease.Conflict, "node %s belongs to a cluster", b.self)
	}
	if b.gossip() == nil {
		return nil, lease.Errorf(lease.Conflict, "node %s does not gossip", b.self)
	}
	servers, ok, why := bootstrapServers(b.gossip().Nodes(), b.expect)
	if !ok {
		return nil, lease.Errorf(lease.Conflict, "not yet: %s", why)
	}
	if listOf(servers) != string(body) {
		return nil, lease.Errorf(lease.Conflict, "node %s sees other bootstrap servers", b.self)
	}
	// The calling node may create the cluster at once, and needs this node's vote.
	return nil, b.admission.become(disk.StatusBootstrap, 0)
}

// bootstrapServers selects the servers of a new cluster from those found by gossip. ok is false while some are missing, or if a
// cluster exists already, which this node should join instead.
func bootstrapServers(seen []gossip.Node, expect int) (servers []members.Member, ok bool, why string) {
	for _, m := range seen {
		switch {
		case m.HasState:
			return nil, false, fmt.Sprintf("node %s belongs to a cluster", m.ID)
		case m.Expect == 0:
			continue // this node only joins
		case m.Expect != expect:
			return nil, false, fmt.Sprintf("node %s expects %d nodes, this one %d", m.ID, m.Expect, expect)
		}
		servers = append(servers, members.Member{ID: m.ID, Address: m.PeerAddr, Voter: true})
	}
	if len(servers) != expect {
		return nil, false, fmt.Sprintf("%d of %d nodes were found", len(servers), expect)
	}
	return servers, true, ""
}

// listOf formats a list of servers, so that nodes can compare it.
func listOf(servers []members.Member) string {
	var b strings.Builder
	for _, s := range servers {
		fmt.Fprintf(&b, "%q %q\n", s.ID, s.Address)
	}
	return b.String()
}
