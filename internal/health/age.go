package health

import "time"

// MaxStateAge is how old a node's state may be for the node to be ready, and to serve stale reads and event streams. It is therefore also
// how long a revoked token can still be used for these (S32). An election usually takes much less time.
const MaxStateAge = 10 * time.Second

// AgingNode knows the age of its state.
type AgingNode interface {
	// StateAge returns the time since the leader had a commit index that this node has now applied. If there has been none since the node
	// started, it returns the longest possible duration.
	StateAge() time.Duration
}

// TooOld reports whether a node's state is too old for stale reads, event streams and readiness (S32).
func TooOld(n AgingNode) bool { return n.StateAge() > MaxStateAge }
