package client

import "time"

// MountInput enables a secrets engine or an auth method.
type MountInput struct {
	Type                  string            `json:"type"`
	Description           string            `json:"description"`
	Config                MountConfigInput  `json:"config"`
	Local                 bool              `json:"local"`
	SealWrap              bool              `json:"seal_wrap"`
	ExternalEntropyAccess bool              `json:"external_entropy_access"`
	Options               map[string]string `json:"options"`
}

// MountConfigInput has the settings for enabling or tuning a mount. Durations are in Go's form ("10m0s"). A field that is nil or "" leaves
// the setting unchanged; 0 or "0s" restores the default. ForceNoCache is always sent, and is stored without effect.
type MountConfigInput struct {
	Options         map[string]string `json:"options"`
	DefaultLeaseTTL string            `json:"default_lease_ttl"`
	Description     *string           `json:"description,omitempty"`
	MaxLeaseTTL     string            `json:"max_lease_ttl"`
	ForceNoCache    bool              `json:"force_no_cache"`

	// ListingVisibility is "unauth" for a mount that is listed also without a token, as on the login page of the web UI, or else "hidden".
	ListingVisibility string `json:"listing_visibility,omitempty"`

	// The fields of this group are stored and returned for compatibility, but have no effect.
	AuditNonHMACRequestKeys   []string `json:"audit_non_hmac_request_keys,omitempty"`
	AuditNonHMACResponseKeys  []string `json:"audit_non_hmac_response_keys,omitempty"`
	PassthroughRequestHeaders []string `json:"passthrough_request_headers,omitempty"`
	AllowedResponseHeaders    []string `json:"allowed_response_headers,omitempty"`

	// These fields say how the credentials of the mount are destroyed, and how often it is compared with its target.
	RevokeAttempts    *int   `json:"revoke_attempts,omitempty"`    // the number of attempts before a lease becomes irrevocable
	RevokeBackoff     string `json:"revoke_backoff,omitempty"`     // the delay after the first failed attempt
	RevokeBackoffMax  string `json:"revoke_backoff_max,omitempty"` // the longest delay between attempts
	RevokeTimeout     string `json:"revoke_timeout,omitempty"`     // the timeout of one attempt
	RevokeConcurrency *int   `json:"revoke_concurrency,omitempty"` // the most revocations that run at once
	RevokeRate        *int   `json:"revoke_rate,omitempty"`        // the most revocations that start per second; 0: no limit
	ReconcileInterval string `json:"reconcile_interval,omitempty"` // the time between comparisons with the target; "0s": none
}

// Mount is a secrets engine or an auth method at a path, as sys/mounts or sys/auth lists it.
type Mount struct {
	Accessor              string            `json:"accessor"`
	Config                MountConfig       `json:"config"`
	DeprecationStatus     string            `json:"deprecation_status"`
	Description           string            `json:"description"`
	ExternalEntropyAccess bool              `json:"external_entropy_access"`
	Local                 bool              `json:"local"`
	Options               map[string]string `json:"options"`
	PluginVersion         string            `json:"plugin_version"`
	RunningPluginVersion  string            `json:"running_plugin_version"`
	RunningSHA256         string            `json:"running_sha256"`
	SealWrap              bool              `json:"seal_wrap"`
	Type                  string            `json:"type"`
	UUID                  string            `json:"uuid"`

	// Vault does not have the fields below.
	Frozen     *Frozen       `json:"frozen,omitempty"`      // set while no leased secret is destroyed
	TargetDown *TargetDown   `json:"target_down,omitempty"` // set while its target counts as down
	MovingTo   string        `json:"moving_to,omitempty"`   // the path to which it moves when it has no leases left
	Target     *TargetStatus `json:"target,omitempty"`      // the status of its target; nil if it has none
}

// TargetStatus is what is known about the target of a mount.
type TargetStatus struct {
	LastCall *TargetCall `json:"last_call"` // the latest call to it; nil if the running nodes know of none

	// DownConnections has the paths within the mount of the connections that count as down, because their last calls have all failed.
	DownConnections []string `json:"down_connections,omitempty"`
}

// TargetCall is a call to a target. Followers learn of it within a few seconds.
type TargetCall struct {
	Kind string `json:"kind"` // "issue", "renew", "revoke", "rotate", "list" or "check"

	// Result is "ok", "failed", "canceled" before a response, or "refused" if the target works but rejected this call.
	Result string    `json:"result"`
	Time   time.Time `json:"time"`
	Error  string    `json:"error,omitempty"`

	// Connection is the path of the call's connection within the mount, such as "config/main", if the engine can have several.
	Connection string `json:"connection,omitempty"`
}

