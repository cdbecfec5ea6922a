package cluster

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/cluster/peer"
)

// peers knows who belongs to the cluster, according to raft, and their addresses.
type peers struct {
	self     string // this node's ID
	peerAddr string // the address that others use for it
	raft     *raft.Raft
	stopped  chan struct{}              // closed when raft is shut down
	calls    *peer.Client               // makes calls to other nodes
	index    *membershipIndex           // the index of the latest membership that was applied
	yielded  atomic.Pointer[succession] // set while this node stands aside because its disk hangs (diskyield.go)

	leaderChanges broadcast // announces changes of who leads and of whether the leader is silent, and that this node has become ready
}

// succession names the node to which this one has handed its leadership of a term without raft's help.
type succession struct {
	term uint64
	to   peer.Addr
}

// successor returns the node that has taken over while raft believes that this one still leads, nil at all other times.
func (m *peers) successor() *peer.Addr {
	if s := m.yielded.Load(); s != nil && m.raft.State() == raft.Leader && m.raft.CurrentTerm() == s.term {
		return &s.to
	}
	return nil
}

// Members returns the latest membership that this node knows, with the index of the latest one that it has applied. While
// the two differ, changes that refer to the index are refused.
func (m *peers) Members() (members.List, error) {
	// The index is read first, because it must not be newer than the list.
	index := m.index.Load()
	future := m.raft.GetConfiguration()
	if err := future.Error(); err != nil {
		return members.List{}, proposalError(err)
	}

	leader := raft.ServerID(m.LeaderID())
	list := members.List{Index: index}
	for _, s := range future.Configuration().Servers {
		list.Servers = append(list.Servers, members.Member{
			ID: string(s.ID), Address: string(s.Address),
			Voter: s.Suffrage == raft.Voter, Leader: s.ID == leader,
		})
	}
	return list, nil
}

// servers returns the members of the latest configuration, none if it is not available. The slice is raft's own: do not change it.
func (m *peers) servers() []raft.Server {
	// A recovery dials the other members before raft starts.
	if m.raft == nil {
		return nil
	}
	future := m.raft.GetConfiguration()
	if future.Error() != nil {
		return nil
	}
	return future.Configuration().Servers
}

// addrs returns the addresses of the members of the latest configuration.
func (m *peers) addrs() []peer.Addr {
	var addrs []peer.Addr
	for _, s := range m.servers() {
		addrs = append(addrs, addrOf(s))
	}
	return addrs
}

// server returns one member of the latest configuration.
func (m *peers) server(id string) (raft.Server, bool) {
	for _, s := range m.servers() {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}

func (m *peers) isMember(id string) bool {
	_, ok := m.server(id)
	return ok
}

// isVoter reports whether this node is a voter in the latest configuration.
func (m *peers) isVoter() bool {
	self, ok := m.server(m.self)
	return ok && self.Suffrage == raft.Voter
}

// LeaderID returns the leader that this node knows, "" if there is none.
func (m *peers) LeaderID() string { return m.leaderAddr().ID }

// leaderAddr returns the leader that this node knows. Its address is "" if there is none.
func (m *peers) leaderAddr() peer.Addr {
	if to := m.successor(); to != nil {
		return *to
	}
	addr, id := m.raft.LeaderWithID()
	return peer.Addr{ID: string(id), Addr: string(addr)}
}

// addrOf returns a server's address in raft's configuration.
func addrOf(s raft.Server) peer.Addr { return peer.Addr{ID: string(s.ID), Addr: string(s.Address)} }

// IsLeader reports whether this node believes that it leads. It may have been replaced without knowing, and need not be Ready yet.
func (m *peers) IsLeader() bool { return m.successor() == nil && m.raft.State() == raft.Leader }

// otherVoters returns the voters without this node.
func (m *peers) otherVoters() (others []raft.Server) {
	for _, s := range m.servers() {
		if s.Suffrage == raft.Voter && string(s.ID) != m.self {
			others = append(others, s)
		}
	}
	return others
}

// lastContact returns how long ago this node last heard from the leader, and whether it ever did. On the leader it is zero. Raft also
// counts it as a contact when this node grants a vote or stops leading.
func (m *peers) lastContact(now time.Time) (time.Duration, bool) {
	if m.IsLeader() {
		return 0, true
	}
	last := m.raft.LastContact()
	if last.IsZero() {
		return 0, false
	}
	return max(now.Sub(last), 0), true
}
