package lease

import "strings"

// SessionsPrefix begins the Ending.Error of an attempt that has disabled a database user and ended its known sessions at the primary. It
// has failed only because replicas are unavailable or lag behind, or because the server does not tell whose a session is. As with
// ThrottledPrefix, the log has no field for that. So if anything else has failed too, the engine must put that first.
const SessionsPrefix = "end the login: it is disabled, but its sessions "

// WaitsForSessions reports whether the last attempt has failed only because it has to wait for replicas or sessions of a database.
func (e *Ending) WaitsForSessions() bool { return strings.HasPrefix(e.Error, SessionsPrefix) }
