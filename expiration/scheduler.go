package expiration

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// DefaultWorkers is the default for Config.Workers, the maximum number of simultaneous calls to all targets. Slow calls and lock-outs do
// not count; see MaxSlow and MaxBatches.
const DefaultWorkers = 128

// Limits of the pauses of the loop.
const (
	tick       = 50 * time.Millisecond // the longest sleep
	firstPause = 20 * time.Millisecond // the pause after a failed proposal, which doubles with each further one
	longPause  = time.Second           // the longest such pause
)

// singleProposals is the number of commands of which only one can be outstanding: Expire, Claim, Tick, RetryRevocations and
// SetMountHealth.
const singleProposals = 5

// Proposer commits commands. Its errors are of type *lease.Error: Unavailable if nothing happened, Uncertain if the command may have been
// applied, otherwise the reason why the command was refused.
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
	Now      func() lease.Time // returns the log time
	Epoch    func() uint64     // returns the raft term in which this node leads
	Backends backend.Registry
	Secrets  Secrets
	Audit    Recorder // the audit log; if it is nil, nothing is recorded

	Log     *slog.Logger        // the server's log; nil for slog.Default
	Rand    func() float64      // returns a number in [0, 1), for jitter; nil for math/rand
	Workers int                 // the limit of simultaneous calls; 0 for DefaultWorkers
	Metrics *telemetry.Registry // where the metrics are registered; if it is nil, they are not exported
	Tracer  *telemetry.Tracer   // traces the attempts; may be nil
}

// Scheduler does the timed work of a leader. The same value can be used for one leadership after another.
type Scheduler struct {
	cfg       Config
	metrics   *metrics
	throttled throttleWatch // the leases that targets keep throttling; see Throttled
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

	// While the cluster is a drill, no backend may reach its target.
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

	// The loop makes a plan whenever the state asks for one, a task ends, or the sleep is over. The first plan is made at once.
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

// newRun returns the empty memory for one leadership.
func (s *Scheduler) newRun() *run {
	calls := fair.New(fair.Config{Size: int64(s.cfg.Workers + MaxSlow)})
	batches := fair.New(fair.Config{Size: MaxBatches})
	destroying := fair.New(fair.Config{Size: MaxDestroyingBatches})

	// Every task sends one callback. With room for as many as can run at once, no task blocks, even after the loop has returned.
	maxTasks := calls.Most() + batches.Most() + destroying.Most() + MaxSweeps + singleProposals

	return &run{
		Config:    s.cfg,
		metrics:   s.metrics,
		throttled: &s.throttled,
		done:      make(chan func(), maxTasks),
		jobs:      sweepingJobs{byTenant: map[string]ordered.Set[uint64]{}},
		busy: InProgress{
			Leases:       map[string]bool{},
			Mounts:       map[string]int{},
			Calls:        map[lease.Endpoint]int{},
			Turns:        map[lease.Endpoint]uint64{},
			Sweeps:       map[uint64]int{},
			Streaks:      map[lease.Endpoint]Streaks{},
			Targets:      map[lease.Endpoint]*Target{},
			Rates:        map[string]*Rate{},
			LockOuts:     map[lease.Endpoint]*LockOut{},
			BatchLimit:   batches,
			DestroyLimit: destroying,
			CanLockOut:   s.canLockOut,
			Workers:      s.cfg.Workers,
			Slow:         map[string]int{},
			CallLimit:    calls,
		},
	}
}

// canLockOut reports whether the backend of a type of mount can disable credentials in batches.
func (s *Scheduler) canLockOut(mountType string) bool {
	_, ok := s.cfg.Backends.Disabler(mountType)
	return ok
}
