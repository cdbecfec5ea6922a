package lessor

import (
	"context"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/keylock"
	"github.com/leasehold/leasehold/lessor/quotas"
	"github.com/leasehold/leasehold/lessor/replica"
)

// These are the time limits of one request.
const (
	// DefaultIntentDeadline is how long an intent may stay pending before the leader destroys what may have been created
	// for it.
	DefaultIntentDeadline = 2 * time.Minute
	// targetTimeout limits one call to a target.
	targetTimeout = 30 * time.Second
	// cleanupTimeout limits the proposal that rolls back a failed issue.
	cleanupTimeout = 10 * time.Second
)

// Config configures a Lessor. All fields must be set.
type Config struct {
	Replica  *replica.Replica
	Barrier  *barrier.Barrier
	Router   *engines.Router
	Backends backend.Registry
	Locks    *keylock.Locks // the locks of single leases, which are held during calls to their targets
	Quotas   *quotas.Keeper
	Wall     func() time.Time // returns the wall time, for expiry times that targets enforce with their own clocks
	Log      *slog.Logger
	Metrics  *telemetry.Registry
	// IntentDeadline is how long an intent may stay pending. Creating a credential may take at most half of it, so that
	// nothing is created after the deadline.
	IntentDeadline time.Duration
}

// Lessor issues, renews, revokes and looks up leases. It is safe for concurrent use.
type Lessor struct {
	replica  *replica.Replica
	barrier  *barrier.Barrier
	router   *engines.Router
	backends backend.Registry
	locks    *keylock.Locks
	quotas   *quotas.Keeper
	wall     func() time.Time
	log      *slog.Logger
	metrics  *metrics

	intentDeadline time.Duration
	createTimeout  time.Duration // limits the call that creates a credential
}

// New returns a Lessor.
func New(c Config) *Lessor {
	return &Lessor{
		replica:        c.Replica,
		barrier:        c.Barrier,
		router:         c.Router,
		backends:       c.Backends,
		locks:          c.Locks,
		quotas:         c.Quotas,
		wall:           c.Wall,
		log:            c.Log,
		metrics:        newMetrics(c.Metrics, c.Replica, c.Backends),
		intentDeadline: c.IntentDeadline,
		createTimeout:  min(targetTimeout, c.IntentDeadline/2),
	}
}

// callTarget makes a call to the target of a mount, and traces it as operation. If this node stops leading, the call ends with
// lease.ErrNotLeader (guarantee S24).
func (l *Lessor) callTarget(
	ctx context.Context, operation string, mount *lease.Mount, timeout time.Duration, call func(context.Context) error,
) error {
	leading, stop := l.replica.WhileLeading(ctx)
	defer stop()

	// A node that does not lead any more must not begin a call.
	if context.Cause(leading) == lease.ErrNotLeader {
		return lease.ErrNotLeader
	}

	ctx, cancel := context.WithTimeout(leading, timeout)
	defer cancel()

	ctx, span := telemetry.BeginBackend(ctx, operation, mount.Type)
	err := call(ctx)
	span.End(err != nil)

	// The backend only saw its context end. The caller needs to know that the reason was the loss of leadership.
	if err != nil && context.Cause(leading) == lease.ErrNotLeader {
		return lease.ErrNotLeader
	}
	return err
}
