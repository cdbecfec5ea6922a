package server

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/httpapi/clusterapi"
	"github.com/leasehold/leasehold/lessor/barrier"
)

// operator adapts the cluster's node to clusterapi.Operator.
type operator struct{ *cluster.Node }

// never is shown as the last contact of a member that has not had any.
const never = "never"

// HAStatus implements clusterapi.Operator.
func (n operator) HAStatus(ctx context.Context) ([]client.HANode, error) {
	// AskMembers needs a leader, but an operator needs the status during an outage too.
	ask := n.AskMembers
	if n.LeaderID() == "" {
		ask = n.AskMembersWithoutLeader
	}

	members, err := ask(ctx)
	if err != nil {
		return nil, err
	}
	return describeMembers(members), nil
}

// describeMembers converts the cluster's view of its members to the form of the API.
func describeMembers(members []cluster.Member) []client.HANode {
	now := time.Now().UTC().Truncate(time.Millisecond)
	nodes := make([]client.HANode, len(members))
	for i, m := range members {
		nodes[i] = client.HANode{
			Hostname: m.ID, NodeID: m.ID, APIAddress: m.APIAddr, ClusterAddress: m.PeerAddr, Version: m.Version, Role: m.Role,
			ActiveNode: m.Role == cluster.RoleLeader, Answered: m.Answered, Term: m.Term, AppliedIndex: m.Applied, LastIndex: m.LastIndex,
			Lag: m.Lag, EchoMillis: m.RoundTrip.Milliseconds(), SkewMillis: m.ClockSkew.Milliseconds(), LastContact: never,
			LogTimeOffsetMillis: m.LogTimeOffset.Milliseconds(), StateDiffers: m.StateDiffers, Health: memberHealth(m),
		}

		if m.EverHeard {
			nodes[i].LastContact = m.LastContact.Truncate(time.Millisecond).String()
		}

		// The leader has no last echo. That of a member that has just responded is now, and that of another is its last contact.
		switch {
		case nodes[i].ActiveNode:
		case m.Answered:
			nodes[i].LastEcho = &now
		case m.EverHeard:
			last := now.Add(-m.LastContact).Truncate(time.Millisecond)
			nodes[i].LastEcho = &last
		}
	}
	return nodes
}

// ClockStatus implements clusterapi.Operator.
func (n operator) ClockStatus(ctx context.Context) (client.ClockStatus, error) {
	found, err := n.Clock(ctx)
	if err != nil {
		return client.ClockStatus{}, err
	}

	status := client.ClockStatus{LogTime: found.LogTime.Std(), Agreed: found.Agreed, UnconfirmedMillis: found.Unconfirmed.Milliseconds(),
		Members: make([]client.ClockMember, len(found.Members))}
	for i, m := range found.Members {
		status.Members[i] = client.ClockMember{NodeID: m.ID, Voter: m.Voter, Answered: m.Answered, AheadMillis: m.Ahead.Milliseconds()}
	}
	return status, nil
}

// Autopilot implements clusterapi.Operator.
func (n operator) Autopilot() (client.AutopilotState, error) {
	found, err := n.AutopilotState()
	if err != nil {
		return client.AutopilotState{}, err
	}

	state := client.AutopilotState{
		FailureTolerance: found.FailureTolerance, OptimisticFailureTolerance: found.FailureTolerance, Healthy: found.Healthy,
		Leader: found.Leader, Voters: []string{}, NonVoters: []string{},
		Servers: make(map[string]client.AutopilotServer, len(found.Servers)),
	}

	for _, s := range found.Servers {
		if s.Role == cluster.RoleNonVoter {
			state.NonVoters = append(state.NonVoters, s.ID)
		} else {
			state.Voters = append(state.Voters, s.ID)
		}

		shown := client.AutopilotServer{
			ID: s.ID, Name: s.ID, Address: s.Address, NodeStatus: s.NodeStatus, NodeType: s.NodeType, Status: s.Role,
			Version: s.Version, Healthy: s.Healthy, StableSince: s.StableSince.UTC(), LastContact: never,
			LastIndex: s.LastIndex, LastTerm: s.LastTerm,
		}
		// LastContact is negative if the server has never responded to this leader.
		if s.LastContact >= 0 {
			shown.LastContact = s.LastContact.String()
		}
		state.Servers[s.ID] = shown
	}
	return state, nil
}

// GossipKeyring implements clusterapi.Operator.
func (n operator) GossipKeyring(ctx context.Context) (clusterapi.GossipKeyring, error) {
	return describeKeyring(n.Node.GossipKeyring(ctx))
}

// ChangeGossipKeyring implements clusterapi.Operator.
func (n operator) ChangeGossipKeyring(ctx context.Context, step, key string) (clusterapi.GossipKeyring, error) {
	return describeKeyring(n.Node.ChangeGossipKeyring(ctx, gossip.Step(step), key))
}

// describeKeyring converts a summary of the gossip keys to the form of the API, and passes err through.
func describeKeyring(ring gossip.Summary, err error) (clusterapi.GossipKeyring, error) {
	shown := clusterapi.GossipKeyring{Warnings: ring.Warnings,
		Keys: client.GossipKeyring{Members: ring.Members, Keys: []client.GossipKey{}}}
	for _, k := range ring.Keys {
		shown.Keys.Keys = append(shown.Keys.Keys,
			client.GossipKey{Fingerprint: k.Fingerprint, Members: k.Members, PrimaryMembers: k.Primary})
	}
	return shown, err
}

// SealKeyMembers implements clusterapi.Operator.
func (n operator) SealKeyMembers(ctx context.Context) ([]barrier.SealKeyMember, error) {
	members, err := n.AskMembers(ctx)
	if err != nil {
		return nil, err
	}

	list := make([]barrier.SealKeyMember, len(members))
	for i, m := range members {
		list[i] = barrier.SealKeyMember{ID: m.ID, Answered: m.Answered, Keys: m.SealKeys, Cleared: m.Cleared}
	}
	return list, nil
}
