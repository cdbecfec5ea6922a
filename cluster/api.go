package cluster

import (
	"context"
	"net"
	"time"

	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
)

// ClusterID returns the ID of the cluster to which this node's data belongs, "" while that is not known.
func (n *Node) ClusterID() string { return n.admission.now().Cluster }

// LeaderAPIAddr returns the address of the leader's API, "" if it is not known. Like all API addresses it comes from the
// replicated state, never from gossip, because bearer tokens are sent there.
func (n *Node) LeaderAPIAddr() string { return n.APIAddr(n.LeaderID()) }

// LeaderChanged returns a channel that is closed when LeaderID or IsSilent may have a new result, or this node becomes Ready.
func (n *Node) LeaderChanged() <-chan struct{} { return n.leaderChanges.next() }

// IsSilent reports whether this node suspects the given leader of having stopped answering. That stays true after the leader was replaced,
// until it leads again or another one is suspected.
func (n *Node) IsSilent(id string) bool { return n.silence.isSilent(id) }

// CouldElect reports whether an election could succeed now: a majority of the voters responds, may vote, and has no leader. This node
// counts towards it if it is a voter.
func (n *Node) CouldElect(ctx context.Context) bool { return n.elections.couldElect(ctx, n.status) }

// APIAddr returns the address of a member's API, "" if it is not known.
func (n *Node) APIAddr(id string) string {
	var node fsm.Node
	n.cfg.State.Read(func(v *fsm.View) { node, _ = v.Node(id) })
	return node.APIAddr
}

// LastContact returns how long ago this node last heard from the leader, and whether it ever did. On the leader it is zero. Raft also
// counts it as a contact when this node grants a vote or stops leading.
func (n *Node) LastContact() (time.Duration, bool) {
	return n.lastContact(n.cfg.Now())
}

// StateAge returns the time since the leader had a commit index that this node has now applied, UnknownAge if there was none since the
// start. It is up to about a second on a node that keeps up. It does not wait for other nodes.
func (n *Node) StateAge() time.Duration { return n.age.age() }

// Awake returns the clock that stands still while the process is paused. The contexts of duties carry it.
func (n *Node) Awake() *awake.Clock { return n.awake }

// CommitIndex returns the last raft index that this node knows to be committed.
func (n *Node) CommitIndex() uint64 { return n.raft.CommitIndex() }

// AppliedIndex returns the last raft index whose effects this node's state shows.
func (n *Node) AppliedIndex() uint64 { return n.cfg.State.Applied() }

// Term returns this node's raft term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// StandsAside reports whether this node has made another one lead because its disk hangs. Its term and its log stand still meanwhile.
func (n *Node) StandsAside() bool { return n.successor() != nil }

// CanStepDown reports whether this node leads, and there is another voter.
func (n *Node) CanStepDown() bool { return n.IsLeader() && n.transfer.possible() }

// DeclineLeadership is for a node that is about to stop. From now on autopilot does not count on it, and a transfer of leadership chooses
// it only if no healthy voter responds.
func (n *Node) DeclineLeadership() { n.status.stopping.Store(true) }

// StepDown transfers leadership to another voter.
func (n *Node) StepDown(ctx context.Context) error {
	if !n.IsLeader() {
		return errNotLeader
	}
	if !n.transfer.possible() {
		return lease.Errorf(lease.Unavailable, "there is no other voter that could take over").WithCode(lease.CodeNoOtherVoter)
	}
	if err := n.transfer.run(ctx); err != nil {
		return &lease.Error{Code: lease.Unavailable, Message: "no other node could take over", Err: err}
	}
	return nil
}

// DialPeer connects to a member's PeerListener.
func (n *Node) DialPeer(ctx context.Context, id string) (net.Conn, error) {
	s, ok := n.server(id)
	if !ok {
		return nil, lease.Errorf(lease.NotFound, "there is no member %q", id).WithCode(lease.CodeMemberNotFound)
	}
	return n.port.Dial(ctx, addrOf(s), peer.ProtoHTTP)
}

// handlers returns the handlers for calls from other nodes.
func (n *Node) handlers() map[peer.Verb]peer.Handler {
	return map[peer.Verb]peer.Handler{
		peer.VerbTerm:       {Quick: true, Serve: n.reads.serveTerm},
		peer.VerbClock:      {Quick: true, Serve: n.clocks.serve},
		peer.VerbReadIndex:  {Serve: n.reads.serveReadIndex},
		peer.VerbStats:      {Serve: n.status.serveStats},
		peer.VerbJoin:       {Serve: n.membership.serve},
		peer.VerbBootstrap:  {Serve: n.bootstrap.serve},
		peer.VerbMember:     {Serve: n.status.serve},
		peer.VerbKeyring:    {Serve: n.keyrings.Serve},
		peer.VerbProbeAudit: {Serve: n.serveProbeAudit},
		peer.VerbProbeDisk:  {Serve: n.yield.serve},
		peer.VerbSealKeys:   {Serve: n.serveSealKeys},
		peer.VerbInspect:    {Serve: n.serveInspection},
		peer.VerbReach:      {Serve: n.membership.serveReach},
		peer.VerbSilence:    {Quick: true, Serve: n.silence.serve},
	}
}

// Leadership returns a context that ends with this node's present leadership; nil if it is not Ready.
func (n *Node) Leadership() context.Context {
	if l := n.term.Load(); l != nil {
		return l.ctx
	}
	return nil
}

