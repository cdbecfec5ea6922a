package expiration

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// DefaultWorkers is the maximum number of simultaneous calls to all targets. Slow calls and lock-outs do not count; see MaxSlow
// and MaxBatches.
const DefaultWorkers = 128

// Limits of the pauses of the loop.
const (
	tick       = 50 * time.Millisecond // the longest sleep
	firstPause = 20 * time.Millisecond // after a proposal that failed; doubles each time
	longPause  = time.Second
)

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
	cfg     Config
	metrics *metrics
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
	r := &run{
		Config: s.cfg, metrics: s.metrics,
		busy: InProgress{Leases: map[string]bool{}, Mounts: map[string]int{}, Sweeps: map[uint64]int{},
			Calls: map[lease.Endpoint]int{}, Targets: map[lease.Endpoint]*Target{}, Rates: map[string]*Rate{},
			Turns: map[lease.Endpoint]uint64{}, LockOuts: map[lease.Endpoint]*LockOut{},
			CanLockOut: s.canLockOut, Workers: s.cfg.Workers},
		// Every task sends once, so with this capacity no task ever blocks.
		done: make(chan func(), s.cfg.Workers+MaxSlow+MaxSweeps+MaxBatches+5),
	}
	r.takeOver()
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
		case settle := <-r.done:
			r.settle(settle)
		case <-timer.C:
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		timer.Reset(r.step(ctx))
	}
}

func (s *Scheduler) canLockOut(mountType string) bool {
	_, ok := s.cfg.Backends.Disabler(mountType)
	return ok
}

// run is one leadership. Its fields belong to the goroutine of Run. Tasks send their outcomes through done.
type run struct {
	Config
	metrics *metrics
	busy    InProgress
	tasks   sync.WaitGroup
	done    chan func()
	quick   []call // calls that are not slow yet, the oldest first
	turn    uint64 // the last in busy.Turns

	unrecordedEnds   []chan struct{} // see expectEnds
	unrecordedSweeps []func()        // see afterExpire

	failures int        // proposals in a row that had no effect
	until    lease.Time // nothing new is proposed before this time
}

// settle processes the outcomes of all tasks that have ended by now, beginning with first.
func (r *run) settle(first func()) {
	for settle := first; ; {
		settle()
		select {
		case settle = <-r.done:
		default:
			return
		}
	}
}

// step starts what the plan contains and returns how long to sleep.
func (r *run) step(ctx context.Context) time.Duration {
	now := r.Now()
	if now < r.until {
		return min(r.until.Sub(now), tick)
	}
	var todo Todo
	requested := r.State.TakeRequestedRetries()
	r.probeRecovered(now)
	r.noteSlow(now)
	r.forgetIdleRates(now)
	r.State.Read(func(v *fsm.View) {
		r.updateTargets(now, v, requested)
		r.updateLockOuts(v)
		r.forgetTurns(v)
		todo = Plan(now, v, &r.busy)
	})
	r.busy.LastExpireMount, r.busy.LastClaimMount = todo.LastExpireMount, todo.LastClaimMount
	if len(todo.Expire) > 0 {
		r.expire(ctx, todo.Expire)
	}
	for _, b := range todo.Batches {
		r.lockOut(ctx, b)
	}
	if len(todo.Claim) > 0 {
		r.claim(ctx, todo.Claim, todo.ClaimTimeout)
	}
	for _, sweep := range todo.Sweeps {
		r.sweep(ctx, sweep)
	}
	if todo.Tick {
		r.busy.Ticking = true
		r.propose(ctx, &command.Tick{}, func(fsm.Result, error) { r.busy.Ticking = false })
	}
	if todo.Retry != nil {
		r.retry(ctx, todo.Retry)
	}
	if todo.Report != nil {
		r.report(ctx, todo.Report)
	}
	if todo.Wake > now {
		return min(todo.Wake.Sub(now), tick)
	}
	return tick // what is due is under way or waits for a slot, and the loop wakes when a task ends
}

// propose commits cmd in a task of its own. The loop then calls settle with the outcome.
func (r *run) propose(ctx context.Context, cmd fsm.Command, settle func(fsm.Result, error)) {
	r.tasks.Add(1)
	go func() {
		defer r.tasks.Done()
		res, err := r.commit(ctx, cmd)
		r.done <- func() {
			if err != nil {
				r.Log.Debug("proposal", "command", cmd.ProtoReflect().Descriptor().Name(), "err", err)
			}
			r.pace(err == nil || (!isUnknown(err) && !errors.Is(err, lease.ErrStaleEpoch)))
			settle(res, err)
		}
	}()
}

// commit proposes cmd unless ctx has ended.
func (r *run) commit(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if err := ctx.Err(); err != nil {
		return fsm.Result{}, err
	}
	return r.Proposer.Propose(ctx, cmd)
}

