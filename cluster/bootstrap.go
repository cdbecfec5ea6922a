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

// bootstrap creates a new cluster. If the configuration names its servers, or expects a single node, that happens at the start
// (atStart). Otherwise the nodes find each other by gossip, and each of them tries until the cluster exists (try).
//
// Two clusters can never be merged. So a node that relies on gossip creates one only if no node that it sees has state, it sees exactly the
// expected number of founders, all of them expect that number, and each confirms on its peer port that it sees the same founders (serve).
type bootstrap struct {
	*peers
	fresh     bool             // this node had no raft state when it was opened
	named     []members.Member // the servers according to the configuration; if there are none, gossip must find them
	expect    int              // the number of servers of the new cluster; 0: this node only joins, unless named is set
	dir       string           // the data directory
	stores    *disk.Stores
	admission *admission
	gossip    func() *gossip.Discovery // returns nil if this node does not gossip
	log       *slog.Logger
	waitsFor  string // the last logged reason for waiting; used by one goroutine
}

// hasState reports whether this node already belongs to a cluster.
func (b *bootstrap) hasState() bool { return !b.fresh || b.raft.LastIndex() > 0 }

// atStart creates a new cluster at once if the configuration names its servers, or expects a single node.
func (b *bootstrap) atStart() error {
	switch {
	case !b.fresh:
		return b.checkNotAlone()
	case len(b.named) > 0:
		return b.create(b.named)
	case b.expect == 1:
		return b.create([]members.Member{{ID: b.self, Address: b.peerAddr, Voter: true}})
	}
	return nil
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

	// A cluster that has shrunk to one member is no mistake.
	unchanged, err := b.neverChanged()
	if err != nil {
		return err
	}
	if !unchanged || b.wasRecovered() {
		return nil
	}

	return fmt.Errorf("bootstrap_expect is %d, but the data in %s belongs to a cluster that this node formed alone: "+
		"use an empty directory for a new cluster, or bootstrap_expect = 1 to keep this one and let others join it", b.expect, b.dir)
}

// neverChanged reports whether the membership is still the first one, which has the index 1. A recovery with peers.json gives its
// membership that index too, and so looks the same.
func (b *bootstrap) neverChanged() (bool, error) {
	const firstMembershipIndex = 1

	snapshots, err := b.stores.Snapshots.List()
	if err != nil {
		return false, fmt.Errorf("list snapshots: %w", err)
	}

	// The newest snapshot speaks for all entries that it contains.
	first := uint64(firstMembershipIndex + 1)
	if len(snapshots) > 0 {
		newest := snapshots[0]
		if newest.ConfigurationIndex != firstMembershipIndex {
			return false, nil
		}
		first = max(first, newest.Index+1)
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

// wasRecovered reports whether this node's data has gone through a recovery from a lost majority.
func (b *bootstrap) wasRecovered() bool {
	if b.admission.now().Recovery != "" {
		return true
	}

	// A recovery by an earlier release has left only the renamed peers.json behind.
	done, _ := filepath.Glob(filepath.Join(b.dir, peersFile+".*.done"))
	return len(done) > 0
}

// create founds a cluster in which all the given servers are voters.
func (b *bootstrap) create(servers []members.Member) error {
	var configuration raft.Configuration
	for _, s := range servers {
		configuration.Servers = append(configuration.Servers, raft.Server{
			ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address), Suffrage: raft.Voter,
		})
	}
	b.log.Info("founding a cluster", "servers", servers)

	// A node with an empty disk may not vote, unless it is a founder: then it cannot have forgotten anything.
	if err := b.admission.become(disk.StatusBootstrap, 0); err != nil {
		return err
	}

	// A single founder chooses the cluster's ID now. No other node has to agree, and nodes that join must know the ID at once.
	if len(servers) == 1 {
		if err := b.admission.setOrigin(disk.Origin{Cluster: uuid.NewString()}); err != nil {
			return err
		}
	}

	// Raft refuses if it has state by now, which means that another founder was faster and has already reached this node.
	err := b.raft.BootstrapCluster(configuration).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("found a cluster: %w", err)
	}
	return nil
}

// usesGossip reports whether this node is to find the other servers of a new cluster by gossip.
func (b *bootstrap) usesGossip() bool { return b.gossip() != nil && b.expect >= 1 }

// waiting returns why the servers that gossip has found cannot create a cluster yet. It returns "" if they can, if this node has a cluster,
// or if it does not bootstrap one by gossip.
func (b *bootstrap) waiting() string {
	if b.hasState() || !b.usesGossip() {
		return ""
	}

	_, _, why := bootstrapServers(b.gossip().Nodes(), b.expect)
	return why
}

