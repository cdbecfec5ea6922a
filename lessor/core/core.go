// Package core combines the parts of a node that carry out requests, and initializes the cluster.
package core

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/keylock"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/periodic"
	"github.com/leasehold/leasehold/lessor/quotas"
	"github.com/leasehold/leasehold/lessor/reconcile"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// maxLockCallers limits the calls that wait for or hold a lock of the Core's keylock.Locks.
const maxLockCallers = 4096

// Config configures a Core. All fields without a default must be set.
type Config struct {
	State    *fsm.State
	Proposer replica.Proposer
	Memory   replica.Memory   // refuses writes when memory is low; nil for no limit
	Now      replica.Clock    // returns this node's log time
	Wall     func() time.Time // returns wall time, for comparisons with the clocks of targets and clients
	Backends backend.Registry
	SealKey  *seal.StaticKey // wraps the keyring of a new cluster; Barrier.SetSealKeys can add others
	Rand     io.Reader       // the source of randomness, safe for concurrent use; nil for crypto/rand
	Log      *slog.Logger    // nil for no log
	DevMode  bool            // passed on to backends

	// IntentDeadline is how long an intent may stay pending; 0 for lessor.DefaultIntentDeadline.
	IntentDeadline time.Duration
	Metrics        *telemetry.Registry // nil for no metrics

	// ClusterID returns the ID in the members' data before the cluster is initialized, "" if there is none. It may be nil.
	ClusterID func() string
	// ClusterName is the name that Init gives the cluster, unless its caller gives one. If both are empty, a name is made up.
	ClusterName string

	// Snapshot saves a scheduled snapshot at once and waits for it. It is nil if there is no schedule.
	Snapshot func(context.Context) error
	// Audit writes events to the audit log without waiting. It may be nil.
	Audit func(...audit.Event)
	// Calls records the last call to each target. If it is nil, the Core gets a new log.
	Calls *backend.CallLog
}

// Core carries out requests. Its parts are safe for concurrent use.
type Core struct {
	Lessor *lessor.Lessor
	Router *engines.Router

	Tokens   *tokens.Store
	Roles    *tokens.Roles
	Wrapping *tokens.Wrapping

	Mounts       *mounts.Table
	Namespaces   *mounts.Namespaces
	Policies     *mounts.Policies
	AuditDevices *mounts.AuditDevices

	Quotas      *quotas.Rules
	QuotaKeeper *quotas.Keeper

	Reconciler *reconcile.Reconciler
	Periodic   *periodic.Loop

	Barrier       *barrier.Barrier
	Resealer      *barrier.Resealer
	SealKeyChange *barrier.SealKeyChange
	Calls         *backend.CallLog

	replica     *replica.Replica
	clusterID   func() string // returns the ID in the members' data; may be nil
	clusterName string        // the name that Init gives the cluster if its caller gives none
}

// New returns a Core. It creates the parts in the order in which they depend on each other.
func New(c Config) *Core {
	c.setDefaults()
	backends := c.Backends.WithDrill(c.State.IsDrill).WithCalls(c.Calls)

	// These parts are shared by those that carry out requests.
	r := &replica.Replica{State: c.State, Proposer: c.Proposer, Now: c.Now, Rand: c.Rand, Memory: c.Memory}
	b := barrier.New(r, c.SealKey)
	locks := keylock.New(maxLockCallers)
	rotations := engines.NewRotationLog(r, c.Audit, c.Log, c.Metrics)
	router := engines.NewRouter(r, b, backends, c.DevMode, c.Snapshot, rotations, c.Wall)
	quotaKeeper := quotas.New(r, c.Log, c.Metrics)
	tokenStore := tokens.New(r, b, router, quotaKeeper, c.Wall, c.Metrics)

	reconciler := reconcile.New(reconcile.Config{
		Replica:        r,
		Barrier:        b,
		Router:         router,
		Backends:       backends,
		Locks:          locks,
		Wall:           c.Wall,
		Log:            c.Log,
		IntentDeadline: c.IntentDeadline,
	})

	// The loop runs the router's jobs, and the router tells the loop of changes. So the router gets its callback afterwards.
	jobs := append(router.Jobs(), reconciler.Job(), reconciler.ProbeJob(), reconciler.DifferencesJob(), reconciler.UnwatchedJob())
	loop := periodic.New(r, c.Log, jobs, router.Rotators())
	loop.Register(c.Metrics)
	reconciler.Register(c.Metrics)
	router.OnChange(loop.Changed)

	leases := lessor.New(lessor.Config{
		Replica:        r,
		Barrier:        b,
		Router:         router,
		Backends:       backends,
		Locks:          locks,
		Quotas:         quotaKeeper,
		Wall:           c.Wall,
		Log:            c.Log,
		Metrics:        c.Metrics,
		IntentDeadline: c.IntentDeadline,
	})

	return &Core{
		Lessor:        leases,
		Router:        router,
		Tokens:        tokenStore,
		Roles:         tokens.NewRoles(r, b),
		Wrapping:      tokens.NewWrapping(r, b, tokenStore, c.Log),
		Mounts:        mounts.NewTable(r, backends, locks, loop.Changed),
		Namespaces:    mounts.NewNamespaces(r, locks),
		Policies:      mounts.NewPolicies(r),
		AuditDevices:  mounts.NewAuditDevices(r, b),
		Quotas:        quotas.NewRules(r),
		QuotaKeeper:   quotaKeeper,
		Reconciler:    reconciler,
		Periodic:      loop,
		Barrier:       b,
		Resealer:      barrier.NewResealer(r, b, c.Log),
		SealKeyChange: barrier.NewSealKeyChange(r, b, c.Log),
		Calls:         c.Calls,

		replica:     r,
		clusterID:   c.ClusterID,
		clusterName: c.ClusterName,
	}
}

// setDefaults fills in the optional fields that are not set.
func (c *Config) setDefaults() {
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.IntentDeadline == 0 {
		c.IntentDeadline = lessor.DefaultIntentDeadline
	}
	if c.Metrics == nil {
		c.Metrics = telemetry.New("")
	}
	if c.Calls == nil {
		c.Calls = NewCallLog(c.State, c.Now)
	}
}

// NewCallLog returns a log for the calls to the targets of a state's mounts.
func NewCallLog(state *fsm.State, now replica.Clock) *backend.CallLog {
	// The log uses this to drop what it knows about mounts and connections that are gone.
	endpointExists := func(mountID, connection string) (exists bool) {
		state.Read(func(v *fsm.View) {
			exists = v.Mount(mountID) != nil
			if exists && connection != "" {
				_, exists = v.Entry(mountID, connection)
			}
		})
		return exists
	}
	return backend.NewCallLog(now, endpointExists)
}

// NewCallID returns the ID for a call that is continued after a failover.
func (c *Core) NewCallID() (uint64, error) { return c.replica.NewCallID() }
