package expiration

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// DefaultWorkers is the maximum number of simultaneous calls to all targets. Slow calls and lock-outs do not count; see MaxSlow
// and MaxBatches.
const DefaultWorkers = 128

// Limits of the pauses of the loop.
const (
	tick       = 50 * time.Millisecond // the longest sleep
	firstPause = 20 * time.Millisecond // after a proposal that failed; doubles each time, up to longPause
	longPause  = time.Second
)

// singleProposals is the number of commands of which only one can be outstanding: Expire, Claim, Tick, RetryRevocations and
// SetMountHealth.
const singleProposals = 5

// Proposer commits commands. Its errors are of type *lease.Error: Unavailable if nothing happened, Uncertain if the command may
// have been applied, otherwise the error with which the state machine refused it.
type Proposer interface {
	Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error)
}

// Secrets decrypts what backends need to destroy credentials.
type Secrets interface {
	// OpenInternal returns the data that the backend stored with the lease, nil if there is none.
	OpenInternal(l *lease.Lease) ([]byte, error)
	// Store returns a mount's configuration by the mount's UUID.
	Store(mountID string) backend.Store
}

// Config holds the dependencies and settings of a Scheduler. All fields up to Secrets are required.
type Config struct {
	State    *fsm.State
	Proposer Proposer
	Now      func() lease.Time // log time
	Epoch    func() uint64     // the raft term in which this node leads
	Backends backend.Registry
	Secrets  Secrets
	Audit    Recorder // nil: nothing is recorded

	Log     *slog.Logger        // nil: slog.Default
	Rand    func() float64      // in [0, 1), for jitter; nil: math/rand
	Workers int                 // 0: DefaultWorkers
	Metrics *telemetry.Registry // nil: no metrics
	Tracer  *telemetry.Tracer   // nil: nothing is traced
}

// Scheduler does the timed work of a leader. The same value can be used for one leadership after another.
type Scheduler struct {
	cfg       Config
	metrics   *metrics
	throttled throttleWatch
}

// New returns a Scheduler.
func New(cfg Config) *Scheduler {
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Float64
	}
	if cfg.Workers <= 0 {
		cfg.Workers = DefaultWorkers
	}
	if cfg.Metrics == nil {
		cfg.Metrics = telemetry.New("")
	}

	cfg.Backends = cfg.Backends.WithDrill(cfg.State.IsDrill)
	return &Scheduler{cfg: cfg, metrics: newMetrics(cfg.Metrics, cfg.State)}
}

// Run does the leader's work until ctx ends. It returns ctx's error after everything that it started has ended. Only one Run may
// be active at a time.
func (s *Scheduler) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	r := s.newRun()
	r.takeOver()
	defer s.throttled.reset()

	// These run from the last to the first. The audit events that are held back are written, and then the tasks are cancelled and
	// waited for.
	defer r.tasks.Wait()
	defer cancel()
	defer r.recordSweeps()

	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.cfg.State.WakeUps():
		case callback := <-r.done:
			r.runCallbacks(callback)
		case <-timer.C:
		}

		// select may have chosen another case although ctx has ended, and then nothing more may be started.
		if ctx.Err() != nil {
			return ctx.Err()
		}

		timer.Reset(r.step(ctx))
	}
}

func (s *Scheduler) newRun() *run {
	// Every task sends one callback. With room for as many as can run at once, no task blocks, even after the loop has returned.
	maxTasks := s.cfg.Workers + MaxSlow + MaxSweeps + MaxBatches + singleProposals

	return &run{
		Config:    s.cfg,
		metrics:   s.metrics,
		throttled: &s.throttled,
		done:      make(chan func(), maxTasks),
		busy: InProgress{
			Leases:     map[string]bool{},
			Mounts:     map[string]int{},
			Calls:      map[lease.Endpoint]int{},
			Turns:      map[lease.Endpoint]uint64{},
			Sweeps:     map[uint64]int{},
			Streaks:    map[lease.Endpoint]Streaks{},
			Targets:    map[lease.Endpoint]*Target{},
			Rates:      map[string]*Rate{},
			LockOuts:   map[lease.Endpoint]*LockOut{},
			CanLockOut: s.canLockOut,
			Workers:    s.cfg.Workers,
		},
	}
}

func (s *Scheduler) canLockOut(mountType string) bool {
	_, ok := s.cfg.Backends.Disabler(mountType)
	return ok
}