// Frozen says why, and until when, no leased secret of a mount is destroyed. Without Until the freeze lasts until the
// mount is thawed.
type Frozen struct {
	Reason string     `json:"reason"`
	Since  time.Time  `json:"since"`
	Until  *time.Time `json:"until,omitempty"`
}

// TargetDown has an error of a mount's target, and the time since when its calls have been failing.
type TargetDown struct {
	Since time.Time `json:"since"`
	Error string    `json:"error"`
}

// MountConfig is the tuning of a mount. In a list of mounts a TTL of 0 means the system's default; the response to
// reading the tuning has the effective values.
type MountConfig struct {
	DefaultLeaseTTL int64  `json:"default_lease_ttl"` // seconds
	Description     string `json:"description,omitempty"`
	ForceNoCache    bool   `json:"force_no_cache"`
	MaxLeaseTTL     int64  `json:"max_lease_ttl"`        // seconds
	TokenType       string `json:"token_type,omitempty"` // for auth methods

	// Options are those of Mount. Only the read of a mount's tune path has them.
	Options map[string]string `json:"options,omitempty"`

	// The fields below are as in MountConfigInput.
	ListingVisibility         string   `json:"listing_visibility,omitempty"`
	AuditNonHMACRequestKeys   []string `json:"audit_non_hmac_request_keys,omitempty"`
	AuditNonHMACResponseKeys  []string `json:"audit_non_hmac_response_keys,omitempty"`
	PassthroughRequestHeaders []string `json:"passthrough_request_headers,omitempty"`
	AllowedResponseHeaders    []string `json:"allowed_response_headers,omitempty"`

	RevokeAttempts    int   `json:"revoke_attempts,omitempty"`
	RevokeBackoff     int64 `json:"revoke_backoff,omitempty"`     // seconds
	RevokeBackoffMax  int64 `json:"revoke_backoff_max,omitempty"` // seconds
	RevokeTimeout     int64 `json:"revoke_timeout,omitempty"`     // seconds
	RevokeConcurrency int   `json:"revoke_concurrency,omitempty"`
	RevokeRate        int   `json:"revoke_rate,omitempty"`        // calls per second
	ReconcileInterval int64 `json:"reconcile_interval,omitempty"` // seconds
}

// InitStatus is the response of GET sys/init, without an envelope.
type InitStatus struct {
	Initialized bool `json:"initialized"`
}

// InitResponse is the response of PUT sys/init, without an envelope. There are no unseal keys: the lists are empty.
type InitResponse struct {
	Keys       []string `json:"keys"`
	KeysBase64 []string `json:"keys_base64"`
	RootToken  string   `json:"root_token"`
	// SealKeyHash is needed for a recovery from backups. It is no secret.
	SealKeyHash string `json:"seal_key_hash,omitempty"`
}

// SealStatus is the response of sys/seal-status, without an envelope.
type SealStatus struct {
	Type        string `json:"type"` // always "static" from Leasehold
	Initialized bool   `json:"initialized"`
	Sealed      bool   `json:"sealed"` // the node lacks the seal key that the cluster uses

	// These fields are for Vault's unseal keys and recovery keys. Leasehold leaves them empty.
	T            int    `json:"t"`
	N            int    `json:"n"`
	Progress     int    `json:"progress"`
	Nonce        string `json:"nonce"`
	RecoverySeal bool   `json:"recovery_seal"`

	Version string `json:"version"` // the version of Vault's API that the node supports

	// LeaseholdVersion is the node's own version; "" from Vault and OpenBao, which return theirs as Version.
	LeaseholdVersion string `json:"leasehold_version"`

	BuildDate   string `json:"build_date"`
	CommitDate  string `json:"commit_date"`
	Migration   bool   `json:"migration"`
	ClusterName string `json:"cluster_name,omitempty"`
	ClusterID   string `json:"cluster_id,omitempty"`
	StorageType string `json:"storage_type"`
}

// Leader is the response of sys/leader, without an envelope. The addresses are empty while there is no leader.
type Leader struct {
	HAEnabled            bool      `json:"ha_enabled"`
	IsSelf               bool      `json:"is_self"`
	ActiveTime           time.Time `json:"active_time,omitzero"` // when this node became the leader
	LeaderAddress        string    `json:"leader_address"`
	LeaderClusterAddress string    `json:"leader_cluster_address"`
	PerformanceStandby   bool      `json:"performance_standby"`
	PerfStandbyLastWAL   uint64    `json:"performance_standby_last_remote_wal"`
	RaftCommittedIndex   uint64    `json:"raft_committed_index"`
	RaftAppliedIndex     uint64    `json:"raft_applied_index"`

	Hold  *Hold `json:"hold,omitempty"`  // set while nothing is destroyed after a restore or a recovery
	Drill bool  `json:"drill,omitempty"` // the cluster is a copy that never calls a target

	Health *NodeHealth `json:"health,omitempty"` // the condition of the node that answers; nil from Vault and OpenBao
}

