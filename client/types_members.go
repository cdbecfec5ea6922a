package client

import "time"

// HAStatus is the response of sys/ha-status.
type HAStatus struct {
	Nodes []HANode `json:"nodes"`

	// NoLeader means that the node that answered has reached no leader, and that Nodes shows what it knows by itself.
	NoLeader bool `json:"no_leader,omitempty"`
}

// HANode is a member as the leader, or else the node that answered, sees it. Vault does not have the fields from NodeID on. If the member
// did not answer, Term, AppliedIndex and LastIndex are from its last response, 0 if none is known, and Version is the last one known.
type HANode struct {
	Hostname       string     `json:"hostname"` // the same as NodeID
	APIAddress     string     `json:"api_address"`
	ClusterAddress string     `json:"cluster_address"`
	ActiveNode     bool       `json:"active_node"`
	LastEcho       *time.Time `json:"last_echo"`        // when it last responded; nil for the leader, and if that is not known
	EchoMillis     int64      `json:"echo_duration_ms"` // how long the request for its report took
	SkewMillis     int64      `json:"clock_skew_ms"`    // its wall clock minus that of the node that reports
	Version        string     `json:"version"`
	UpgradeVersion string     `json:"upgrade_version"` // always empty
	RedundancyZone string     `json:"redundancy_zone"` // always empty

	NodeID       string `json:"node_id"`
	Role         string `json:"role"` // leader, voter, non-voter
	Answered     bool   `json:"answered"`
	Term         uint64 `json:"term"`
	AppliedIndex uint64 `json:"applied_index"`
	LastIndex    uint64 `json:"last_index"` // the index of the last entry in its log
	Lag          uint64 `json:"lag"`        // entries of the leader's log that it has not applied; without a leader, of the longest log

	// LastContact is the time since it last heard from the leader or, if it did not answer, since its last response. It is a duration in
	// Go's form, or "never".
	LastContact string `json:"last_contact"`

	LogTimeOffsetMillis int64 `json:"log_time_offset_ms"` // log time, which decides when leases expire, minus its wall clock
	StateDiffers        bool  `json:"state_differs"`      // at the last comparison, its state differed from that of the other members

	Health *NodeHealth `json:"health,omitempty"` // its condition; nil if it did not answer
}

// AutopilotConfig has the leader's settings for managing the members. Durations are in Go's form. docs/operate/members.md explains the
// settings.
type AutopilotConfig struct {
	CleanupDeadServers             bool   `json:"cleanup_dead_servers"`
	DeadServerLastContactThreshold string `json:"dead_server_last_contact_threshold"`
	DisableUpgradeMigration        bool   `json:"disable_upgrade_migration"` // always false
	LastContactThreshold           string `json:"last_contact_threshold"`
	MaxTrailingLogs                uint64 `json:"max_trailing_logs"`
	MinQuorum                      uint   `json:"min_quorum"`
	ServerStabilizationTime        string `json:"server_stabilization_time"`
}

// AutopilotInput changes the settings that are given and leaves the others unchanged.
type AutopilotInput struct {
	CleanupDeadServers             *bool   `json:"cleanup_dead_servers,omitempty"`
	DeadServerLastContactThreshold string  `json:"dead_server_last_contact_threshold,omitempty"`
	LastContactThreshold           string  `json:"last_contact_threshold,omitempty"`
	MaxTrailingLogs                *uint64 `json:"max_trailing_logs,omitempty"`
	MinQuorum                      *uint   `json:"min_quorum,omitempty"`
	ServerStabilizationTime        string  `json:"server_stabilization_time,omitempty"`
}

// AutopilotState is the result of the leader's last check of the members. OptimisticFailureTolerance equals FailureTolerance.
type AutopilotState struct {
	FailureTolerance           int                        `json:"failure_tolerance"` // how many voters may fail
	Healthy                    bool                       `json:"healthy"`
	Leader                     string                     `json:"leader"`
	NonVoters                  []string                   `json:"non_voters"`
	OptimisticFailureTolerance int                        `json:"optimistic_failure_tolerance"`
	Servers                    map[string]AutopilotServer `json:"servers"` // all members, by their ID
	Voters                     []string                   `json:"voters"`
}

// AutopilotServer is one member in an AutopilotState.
type AutopilotServer struct {
	Address     string    `json:"address"`
	Healthy     bool      `json:"healthy"`
	ID          string    `json:"id"`
	LastContact string    `json:"last_contact"` // the time since the last contact, or "never"
	LastIndex   uint64    `json:"last_index"`
	LastTerm    uint64    `json:"last_term"`
	Name        string    `json:"name"`        // the same as ID
	NodeStatus  string    `json:"node_status"` // "failed" once it counts as dead, otherwise "alive"
	NodeType    string    `json:"node_type"`
	StableSince time.Time `json:"stable_since"` // when Healthy last changed
	Status      string    `json:"status"`       // leader, voter, non-voter
	Version     string    `json:"version"`
}

// JoinToken allows one node to join the cluster once.
type JoinToken struct {
	ExpireTime time.Time `json:"expire_time"`
	NodeID     string    `json:"node_id"`
	Token      string    `json:"token"`
	TTL        int64     `json:"ttl"` // seconds
}

// GossipKeyring lists the gossip keys of the members.
type GossipKeyring struct {
	Members int         `json:"members"` // the number of members that take part in gossip, or did not respond
	Keys    []GossipKey `json:"keys"`
}

// GossipKey describes one key of a GossipKeyring, without the key itself.
type GossipKey struct {
	Fingerprint    string `json:"fingerprint"`     // first 8 hex digits of its SHA-256
	Members        int    `json:"members"`         // the number of members that have it
	PrimaryMembers int    `json:"primary_members"` // the number of members that encrypt with it
}

// SealKeyStatus is the seal key in use, and the progress of its change. Keys are identified by their fingerprints.
type SealKeyStatus struct {
	Key      string     `json:"key"`      // the key in use
	State    string     `json:"state"`    // unchanged, sealing, clearing, ready, finished
	Changed  *time.Time `json:"changed"`  // when the last change began; nil if there was none
	Finished *time.Time `json:"finished"` // when it was finished; nil until then

	Total int `json:"total"` // values to encrypt with the new key
	Left  int `json:"left"`  // values not yet encrypted with it

	Members []SealKeyMember `json:"members"`

	// Hash is the full hash of the key in use. It is no secret. A recovery needs it, from a place that nobody else can write.
	Hash string `json:"hash,omitempty"`
}

// SealKeyMember describes the seal keys of one member.
type SealKeyMember struct {
	NodeID   string          `json:"node_id"`
	Answered bool            `json:"answered"`
	Keys     []string        `json:"keys"`              // the fingerprints of its seal keys
	Cleared  bool            `json:"cleared"`           // nothing on its disk needs the previous key
	Wrapped  bool            `json:"wrapped,omitempty"` // it gets its keys from its sources, not from a key file
	Sources  []SealKeySource `json:"sources,omitempty"`
}

// SealKeySource is something for which a member wraps the seal key, with the result of its last check.
type SealKeySource struct {
	Name    string `json:"name"`
	Offline bool   `json:"offline,omitempty"` // only a person can use it, so it is not checked
	Removed bool   `json:"removed,omitempty"` // it is no longer in the member's configuration, but still has a copy of the key
	Error   string `json:"error,omitempty"`   // why its last check has failed
}

// RaftJoin is the response of sys/storage/raft/join, without an envelope.
type RaftJoin struct {
	Joined bool `json:"joined"` // the node is a member; if false, it goes on asking to join for a while
}
