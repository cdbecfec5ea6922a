package expiration_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

func anyType(string) bool { return true }

func TestLockOutWaitsForABacklog(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}), fakeMount("b", lease.MountConfig{}))
	p.revoking("a/creds", 65)
	p.revoking("b/creds", 64)
	busy := &expiration.InProgress{CanLockOut: anyType}
	if got := p.plan(busy).Batches; len(got) != 1 || len(got[0].IDs) != 65 {
		t.Errorf("batches %v, want one with all leases of a", got)
	}
}

func TestLockOutLeavesTheBacklogOfAPacedJob(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}))
	p.add("a/creds", 200, time.Hour)
	job := p.do(revokeAll(false))[0].Job.ID
	p.do(&command.PaceJob{Job: job, Rate: 10}, &command.Sweep{Epoch: 1, Job: job, Limit: 500})
	p.advance(10 * time.Second)
	if got := p.plan(&expiration.InProgress{CanLockOut: anyType}).Batches; len(got) != 1 || len(got[0].IDs) != 3 {
		t.Errorf("batches %v, want one with the 3 leases that have just become due", got)
	}
}

// TestPlansOfLockOuts: in random states, batches keep all limits, have no lease twice, and have only what a Claim would get.
func TestPlansOfLockOuts(t *testing.T) {
	seed, planned := testseed.Get(t), 0
	for run := range uint64(testsize.Pick(200, 600)) {
		rng := rand.New(rand.NewPCG(seed, run))
		conf := lease.MountConfig{RevokeConcurrency: 1 + rng.IntN(3), RevokeRate: rng.IntN(2) * rng.IntN(20)}
		p := randomBacklog(t, rng, conf)
		lo, running := new(expiration.LockOut), id("a/creds", rng.IntN(backlogSize))
		var all []string

		for range 10 {
			target := &expiration.Target{Open: rng.IntN(8) == 0}
			used := &expiration.Rate{Credentials: slices.Repeat([]lease.Time{p.now}, rng.IntN(5))}
			calls := rng.IntN(conf.RevokeConcurrency + 1)
			todo := p.plan(&expiration.InProgress{
				CanLockOut: anyType, LockOuts: map[lease.Endpoint]*expiration.LockOut{atA: lo}, Targets: targets{atA: target},
				Leases: map[string]bool{running: true}, Mounts: map[string]int{"a": calls}, Rates: map[string]*expiration.Rate{"a": used},
			})

			var ids []string
			for _, b := range todo.Batches {
				ids, lo.Passed = append(ids, b.IDs...), b.Passed
			}
			switch {
			case calls+len(todo.Claim)+min(len(ids), 1) > conf.RevokeConcurrency:
				t.Fatalf("run %d: %+v needs too many slots", run, todo)
			case conf.RevokeRate > 0 && len(ids)+len(todo.Claim) > max(conf.RevokeRate-len(used.Credentials), 0):
				t.Fatalf("run %d: %+v exceeds the rate", run, todo)
			case len(ids) > 0 && target.Open, slices.Contains(ids, running):
				t.Fatalf("run %d: %+v despite an open breaker or a running attempt", run, todo)
			}
			all = append(all, ids...)
		}

		for _, claim := range []fsm.Command{&command.ClaimLockOut{Epoch: 1, Ids: all}, &command.Claim{Epoch: 1, Ids: all, Timeout: 1}} {
			if got := len(p.do(claim)[0].Leases); got != len(all) {
				t.Fatalf("run %d: %T gets %d of the %d leases %v", run, claim, got, len(all), all)
			}
		}
		planned += min(len(all), 1)
	}

	if planned < 20 {
		t.Errorf("only %d runs had a batch", planned)
	}
}

const backlogSize = 40

// randomBacklog returns a state whose leases are in all stages of their revocation.
func randomBacklog(t *testing.T, rng *rand.Rand, conf lease.MountConfig) *planner {
	p := newPlanner(t, fakeMount("a", conf))
	p.do(reserve("a/creating/0", time.Hour))
	p.add("a/creds", backlogSize, time.Hour)
	job := p.do(revokeAll(false))[0].Job.ID

	for range 40 {
		p.now = p.now.Add(time.Duration(rng.IntN(3)) * 20 * time.Millisecond)
		one := []string{id("a/creds", rng.IntN(backlogSize))}
		var sweeping bool
		p.state.Read(func(v *fsm.View) { sweeping = len(v.SweepingJobs(1)) > 0 })
		switch n := rng.IntN(20); {
		case n == 0:
			p.do(&command.FreezeMount{Id: "a", Reason: "test", Duration: int64(100 * time.Millisecond)})
		case n == 1:
			p.do(&command.PaceJob{Job: job, Paused: rng.IntN(3) == 0, Rate: rng.Uint32N(2) * 50})
		case n < 6:
			for _, l := range p.do(&command.Claim{Epoch: 1, Ids: one, Timeout: int64(time.Minute)})[0].Leases {
				p.do(&command.Fail{Id: l.ID, Claim: l.Ending.Claim, RetryAfter: rng.Int64N(int64(time.Second))})
			}
		case n < 10 && sweeping:
			p.do(&command.Sweep{Epoch: 1, Job: job, Limit: 1 + rng.Uint32N(8)})
		default:
			p.do(&command.Revoke{Ids: one, Cause: "revoked", Force: rng.IntN(4) == 0})
		}
	}

	return p
}
