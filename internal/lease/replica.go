package lease

import "strings"

// ReplicaPrefix begins the Ending.Error of an attempt that has disabled a database user and ended its sessions at the primary, and has
// failed only because replicas are unavailable or lag behind. As with ThrottledPrefix, the log has no field for that. So if anything else
// has failed too, the engine must put that first.
const ReplicaPrefix = "end the login: it is disabled, but its sessions at replica "

// WaitsForReplica reports whether the last attempt has failed only because it has to wait for replicas of a database.
func (e *Ending) WaitsForReplica() bool { return strings.HasPrefix(e.Error, ReplicaPrefix) }