// isUnknown reports whether, according to err, a proposal did not happen or may have happened.
func isUnknown(err error) bool {
	code := lease.CodeOf(err)
	return code == lease.Unavailable || code == lease.Uncertain
}

// pace makes the loop pause, longer each time, while its proposals have no effect. It does not guess whether a proposal was
// applied: the next plan looks at the state.
func (r *run) pace(well bool) {
	if well {
		r.failures = 0
		return
	}
	r.until = r.Now().Add(backoff.Delay(firstPause, longPause, r.failures))
	r.failures++
}

func (r *run) expire(ctx context.Context, refs []*command.Ref) {
	r.busy.Expiring = true
	recorded := r.expectEnds()
	r.propose(ctx, &command.Expire{Epoch: r.Epoch(), Leases: refs}, func(res fsm.Result, err error) {
		defer recorded()
		r.busy.Expiring = false
		if err == nil {
			r.pace(res.Count > 0) // zero: all leases were renewed or ended in the meantime, or log time does not advance
			r.metrics.ended(res.Ended, r.Now())
			r.Log.Debug("leases expired", "count", res.Count)
			r.recordEnded(res, lease.CauseExpired, 0)
		}
		r.recordSweeps()
	})
}

func (r *run) sweep(ctx context.Context, sweep *command.Sweep) {
	sweep.Epoch = r.Epoch()
	r.busy.Sweeps[sweep.Job]++
	recorded := r.expectEnds()
	r.propose(ctx, sweep, func(res fsm.Result, err error) {
		if r.busy.Sweeps[sweep.Job]--; r.busy.Sweeps[sweep.Job] == 0 {
			delete(r.busy.Sweeps, sweep.Job)
		}
		r.afterExpire(func() {
			defer recorded()
			if err == nil && res.Job != nil {
				r.recordEnded(res, res.Job.Cause, res.Job.ID)
			}
		})
		if err == nil && res.Job != nil && res.Job.State != lease.JobSweeping {
			j := res.Job
			r.Log.Info("revocation job swept", "job", j.ID, "selector", j.Selector.Kind.String(), "cause", j.Cause,
				"total", j.Total, "done", j.Done, "left", j.Left())
		}
	})
}

// claim proposes attempts and starts a worker for each that is granted. If the response is lost, the claimed leases are due again
// when the claim times out or a new leader takes over.
func (r *run) claim(ctx context.Context, claims []Claim, timeout time.Duration) {
	cmd := &command.Claim{Epoch: r.Epoch(), Timeout: int64(timeout)}
	for _, c := range claims {
		cmd.Ids = append(cmd.Ids, c.ID)
		r.busy.Leases[c.ID] = true
		r.takeSlot(c.Endpoint)
	}
	r.busy.Claiming = true
	r.propose(ctx, cmd, func(res fsm.Result, err error) {
		r.busy.Claiming = false
		granted := map[string]*lease.Lease{}
		if err == nil {
			r.pace(len(res.Leases) > 0)
			for _, l := range res.Leases {
				granted[l.ID] = l
			}
		}
		for _, c := range claims {
			if l := granted[c.ID]; l != nil {
				r.begin(c)
				r.work(ctx, l, timeout)
			} else {
				r.release(c.ID, c.Endpoint)
			}
		}
	})
}

// call is a running call to a target.
type call struct {
	lease string
	begun lease.Time
}

// noteSlow frees the workers of calls that have become slow.
func (r *run) noteSlow(now lease.Time) {
	for len(r.quick) > 0 && r.quick[0].begun.Add(slowAfter) <= now {
		r.quick = r.quick[1:]
		r.busy.Slow++
	}
}

// ended updates the counts after a call has ended. A call that is not among the quick ones was slow.
func (r *run) ended(id string) {
	at := slices.IndexFunc(r.quick, func(c call) bool { return c.lease == id })
	if at < 0 {
		r.busy.Slow--
		return
	}
	r.quick = slices.Delete(r.quick, at, at+1)
}

// work starts a worker for a claimed lease.
func (r *run) work(ctx context.Context, l *lease.Lease, timeout time.Duration) {
	r.quick = append(r.quick, call{l.ID, r.Now()})
	a := attempt{run: r, lease: l, timeout: timeout, earlierEnds: slices.Clone(r.unrecordedEnds)}
	r.tasks.Add(1)
	go func() {
		defer r.tasks.Done()
		out := r.revoke(ctx, a)
		r.done <- func() {
			r.ended(l.ID)
			r.release(l.ID, l.Endpoint())
			r.noteOutcome(out)
		}
	}()
}

// release frees a lease's slot.
func (r *run) release(id string, e lease.Endpoint) {
	delete(r.busy.Leases, id)
	r.freeSlot(e)
}
