package expiration_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// callTime is how long each call to a disabler takes.
const callTime = 40 * time.Millisecond

// disabler is a target that can lock out. It records when each credential has stopped working.
type disabler struct {
	backend.Target
	r       *rig
	refuses func(ctx context.Context) (bool, error) // whether a batch disables nothing; may be nil

	afterwards error // the error of a batch that has disabled everything

	mu            sync.Mutex // guards the fields below
	dead          map[string]time.Time
	offered       map[string]int // how many batches had a lease
	inCall        map[string]bool
	attempts      []time.Time
	running, most int // calls
}

// withDisabler gives the mount a/ n leases that expire in a minute.
func (r *rig) withDisabler(n int, conf lease.MountConfig) *disabler {
	r.must(&command.TuneMount{Id: "a", Config: fsm.ConfigRecord(conf)})
	for i := range n {
		r.target(id("a/creds", i), time.Minute)
	}
	return &disabler{Target: r.backend, r: r, dead: map[string]time.Time{}, offered: map[string]int{}, inCall: map[string]bool{}}
}

func (d *disabler) use(c *expiration.Config) { c.Backends = backend.NewRegistry(d.r.backend.With(d)) }

func (d *disabler) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *disabler) enter(batch ...*backend.Destruction) (leave func()) {
	mark := func(inCall bool, calls int) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.running += calls
		d.most = max(d.most, d.running)
		for _, one := range batch {
			if d.inCall[one.LeaseID] == inCall {
				d.r.t.Errorf("%s is in two calls at once", one.LeaseID)
			}
			d.inCall[one.LeaseID] = inCall
		}
	}
	mark(true, 1)
	return func() { mark(false, -1) }
}

func (d *disabler) kill(batch ...*backend.Destruction) {
	d.locked(func() {
		for _, one := range batch {
			if d.dead[one.LeaseID].IsZero() {
				d.dead[one.LeaseID] = time.Now()
			}
		}
	})
	time.Sleep(callTime)
}

func (d *disabler) Destroy(ctx context.Context, one *backend.Destruction) error {
	defer d.enter(one)()
	d.locked(func() { d.attempts = append(d.attempts, time.Now()) })
	err := d.Target.Destroy(ctx, one)
	if err == nil {
		d.kill(one)
	}
	return err
}

func (d *disabler) LockOut(ctx context.Context, batch []*backend.Destruction) (int, error) {
	defer d.enter(batch...)()
	d.locked(func() {
		for _, one := range batch {
			d.offered[one.LeaseID]++
		}
	})
	if d.refuses != nil {
		if refused, err := d.refuses(ctx); refused {
			return 0, err
		}
	}
	d.kill(batch...)
	return len(batch), d.afterwards
}

func (d *disabler) deaths() (times []time.Time) {
	d.locked(func() { times = slices.SortedFunc(maps.Values(d.dead), time.Time.Compare) })
	return times
}

func (d *disabler) wantDeadAfter(wait time.Duration, want int) {
	d.r.t.Helper()
	time.Sleep(wait)
	if got := len(d.deaths()); got != want {
		d.r.t.Errorf("%d credentials have stopped working after %s, want %d", got, wait, want)
	}
}

func revokeAll(force bool) *command.OpenJob {
	return &command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a"}, Cause: "revoked", Force: force}
}

func TestLockOutComesFirst(t *testing.T) {
	const n = 1100
	for name, end := range map[string]func(r *rig){
		"a prefix": func(r *rig) { r.must(revokeAll(false)) },
		"by force": func(r *rig) { r.must(revokeAll(true)) },
		"expiry":   func(*rig) { time.Sleep(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withDisabler(n, lease.MountConfig{})
				r.lead(2, d.use)

				end(r)
				d.wantDeadAfter(8*callTime, n)
				r.waitEmpty("a", n/lease.DefaultRevokeConcurrency*callTime)

				if most := slices.Max(slices.Collect(maps.Values(d.offered))); most != 1 {
					t.Errorf("a lease was in %d batches, want 1", most)
				}
				if len(d.attempts) != n {
					t.Errorf("%d leases were destroyed, want %d", len(d.attempts), n)
				}
				if d.most != lease.DefaultRevokeConcurrency {
					t.Errorf("%d calls ran at once, want %d", d.most, lease.DefaultRevokeConcurrency)
				}
				if !strings.Contains(r.logs(), "credentials locked out") {
					t.Error("no batch was logged")
				}
			})
		})
	}
}

func TestAttemptsMakeRoomForBatches(t *testing.T) {
	bubble(t, func(r *rig) {
		d := r.withDisabler(expiration.MaxBatch+100, lease.MountConfig{})
		r.must(&command.FreezeMount{Id: "a", Reason: "test", Duration: int64(time.Second)}, revokeAll(false))
		r.lead(2, d.use)
		d.wantDeadAfter(time.Second+callTime/2, expiration.MaxBatch+1)
	})
}

func TestLockOutSharesASingleSlot(t *testing.T) {
	bubble(t, func(r *rig) {
		d := r.withDisabler(2*expiration.MaxBatch+10, lease.MountConfig{RevokeConcurrency: 1})
		stop := r.lead(2, d.use)
		r.must(revokeAll(false))
		d.wantDeadAfter(5*callTime/2, 2*expiration.MaxBatch)
		stop()

		if d.most != 1 {
			t.Errorf("%d calls at once, want 1", d.most)
		}
		if len(d.attempts) != 1 {
			t.Errorf("%d attempts between two batches, want 1", len(d.attempts))
		}
	})
}