// try creates a cluster if all bootstrap servers agree. The servers are sorted by ID, so that all of them propose the same list.
func (b *bootstrap) try(ctx context.Context) error {
	if !b.usesGossip() {
		return nil
	}

	servers, ok, why := bootstrapServers(b.gossip().Nodes(), b.expect)
	if !ok {
		if obstacle := b.gossip().Obstacle(); obstacle != "" {
			why += ": " + obstacle
		}

		// try is called again and again, so log a reason only when it is new.
		if why != b.waitsFor {
			b.waitsFor = why
			b.log.Info("no cluster formed yet", "reason", why)
		}
		return nil
	}

	// Gossip is only a hint. Each of the other servers must confirm the list on its peer port.
	ctx, cancel := context.WithTimeout(ctx, peer.DialLimit)
	defer cancel()
	for _, s := range servers {
		if s.ID == b.self {
			continue
		}
		to := peer.Addr{ID: s.ID, Addr: s.Address}
		if _, err := b.calls.Call(ctx, to, peer.VerbBootstrap, []byte(formatServers(servers))); err != nil {
			return fmt.Errorf("ask node %s to form a cluster: %w", s.ID, err)
		}
	}

	return b.create(servers)
}

// serve responds to VerbBootstrap: it returns nil if this node sees the same servers, or has just created the same cluster.
func (b *bootstrap) serve(ctx context.Context, body []byte) ([]byte, error) {
	proposed := string(body)

	// A node may only propose a cluster that it is a part of.
	if caller, known := peer.Caller(ctx); known && !listsServer(proposed, caller) {
		return nil, lease.Errorf(lease.Invalid, "node %s is not one of the bootstrap servers that it names", caller)
	}

	// All founders try at the same time, so this node may have created the very cluster that the caller proposes.
	if b.hasState() {
		var own []members.Member
		for _, s := range b.servers() {
			own = append(own, members.Member{ID: string(s.ID), Address: string(s.Address)})
		}
		if formatServers(own) == proposed {
			return nil, nil
		}
		return nil, lease.Errorf(lease.Conflict, "node %s belongs to a cluster", b.self)
	}

	// Otherwise this node must have come to the same list by its own gossip.
	if b.gossip() == nil {
		return nil, lease.Errorf(lease.Conflict, "node %s does not gossip", b.self)
	}
	servers, ok, why := bootstrapServers(b.gossip().Nodes(), b.expect)
	if !ok {
		return nil, lease.Errorf(lease.Conflict, "not yet: %s", why)
	}
	if formatServers(servers) != proposed {
		return nil, lease.Errorf(lease.Conflict, "node %s sees other bootstrap servers", b.self)
	}

	// The calling node may create the cluster at once, and needs this node's vote.
	return nil, b.admission.become(disk.StatusBootstrap, 0)
}

// bootstrapServers selects the servers of a new cluster from those found by gossip. ok is false, and why has the reason, if their number is
// not the expected one, if one of them expects another number, or if a cluster exists already, which this node should join instead.
func bootstrapServers(seen []gossip.Node, expect int) (servers []members.Member, ok bool, why string) {
	for _, m := range seen {
		switch {
		case m.HasState:
			return nil, false, fmt.Sprintf("node %s belongs to a cluster", m.ID)
		case m.Expect == 0:
			// That node is no founder: it joins when the cluster exists.
			continue
		case m.Expect != expect:
			return nil, false, fmt.Sprintf("node %s expects %d nodes, this one %d", m.ID, m.Expect, expect)
		}
		servers = append(servers, members.Member{ID: m.ID, Address: m.PeerAddr, Voter: true})
	}

	// Too many are refused too: different subsets of them could form different clusters.
	if len(servers) != expect {
		return nil, false, fmt.Sprintf("%d of %d nodes were found", len(servers), expect)
	}
	return servers, true, ""
}

// formatServers returns the body of VerbBootstrap, which nodes compare as text: a line with the ID and the address of each server.
func formatServers(servers []members.Member) string {
	var b strings.Builder
	for _, s := range servers {
		fmt.Fprintf(&b, "%q %q\n", s.ID, s.Address)
	}
	return b.String()
}

// listsServer reports whether a result of formatServers has a line for the given ID.
func listsServer(list, id string) bool {
	return strings.Contains("\n"+list, fmt.Sprintf("\n%q ", id))
}
