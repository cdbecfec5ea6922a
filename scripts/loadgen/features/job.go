package features

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// usualClients is how many calls of a job run at once, unless it says otherwise.
const usualClients = 16

// job is a row of the table. In each turn, it makes a number of calls, which go through its steps. Only do is measured.
type job struct {
	name    string
	calls   int  // in a turn
	clients int  // how many calls run at once; 0 is usualClients
	single  bool // its calls would disturb each other, so a turn has one, whatever the flags say
	items   int  // if a call handles several items, the figures are for one of them

	needs []*fixture
	given step // prepares a call, before the turn; may be nil
	do    step
	check step // checks a call's answer and its effect, after the turn

	meter  meter // nil is atNodes
	waited bool  // the time that a call takes gets a row too

	// level is the feature level from which Leasehold has a feature that OpenBao lacks. It is 0 for what both have.
	level int
	// versus is another way to do the job. It is compared with do at the same cluster, in place of the peer.
	versus *alternative
}

// These are the values of job.level.
const (
	onlyLeasehold = 1
	since0_10     = 16
	noPeer        = math.MaxInt // for what does not depend on the nodes' build
)

type alternative struct {
	name string
	do   step
}

// fixture is what several jobs need at a cluster, such as a mount. It is set up once, and the variables that it keeps stay.
type fixture struct {
	name  string // identifies it
	setUp step
}

func needs(fixtures ...*fixture) []*fixture { return fixtures }

// contender is one way to do a job, at one cluster.
type contender struct {
	name string
	side *side
	do   step

	cpu, waits []float64 // for each round, in seconds: the CPU time for an item, and the median time of a call
}

// scaleCalls multiplies the number of calls.
func (j *job) scaleCalls(factor float64) {
	if !j.single {
		j.calls = max(int(float64(j.calls)*factor), 1)
	}
}

// contenders returns Leasehold, and what it is compared with, if there is anything.
func (j job) contenders(sides []*side) []*contender {
	ours := &contender{name: "Leasehold", side: sides[0], do: j.do}
	switch {
	case j.versus != nil:
		return []*contender{ours, {name: j.versus.name, side: sides[0], do: j.versus.do}}
	case len(sides) == 1 || sides[1].level < j.level:
		return []*contender{ours}
	case sides[1].OpenBao:
		return []*contender{ours, {name: "OpenBao", side: sides[1], do: j.do}}
	}
	return []*contender{ours, {name: "the other build", side: sides[1], do: j.do}}
}

// run sets a job up, and measures it.
func (j job) run(ctx context.Context, sides []*side, rounds int) result {
	r := result{job: j, contenders: j.contenders(sides)}
	for _, c := range r.contenders {
		if err := c.side.provide(ctx, j.needs); err != nil {
			r.err = fmt.Errorf("%s: %w", c.name, err)
			return r
		}
	}

	r.err = measure.InTurns(rounds, r.contenders, func(_ int, c *contender) error {
		if err := j.turn(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		return nil
	})

	// After an election, calls that were meant for the leader have gone to a follower.
	for _, c := range r.contenders {
		leader := c.side.leader
		if err := c.side.findLeader(ctx); err != nil {
			r.err = errors.Join(r.err, err)
		} else if c.side.leader != leader {
			r.err = errors.Join(r.err, fmt.Errorf("%s: another node has become the leader", c.name))
		}
	}
	return r
}

// turn makes the calls of one round. It adds their figures to the contender only if all of them have passed their check.
func (j job) turn(ctx context.Context, c *contender) error {
	calls := make([]*call, j.calls)
	for i := range calls {
		calls[i] = c.side.newCall(ctx)
	}
	if j.given != nil {
		if err := each(ctx, calls, usualClients, j.given); err != nil {
			return fmt.Errorf("prepare: %w", err)
		}
		if err := c.side.awaitRest(ctx); err != nil {
			return err
		}
	}

	meter := j.meter
	if meter == nil {
		meter = atNodes
	}
	used, err := meter(ctx, c.side, func() error {
		return each(ctx, calls, cmp.Or(j.clients, usualClients), all(startClock, c.do, stopClock))
	})
	if err != nil {
		return err
	}

	var waits []float64
	for _, call := range calls {
		waits = append(waits, call.took.Seconds())
	}
	if err := each(ctx, calls, usualClients, j.check); err != nil {
		return fmt.Errorf("check: %w", err)
	}

	c.cpu = append(c.cpu, used.Seconds()/float64(j.calls*max(j.items, 1)))
	c.waits = append(c.waits, measure.Median(waits))
	return nil
}

// each runs a step for all calls, with so many at once. After a failure it begins no more.
func each(ctx context.Context, calls []*call, clients int, s step) error {
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	load := measure.Load{Clients: clients, Duration: measure.Unlimited}
	load.Run(running, func(_ context.Context, client, n int) error {
		i := n*clients + client
		if i >= len(calls) {
			return measure.ErrDone
		}
		if err := s(calls[i]); err != nil {
			stop(err)
		}
		return nil
	})
	return context.Cause(running)
}

// meter does some work, and returns the CPU time that counts for it.
type meter func(ctx context.Context, s *side, work func() error) (time.Duration, error)

// atNodes counts what the three nodes use until they have come to rest, less what they would have used without the work.
func atNodes(ctx context.Context, s *side, work func() error) (time.Duration, error) {
	// The checks of the last turn may still keep the nodes busy.
	if err := s.awaitRest(ctx); err != nil {
		return 0, err
	}

	began := time.Now()
	used, err := during(s.Nodes.IDs().CPUTime, func() error {
		if err := work(); err != nil {
			return err
		}
		return errors.Join(s.flush(ctx), s.awaitRest(ctx))
	})
	return used - s.overhead - time.Duration(s.idle*float64(time.Since(began))), err
}

// whileIdle counts all that the three nodes use.
func whileIdle(_ context.Context, s *side, work func() error) (time.Duration, error) {
	return during(s.Nodes.IDs().CPUTime, work)
}

// inThisProcess counts what the load generator uses, which is for the Go clients.
func inThisProcess(_ context.Context, _ *side, work func() error) (time.Duration, error) {
	// No turn pays for the garbage of the one before it.
	runtime.GC()
	return during(measure.Processes{os.Getpid()}.CPUTime, work)
}

// inCommands counts what the programs use that the work runs and waits for.
func inCommands(_ context.Context, _ *side, work func() error) (time.Duration, error) {
	return during(func() (time.Duration, error) {
		var usage unix.Rusage
		err := unix.Getrusage(unix.RUSAGE_CHILDREN, &usage)
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), err
	}, work)
}

// during returns by how much a clock advances during some work.
func during(clock func() (time.Duration, error), work func() error) (time.Duration, error) {
	before, beforeErr := clock()
	workErr := work()
	after, afterErr := clock()
	return after - before, errors.Join(workErr, beforeErr, afterErr)
}