// batchFailures are the ways in which a batch disables nothing.
var batchFailures = map[string]func(context.Context) (bool, error){
	"it skips all": func(context.Context) (bool, error) { return true, nil },
	"it fails":     func(context.Context) (bool, error) { return true, errors.New("refused") },
	"it panics":    func(context.Context) (bool, error) { panic("a bug") },
	"it hangs": func(ctx context.Context) (bool, error) {
		<-ctx.Done()
		return true, ctx.Err()
	},
}

func TestAFailedLockOutCountsAgainstNothing(t *testing.T) {
	for name, refuses := range batchFailures {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withDisabler(600, lease.MountConfig{})
				d.refuses = refuses
				r.lead(2, d.use)
				r.must(revokeAll(false))
				r.waitEmpty("a", 7*time.Second)

				_, failures := proposed[*command.Fail](r)
				_, reports := proposed[*command.SetMountHealth](r)
				if len(d.offered) == 0 {
					t.Error("no lease was in a batch, want some")
				}
				if len(failures)+len(reports) > 0 {
					t.Errorf("got the failures %v and the reports %v, want neither", failures, reports)
				}
			})
		})
	}
}

// TestLockOutKeepsTheRate: the attempts of this mount manage 100 a second.
func TestLockOutKeepsTheRate(t *testing.T) {
	const n = 400
	for name, c := range map[string]struct {
		rate       int
		refuses    string
		dead, gone time.Duration
	}{
		"it is faster than attempts":  {200, "", 1200 * time.Millisecond, 4200 * time.Millisecond},
		"a credential counts once":    {50, "", 8 * time.Second, 8 * time.Second},
		"what is skipped is free":     {50, "it skips all", 8 * time.Second, 8 * time.Second},
		"failures cost only a second": {50, "it fails", 9 * time.Second, 9 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withDisabler(n, lease.MountConfig{RevokeRate: c.rate, RevokeConcurrency: 4})
				d.refuses = batchFailures[c.refuses]
				r.lead(2, d.use)

				r.must(revokeAll(false))
				d.wantDeadAfter(c.dead, n)
				r.waitEmpty("a", c.gone-c.dead)

				for what, times := range map[string][]time.Time{"credentials": d.deaths(), "attempts": d.attempts} {
					for i := c.rate; i < len(times); i++ {
						if took := times[i].Sub(times[i-c.rate]); took < time.Second {
							t.Fatalf("%d %s in %s", c.rate+1, what, took)
						}
					}
				}
			})
		})
	}
}

func TestALaggingReplicaDoesNotStopBatchesAtARate(t *testing.T) {
	const n, rate = 800, 200
	bubble(t, func(r *rig) {
		d := r.withDisabler(n, lease.MountConfig{RevokeRate: rate, RevokeConcurrency: 2})
		d.afterwards = errors.New("at a replica: it lags behind")
		r.lead(2, d.use)
		r.must(revokeAll(false))
		d.wantDeadAfter(900*time.Millisecond, rate)
		d.wantDeadAfter(3*time.Second, n)
	})
}

// TestLockOutGoesOnAfterAnObstacle: the obstacle arises between a batch's plan and its claim.
func TestLockOutGoesOnAfterAnObstacle(t *testing.T) {
	const n = 300
	for name, obstruct := range map[string]func(r *rig, d *disabler, job uint64) (remove func()){
		"a freeze": func(r *rig, _ *disabler, _ uint64) func() {
			r.must(&command.FreezeMount{Id: "a", Reason: "test"})
			return func() { r.must(&command.ThawMount{Id: "a"}) }
		},
		"a pause": func(r *rig, _ *disabler, job uint64) func() {
			r.must(&command.PaceJob{Job: job, Paused: true})
			return func() { r.must(&command.PaceJob{Job: job}) }
		},
		"a restore": func(r *rig, _ *disabler, _ uint64) func() {
			r.restore(r.snapshot(r.state))
			return func() { r.must(&command.ReleaseHold{}) }
		},
		"a new leader": func(r *rig, d *disabler, _ uint64) func() {
			r.depose()
			return func() { r.lead(9, d.use) }
		},
		"an outage": func(r *rig, d *disabler, _ uint64) func() {
			repair, until := r.down(), time.Now().Add(time.Second)
			d.locked(func() {
				d.refuses = func(context.Context) (bool, error) { return time.Now().Before(until), errors.New("down") }
			})
			return func() {
				repair()
				r.must(&command.RetryRevocations{Ids: []string{id("a/creds", 0)}})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withDisabler(n, lease.MountConfig{RevokeConcurrency: 2})
				job := r.must(revokeAll(false))[0].Job.ID
				r.must(&command.Sweep{Epoch: 1, Job: job, Limit: 2 * n})
				r.latency = time.Millisecond
				r.lead(2, d.use)
				time.Sleep(r.latency / 2)

				remove := obstruct(r, d, job)
				d.wantDeadAfter(2*time.Second, 0)
				remove()
				d.wantDeadAfter(time.Second, n)
			})
		})
	}
}
