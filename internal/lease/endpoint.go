package lease

import "cmp"

// Endpoint is a part of a mount's target that can fail by itself. Each has its own queue of revocations and its own circuit breaker.
type Endpoint struct {
	MountID    string // the UUID of the mount
	Connection string // the key of the connection's settings, as in Source.Connection
}

// Endpoint returns the endpoint that has the credentials of the source's leases.
func (s *Source) Endpoint() Endpoint { return Endpoint{s.MountID, s.Connection} }

// Compare orders endpoints by mount and connection.
func (e Endpoint) Compare(other Endpoint) int {
	return cmp.Or(cmp.Compare(e.MountID, other.MountID), cmp.Compare(e.Connection, other.Connection))
}

// SettingsKeys returns the keys under which a mount's store may have the settings that reach the endpoint. An engine that does not tell its
// targets apart has one connection, under a key that Vault's API has fixed.
func (e Endpoint) SettingsKeys() []string {
	if e.Connection != "" {
		return []string{e.Connection}
	}
	return []string{"config", "config/connection", "config/root"}
}
