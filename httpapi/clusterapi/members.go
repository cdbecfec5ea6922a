package clusterapi

import (
	"context"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster/members"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the lowest values that autopilot's settings may have, the same as in Vault.
const (
	leastQuorum      = 3           // for min_quorum, if dead members are removed
	leastDeadContact = time.Minute // for dead_server_last_contact_threshold
)

// memberNode has the operations on the members of the cluster. All except Members, HAStatus and AutopilotSettings work only on the leader.
type memberNode interface {
	Members() (members.List, error)
	RemovePeer(ctx context.Context, id string) error
	StepDown(ctx context.Context) error
	// HAStatus asks all members for their status, and also works on a node that knows of no leader.
	HAStatus(ctx context.Context) ([]client.HANode, error)
	// Autopilot returns the result of the leader's last check of the members.
	Autopilot() (client.AutopilotState, error)
	// AutopilotSettings returns the settings with defaults filled in.
	AutopilotSettings() fsm.Autopilot
	SetAutopilot(ctx context.Context, a fsm.Autopilot) error
	// CreateJoinToken creates a token for a new node; a ttl of 0 means the default.
	CreateJoinToken(ctx context.Context, nodeID string, ttl time.Duration) (members.JoinToken, error)
}

// Pipeline is what the handlers for the members need from the pipeline beyond route.Call.
type Pipeline interface {
	// IsLeaderless reports whether this node responds to a call from its own state, because there is no leader.
	IsLeaderless(route.Call) bool
	// HandOver calls transfer, which is to make another node the leader, once the other calls that this would break have ended.
	HandOver(c route.Call, transfer func() error) error
}

// memberHandlers serve the paths of the cluster's members.
type memberHandlers struct {
	node     memberNode
	pipeline Pipeline
	self     string // the ID of this node
}

// removePeerInput describes the body of remove-peer in the OpenAPI document.
type removePeerInput struct {
	ServerID string `json:"server_id"`
}

var (
	removePeerFields = field.NewTable(param.Text("server_id", "The name of the member.")).Harmless("dr_operation_token")
	autopilotFields  = field.NewTable(
		field.Field{Name: "cleanup_dead_servers", Kind: field.Bool, Null: field.Unchanged, Help: "Whether to remove dead members."},
		param.Duration("dead_server_last_contact_threshold", "How long a member can be out of contact before it counts as dead."),
		param.Duration("last_contact_threshold", "How long a member can be out of contact before it counts as unhealthy."),
		param.Duration("server_stabilization_time", "How long a new member must be healthy before it gets a vote."),
		param.Number("max_trailing_logs", "The maximum number of log entries that a healthy member lags behind."),
		param.Number("min_quorum", "The minimum number of members."),
		param.Flag("disable_upgrade_migration", "Not supported: there are no upgrade migrations."))
	joinTokenFields = field.NewTable(param.Text("node_id", "The name of the node that can join."),
		param.Duration("ttl", "How long the token is valid.")).Named("JoinToken")
)

// haStatus serves sys/ha-status.
func (h *memberHandlers) haStatus(c route.Call) (route.Response, error) {
	nodes, err := h.node.HAStatus(c.Context())
	if err != nil {
		return route.Response{}, err
	}

	status := client.HAStatus{Nodes: nodes, NoLeader: h.pipeline.IsLeaderless(c)}
	return route.Response{Data: status, TopLevel: true, MountType: route.SystemType}, nil
}

// readAutopilot serves sys/storage/raft/autopilot/configuration.
func (h *memberHandlers) readAutopilot(route.Call) (route.Response, error) {
	a := h.node.AutopilotSettings()
	return route.Response{MountType: route.SystemType, Data: client.AutopilotConfig{
		CleanupDeadServers: a.CleanupDeadServers, DeadServerLastContactThreshold: a.DeadServerLastContact.String(),
		LastContactThreshold: a.LastContact.String(), MaxTrailingLogs: a.MaxTrailingLogs, MinQuorum: a.MinQuorum,
		ServerStabilizationTime: a.Stabilization.String(),
	}}, nil
}

// writeAutopilot serves sys/storage/raft/autopilot/configuration with POST. Parameters that are not sent remain unchanged.
func (h *memberHandlers) writeAutopilot(c route.Call) (route.Response, error) {
	in := c.Reader()
	a := h.node.AutopilotSettings()

	for _, d := range []struct {
		name  string
		field *time.Duration
	}{
		{"dead_server_last_contact_threshold", &a.DeadServerLastContact},
		{"last_contact_threshold", &a.LastContact},
		{"server_stabilization_time", &a.Stabilization},
	} {
		if !in.Has(d.name) {
			continue
		}
		if *d.field = in.Duration(d.name); *d.field <= 0 && in.Err() == nil {
			in.Failf("%s is %s: give a duration above 0, such as \"10s\"", d.name, *d.field)
		}
	}

	a.CleanupDeadServers = in.Bool("cleanup_dead_servers", a.CleanupDeadServers)
	a.MaxTrailingLogs = positive(in, "max_trailing_logs", a.MaxTrailingLogs)
	a.MinQuorum = uint(positive(in, "min_quorum", uint64(a.MinQuorum)))
	if in.Bool("disable_upgrade_migration", false) {
		in.Failf("disable_upgrade_migration cannot be set: there are no upgrade migrations")
	}

	// These checks apply to the resulting settings, which include those that were not sent.
	switch {
	case in.Err() != nil:
	case a.CleanupDeadServers && a.MinQuorum < leastQuorum:
		in.Failf("min_quorum must be at least %d when cleanup_dead_servers is set, got %d: set it to the intended number of voters",
			leastQuorum, a.MinQuorum)
	case a.DeadServerLastContact < leastDeadContact:
		in.Failf("dead_server_last_contact_threshold should not be less than %s, got %s: a node that restarts is not dead",
			leastDeadContact, a.DeadServerLastContact)
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	return route.NoContent, h.node.SetAutopilot(c.Context(), a)
}

// positive reads a number that must be above 0, and records an error in the reader otherwise. It returns old if the parameter was not sent.
func positive(in *field.Reader, name string, old uint64) uint64 {
	if !in.Has(name) {
		return old
	}

	n := in.Int(name, 0)
	if n <= 0 && in.Err() == nil {
		in.Failf("%s is %d: give a number above 0", name, n)
	}
	return uint64(max(n, 0))
}

// autopilotState serves sys/storage/raft/autopilot/state.
func (h *memberHandlers) autopilotState(route.Call) (route.Response, error) {
	state, err := h.node.Autopilot()
	return route.Response{Data: state, MountType: route.SystemType}, err
}

// maxNodeID is the maximum length of a new node's name, in bytes.
const maxNodeID = 64

// createJoinToken serves sys/storage/raft/join-token.
func (h *memberHandlers) createJoinToken(c route.Call) (route.Response, error) {
	in := c.Reader()
	node, ttl := in.String("node_id"), in.Duration("ttl")

	// Trim leaves nothing of a name that consists only of the allowed characters.
	switch {
	case in.Err() != nil:
	case node == "" || len(node) > maxNodeID ||
		strings.Trim(node, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "":
		in.Failf("node_id must name the node that may join: 1 to %d letters, digits, dots, dashes and underscores", maxNodeID)
	case in.Has("ttl") && (ttl <= 0 || ttl > fsm.JoinTokenMaxTTL):
		in.Failf("ttl is %s: a join token lives for more than 0s and at most %s", ttl, fsm.JoinTokenMaxTTL)
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	made, err := h.node.CreateJoinToken(c.Context(), node, ttl)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{MountType: route.SystemType, Data: client.JoinToken{
		ExpireTime: made.Expires.Std(), NodeID: made.NodeID, Token: made.Token,
		TTL: int64(made.Expires.Sub(c.Now()) / time.Second),
	}}, nil
}

// stepDown serves sys/step-down. It is a planned hand-over, which keeps the change of the leader from failing other calls.
func (h *memberHandlers) stepDown(c route.Call) (route.Response, error) {
	return route.NoContent, h.pipeline.HandOver(c, func() error { return h.node.StepDown(c.Context()) })
}

// raftConfiguration serves sys/storage/raft/configuration.
func (h *memberHandlers) raftConfiguration(route.Call) (route.Response, error) {
	members, err := h.node.Members()
	if err != nil {
		return route.Response{}, err
	}

	// Vault's format includes the version of raft's protocol, which is the same for all members.
	config := client.RaftConfig{Index: members.Index, Servers: []client.RaftServer{}}
	for _, m := range members.Servers {
		config.Servers = append(config.Servers, client.RaftServer{
			Address: m.Address, Leader: m.Leader, NodeID: m.ID, ProtocolVersion: "3", Voter: m.Voter,
		})
	}
	return route.Response{Data: client.RaftConfiguration{Config: config}, MountType: route.SystemType}, nil
}

// removePeer serves sys/storage/raft/remove-peer.
func (h *memberHandlers) removePeer(c route.Call) (route.Response, error) {
	in := c.Reader()
	id := in.String("server_id")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if id == "" {
		return route.Response{}, lease.Errorf(lease.Invalid, "no server id provided: name the member in server_id")
	}

	// Removing this node makes another one the leader, so it is a planned hand-over.
	remove := func() error { return h.node.RemovePeer(c.Context(), id) }
	if id == h.self {
		return route.NoContent, h.pipeline.HandOver(c, remove)
	}
	return route.NoContent, remove()
}