// Health is the response of sys/health, without an envelope.
type Health struct {
	Initialized                bool   `json:"initialized"`
	Sealed                     bool   `json:"sealed"`
	Standby                    bool   `json:"standby"` // the node is not a leader that is ready to serve
	PerformanceStandby         bool   `json:"performance_standby"`
	ReplicationPerformanceMode string `json:"replication_performance_mode"`
	ReplicationDRMode          string `json:"replication_dr_mode"`
	ServerTimeUTC              int64  `json:"server_time_utc"` // Unix seconds

	Version          string `json:"version"`           // the version of Vault's API that the node supports
	LeaseholdVersion string `json:"leasehold_version"` // as in SealStatus
	ClusterName      string `json:"cluster_name,omitempty"`
	ClusterID        string `json:"cluster_id,omitempty"`

	Hold  *Hold `json:"hold,omitempty"`  // set while nothing is destroyed after a restore or a recovery
	Drill bool  `json:"drill,omitempty"` // the cluster is a copy that never calls a target

	// StorageID is the same on all members of a cluster. Unlike ClusterID, it does not change when a snapshot is restored.
	StorageID string `json:"storage_id,omitempty"`

	Health *NodeHealth `json:"health,omitempty"` // the condition of the node that answers; nil from Vault and OpenBao
}

// RaftConfiguration lists the members of the cluster.
type RaftConfiguration struct {
	Config RaftConfig `json:"config"`
}

// RaftConfig is the replicated membership; Index is the log index of its last change.
type RaftConfig struct {
	Index   uint64       `json:"index"`
	Servers []RaftServer `json:"servers"`
}

// RaftServer is one member.
type RaftServer struct {
	Address         string `json:"address"`
	Leader          bool   `json:"leader"`
	NodeID          string `json:"node_id"`
	ProtocolVersion string `json:"protocol_version"`
	Voter           bool   `json:"voter"`
}

// StateHash is the response of sys/internal/state-hash, without an envelope. Nodes that have applied the same entries
// have the same hash.
type StateHash struct {
	AppliedIndex uint64 `json:"applied_index"`
	Hash         string `json:"hash"`
}

// Hold says why nothing is destroyed: after a restore or a recovery, leases may look expired because their renewals were lost.
type Hold struct {
	Reason        string    `json:"reason"`
	Since         time.Time `json:"since"`
	Restore       string    `json:"restore"`        // the ID of the restore
	SnapshotIndex uint64    `json:"snapshot_index"` // raft index of the snapshot; 0 after a recovery from a lost majority
	SnapshotTime  time.Time `json:"snapshot_time"`  // log time of the snapshot

	// FormerCluster is the ID of the cluster that the snapshot replaced, if the snapshot came from another one.
	FormerCluster string `json:"former_cluster_id,omitempty"`

	// LeasesKept means that the restore has kept the cluster's leases and tokens, so that ExtendLeases has nothing to make up for.
	LeasesKept bool `json:"leases_kept,omitempty"`
}

// HoldStatus says whether the cluster is on hold.
type HoldStatus struct {
	Held bool  `json:"held"`
	Hold *Hold `json:"hold"`

	// Connections is the result of testing the engines' connections. It is set during a hold, because a snapshot from before a rotation has
	// credentials that no longer work.
	Connections *ConnectionTest `json:"connections,omitempty"`

	Previous string `json:"previous,omitempty"` // during a hold: where the state from before the restore was saved
	Drill    bool   `json:"drill,omitempty"`    // the cluster is a copy that never calls a target
}

// ConnectionTest is the result of logins with the credentials that the engines have for their targets.
type ConnectionTest struct {
	Working  int                 `json:"working"`  // the number of connections with which the login has worked
	Untested int                 `json:"untested"` // the number of connections that there was no time to test
	Failing  []FailingConnection `json:"failing"`

	// UntestedPaths names the Untested ones, each with its namespace in front.
	UntestedPaths []string `json:"untested_paths,omitempty"`
}

// FailingConnection is a connection with which the node could not log in.
type FailingConnection struct {
	Namespace string `json:"namespace"` // its path, "" for the root namespace
	Path      string `json:"path"`      // such as "database/config/main"
	Error     string `json:"error"`
}
