package quotas

import (
	"fmt"
	"math"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// Kind says what a quota limits. Each kind has its own names.
type Kind uint8

const (
	LeaseCount Kind = iota + 1 // how many leases may live at the same time
	RateLimit                  // how many requests may come in an interval; every node applies these itself
	Storage                    // how many bytes a tenant may store; the leader applies these before it proposes
)

// Quota is a rule that limits leases or requests at a place: the whole cluster (no namespace, mount or path), a namespace, a mount,
// a path below it, or the logins with a role. Stored values are immutable.
type Quota struct {
	Kind        Kind
	Name        string
	Namespace   string // the ID of the namespace
	MountID     string // the UUID of the mount; "" for the whole namespace, or for a path outside of all mounts
	Path        string // the path below the mount, or in the namespace if there is none, without slashes at its ends
	PathEnd     string // what was written after Path, such as "/" or "/*"; it has no effect
	Role        string // the role of the logins at the mount that the rule is for
	Inheritable bool   // namespaces below use it too

	// These are for the kind LeaseCount.
	MaxLeases      int
	IncludeSecrets bool // a rule for a role also counts and limits what is leased with the tokens of its logins

	// These are for the kind RateLimit. Path can end in * for them, and then matches all paths that begin with it.
	Rate, SecondaryRate     float64       // requests in each interval; the second for those that lack what GroupBy needs
	Interval, BlockInterval time.Duration // the interval of the rate, and how long a group is blocked after a refusal
	GroupBy                 string        // what has a count of its own, such as "ip" or "token"
	Cluster                 bool          // the rate holds for all nodes together
	Additive                bool          // it applies in addition to the most specific rule, not instead of it

	MaxBytes int64 // for the kind Storage, whose place is the namespace of a tenant

	below string // Path with a slash at its end, "" if there is no path

	Seq      uint64   // the sequence number of the command that wrote it
	Pressure Pressure // how full it was when last recorded, which may be fuller than it is now
}

// Pressure says how full a quota is.
type Pressure uint8

const (
	Relaxed    Pressure = iota // below the mark for a warning
	NearlyFull                 // at or above that mark; see Table.Marks
	Full                       // MaxLeases is reached
)

// Global reports whether the quota is for the whole cluster: it names no namespace, mount, path or role.
func (q *Quota) Global() bool {
	return q.Namespace == "" && q.MountID == "" && q.Path == "" && q.Role == ""
}

// Names returns the role, and the path with a slash at its end, as the mount's leases spell them. folded says whether the mount stores
// names in the form of lease.FoldName.
func (q *Quota) Names(folded bool) (role, below string) {
	if folded {
		return lease.FoldName(q.Role), lease.FoldName(q.below)
	}
	return q.Role, q.below
}

// Config holds the settings of all quotas.
type Config struct {
	AuditRefusals       bool     // refused requests are written to the audit devices
	ResponseHeaders     bool     // responses have the X-Ratelimit headers
	ExemptPaths         []string // paths that have no rate limit, in any namespace
	AbsoluteExemptPaths []string // the same, but each begins with the path of its namespace
	WarnAt              int      // the percentage of MaxLeases from which on a quota counts as nearly full
}

const defaultWarnAt = 80

// DefaultConfig returns the settings of a cluster in which nobody has changed them.
func DefaultConfig() Config {
	return Config{WarnAt: defaultWarnAt, ExemptPaths: []string{
		"sys/generate-recovery-token/attempt", "sys/generate-recovery-token/update",
		"sys/generate-root/attempt", "sys/generate-root/update", "sys/health", "sys/seal-status", "sys/unseal"}}
}

// Record converts a quota for the command PutQuota, and for snapshots.
func Record(q *Quota) *command.PutQuota {
	return &command.PutQuota{Kind: uint32(q.Kind), Name: q.Name, Namespace: q.Namespace, MountId: q.MountID, Path: q.Path, Role: q.Role,
		Inheritable: q.Inheritable, MaxLeases: uint64(max(q.MaxLeases, 0)), IncludeSecrets: q.IncludeSecrets,
		Rate: q.Rate, SecondaryRate: q.SecondaryRate, Interval: int64(q.Interval), BlockInterval: int64(q.BlockInterval),
		GroupBy: q.GroupBy, Cluster: q.Cluster, Additive: q.Additive, Seq: q.Seq, Pressure: uint32(q.Pressure), PathEnd: q.PathEnd,
		MaxBytes: uint64(max(q.MaxBytes, 0))}
}

// FromRecord undoes Record.
func FromRecord(m *command.PutQuota) *Quota {
	below := m.Path
	if below != "" {
		below += "/"
	}

	// Numbers that are too large for their fields are capped, so that they do not overflow.
	return &Quota{below: below, Kind: Kind(min(m.Kind, math.MaxUint8)), Name: m.Name,
		Namespace: m.Namespace, MountID: m.MountId, Path: m.Path, PathEnd: m.PathEnd, Role: m.Role,
		Inheritable: m.Inheritable, MaxLeases: int(min(m.MaxLeases, math.MaxInt32)), IncludeSecrets: m.IncludeSecrets,
		Rate: m.Rate, SecondaryRate: m.SecondaryRate, Interval: time.Duration(m.Interval), BlockInterval: time.Duration(m.BlockInterval),
		GroupBy: m.GroupBy, Cluster: m.Cluster, Additive: m.Additive, Seq: m.Seq, Pressure: Pressure(min(m.Pressure, uint32(Full))),
		MaxBytes: int64(min(m.MaxBytes, math.MaxInt64))}
}

// Describe says in words what the quota is for, given the paths of its namespace and of its mount.
func (q *Quota) Describe(namespace, mount string) string {
	switch {
	case q.Global():
		return "in the cluster"
	case mount == "":
		return fmt.Sprintf("in the namespace %q", namespace)
	case q.IncludeSecrets:
		return fmt.Sprintf("to logins with the role %q at %q and to their leases", q.Role, namespace+mount)
	case q.Role != "":
		return fmt.Sprintf("to logins with the role %q at %q", q.Role, namespace+mount)
	}
	return fmt.Sprintf("below %q", namespace+mount+q.Path)
}
