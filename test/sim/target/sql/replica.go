package sql

import (
	"context"
	"net"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/test/sim/target"
)

const (
	replicaPort = "5001" // the port of Model.ReplicaAddr
	// atReplica ends the description of a call to that port.
	atReplica = " at the replica"
)

// IsAtReplica reports whether a call went to Model.ReplicaAddr.
func IsAtReplica(c target.Call) bool { return strings.HasSuffix(c.What, atReplica) }

// ReplicaAddr returns an entry for a connection's field replicas. It is a second port of the server, so it never lags, shares the
// server's faults, and has no sessions of applications.
func (m *Model) ReplicaAddr() string { return net.JoinHostPort(m.options.Name, replicaPort) }

// StayAtReplicas implements dialect.SQLServer.
func (p *pool) StayAtReplicas(ctx context.Context) {
	ping := func(ctx context.Context, r *sqldb.Replica) error { return r.DB.PingContext(ctx) }
	p.replicas.Stay(ctx, modelDialect{p.connector.flavour}, ping)
}