// Register adds a duty. It starts at once if the node leads.
func (n *Node) Register(d Duty) { n.leading.duties.add(d) }

// HasState reports whether this node already belongs to a cluster.
func (n *Node) HasState() bool { return n.bootstrap.hasState() }

// SetAutopilot replaces autopilot's settings in the replicated state. It works on the leader only.
func (n *Node) SetAutopilot(ctx context.Context, a fsm.Autopilot) error {
	_, err := n.Propose(ctx, fsm.SetAutopilot(a))
	return err
}

// ReadIndex returns when this node's state contains every write that was acknowledged before the call by any node. It returns the
// leader's log time. Every error is lease.Unavailable. lease.ErrNotLeader means that no ready leader has confirmed the read: as with
// a write, the caller decides how long to wait for the next one.
func (n *Node) ReadIndex(ctx context.Context) (lease.Time, error) { return n.reads.ReadIndex(ctx) }

// Waiting returns why this node has not bootstrapped a cluster yet, such as how many of the expected servers gossip has found. It returns
// "" if the node has a cluster, does not bootstrap one by gossip, or has found all servers.
func (n *Node) Waiting() string { return n.bootstrap.waiting() }

// Obstacle returns a mistake in the set-up that keeps this node from finding others by gossip, "" if it has seen none.
func (n *Node) Obstacle() string { return n.gossip.Load().Obstacle() }

// Restore replaces the replicated state of the cluster by the state of a snapshot, which nobody else may use. It works on the
// leader only. The new state is held from then on (S23). Log time and sequence numbers never go back, and the members stay as
// they are. The error is a *lease.Error: with Uncertain the restore may have happened, with any other code it did not.
func (n *Node) Restore(ctx context.Context, state *fsm.State, plan snapshot.Restore) error {
	return n.restore.run(ctx, state, plan)
}

// AskMembers returns the status of all members. It works on the leader only.
func (n *Node) AskMembers(ctx context.Context) ([]Member, error) { return n.status.askAll(ctx) }

// AskMembersWithoutLeader returns the status of all members while this node knows of no leader, so none of them has the role of the leader.
// It returns lease.ErrNotLeader if the node knows one.
func (n *Node) AskMembersWithoutLeader(ctx context.Context) ([]Member, error) {
	if n.LeaderID() != "" {
		return nil, errNotLeader
	}
	return n.status.view(ctx), nil
}

// UpToLog reports whether raft has passed everything to the state that this node knows to be committed. After a restart the state lacks
// what was written since the last snapshot, until there is a leader. The result is also false on a node that was far behind its last
// leader.
func (n *Node) UpToLog() bool {
	return n.raft.AppliedIndex() >= n.history.committed() && !n.age.wasBehind()
}

// RemovePeer removes a member from the cluster. The member stops when it learns of that. It works on the leader only.
func (n *Node) RemovePeer(ctx context.Context, id string) error {
	return n.membership.remove(ctx, id, func() error { return nil })
}

// CreateJoinToken creates a token with which the named node may join the cluster once, within ttl (zero: DefaultJoinTokenTTL). It
// replaces an earlier token for the same node. It works on the leader only.
func (n *Node) CreateJoinToken(ctx context.Context, nodeID string, ttl time.Duration) (members.JoinToken, error) {
	return n.tokens.create(ctx, nodeID, ttl)
}

// AskToJoin adds a peer address to those at which this node, which belongs to no cluster, asks to be admitted. The address is used for
// JoinTokenMaxTTL at most. Without TLS it returns an error for all addresses except loopback: the node that is asked receives the join
// token, and could be anybody.
func (n *Node) AskToJoin(peerAddr string) error { return n.joining.addTarget(peerAddr) }

// GossipKeyring returns the gossip keys of all members. It works on the leader only.
func (n *Node) GossipKeyring(ctx context.Context) (gossip.Summary, error) {
	return n.keyrings.List(ctx)
}

// ChangeGossipKeyring executes one step of a key rotation on all members. Repeating a step is harmless. key is in base64; for use
// and remove, its fingerprint is enough. Uncertain means that the step did not succeed on every member, and must be
// repeated; with Unavailable nothing was changed. It works on the leader only.
func (n *Node) ChangeGossipKeyring(ctx context.Context, step gossip.Step, key string) (gossip.Summary, error) {
	return n.keyrings.Step(ctx, step, key)
}

// AutopilotSettings returns autopilot's settings as this node's state has them, with this node's defaults for those that are not set.
func (n *Node) AutopilotSettings() fsm.Autopilot { return n.autopilot.settings() }

// AutopilotState returns the result of autopilot's last check, which is at most a few seconds old. It works on the leader only.
func (n *Node) AutopilotState() (AutopilotState, error) { return n.autopilot.report() }

// Clock compares log time with the members' wall clocks. It works on the leader only.
func (n *Node) Clock(ctx context.Context) (ClockState, error) { return n.clocks.report(ctx) }

// ConfirmClock moves log time forward by a duration, counted from a log time that an operator has read. It never goes back, and
// goes no further than the clocks of a majority of the voters show. It works on the leader only. The error is Uncertain if the
// entry with the new time may have been committed.
func (n *Node) ConfirmClock(ctx context.Context, from lease.Time, by time.Duration) error {
	return n.clocks.confirm(ctx, from, by)
}
