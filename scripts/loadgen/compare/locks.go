package compare

import (
	"context"
	"flag"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	longTTL  = time.Minute            // the TTL of locks that are not meant to expire; etcd's default
	shortTTL = 2 * time.Second        // the TTL of locks whose holders die or are paused
	warmUp   = 500 * time.Millisecond // how long a load runs before it is measured
)

// plan is how much is measured.
type plan struct {
	rounds int
	round  time.Duration // how long a rate is measured in each round
	queue  queuePlan
}

// figures is a system with its results.
type figures struct {
	Cluster
	oneName, ownNames []float64      // locks per second in each round: of one name for all clients, and of a name for each
	afterDeath        measure.Sample // the times from the end of a dead holder's lease until the next has the lock
	few, many         *queueFigures  // the results with a short queue and with a long one
}

func defineLocks(flags *flag.FlagSet, s *Setting) command.Run {
	short := flags.Bool("short", false, "fewer and shorter rounds")

	return func(ctx context.Context) error {
		ours, theirs, err := s.startBoth(ctx)
		if err != nil {
			return err
		}
		return compareLocks(ctx, &figures{Cluster: ours}, &figures{Cluster: theirs}, *short)
	}
}

// compareLocks measures both systems in turns, and prints a table.
func compareLocks(ctx context.Context, ours, theirs *figures, short bool) error {
	p := plan{rounds: 7, round: 5 * time.Second, queue: queuePlan{fill: 5 * time.Minute, measure: time.Minute}}
	if short {
		// A waiter of package client repeats its call within 25 s, which must be part of what is measured.
		p = plan{rounds: 3, round: 3 * time.Second, queue: queuePlan{fill: 20 * time.Second, measure: 26 * time.Second}}
	}

	both := []*figures{ours, theirs}
	err := measure.InTurns(p.rounds, both, func(round int, f *figures) error {
		if err := f.addRound(ctx, round, p.round); err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
		return nil
	})
	if err != nil {
		return err
	}

	// The queues come last, because a system may be unusable after them.
	for _, f := range both {
		if f.few, f.many, err = p.queue.run(ctx, f.Cluster); err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
	}

	printLocks(p, ours, theirs)
	return nil
}

// addRound measures the two rates, and the succession of dead holders, once.
func (f *figures) addRound(ctx context.Context, round int, length time.Duration) error {
	one, err := rate(ctx, f, length, func(int) string { return fmt.Sprint("one-", round) })
	if err != nil {
		return fmt.Errorf("hand over one name: %w", err)
	}
	own, err := rate(ctx, f, length, func(i int) string { return fmt.Sprint("own-", round, "-", i) })
	if err != nil {
		return fmt.Errorf("take and release: %w", err)
	}

	f.oneName, f.ownNames = append(f.oneName, one), append(f.ownNames, own)
	command.Progress("round %d, %s: %.0f hand-overs and %.0f uncontended locks per second", round+1, f, one, own)
	return succeedDead(ctx, f, round, &f.afterDeath)
}

// rate returns how often per second all clients together take and release their names.
func rate(ctx context.Context, s Locker, length time.Duration, name func(client int) string) (float64, error) {
	// The handles end with this context, and so leave nothing for the next measurement.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	locks := make([]Mutex, Clients)
	for i := range locks {
		var err error
		if locks[i], err = s.Mutex(ctx, i, name(i), longTTL); err != nil {
			return 0, err
		}
	}

	takeAndRelease := func(ctx context.Context, client, _ int) error {
		unlock, err := locks[client](ctx)
		if err != nil {
			return err
		}
		return unlock()
	}

	if err := (measure.Load{Clients: Clients, Duration: warmUp}).Run(ctx, takeAndRelease).Err(); err != nil {
		return 0, err
	}
	result := measure.Load{Clients: Clients, Duration: length}.Run(ctx, takeAndRelease)
	return result.Rate(), result.Err()
}

// succeedDead lets 100 holders die in about a second, and adds to delays how long after the end of each lease a waiter has the lock. The
// waiter is the next client, and so nearly always at another node. The end of a lease is counted from when it was asked for, so the delays
// include the time for that request.
func succeedDead(ctx context.Context, s Queuer, round int, delays *measure.Sample) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := 0; i < 100 && measure.Sleep(ctx, 10*time.Millisecond); i++ {
		g.Go(func() error {
			name := fmt.Sprint("dead-", round, "-", i)
			lock, err := s.Mutex(ctx, i+1, name, longTTL)
			if err != nil {
				return err
			}

			end := time.Now().Add(shortTTL)
			if err := s.Abandon(ctx, i, name, shortTTL); err != nil {
				return err
			}
			unlock, err := lock(ctx)
			if err != nil {
				return err
			}
			delays.Record(time.Since(end), nil)
			return unlock()
		})
	}
	return g.Wait()
}

func printLocks(p plan, ours, theirs *figures) {
	fmt.Printf("Three nodes each, clients on all nodes. Rates are medians of %d alternating rounds of %v.\n\n", p.rounds, p.round)
	fmt.Printf("| what | %s | %s | ratio |\n|---|---|---|---|\n", ours, theirs)
	rates := func(what string, a, b []float64) {
		fmt.Printf("| %s | %.0f | %.0f | %.2f |\n", what, measure.Median(a), measure.Median(b), measure.Median(a)/measure.Median(b))
	}
	row := func(what, a, b string) { fmt.Printf("| %s | %s | %s | |\n", what, a, b) }
	times := func(what string, a, b *measure.Sample) { row(what, latencies(a), latencies(b)) }

	rates("hand-overs of one name among 64 clients, per second", ours.oneName, theirs.oneName)
	rates("take and release, 64 clients with a name each, per second", ours.ownNames, theirs.ownNames)
	times("from the end of a dead holder's lease until the next has the lock", &ours.afterDeath, &theirs.afterDeath)
	times(fmt.Sprintf("a hand-over with %d waiters", fewWaiters), &ours.few.handOvers, &theirs.few.handOvers)
	times("others' renewals meanwhile", &ours.few.renewals, &theirs.few.renewals)
	row(fmt.Sprintf("waiters, of 10,000, that were queued on one name within %v", p.queue.fill), ours.many.queued(), theirs.many.queued())
	times("a hand-over with these waiters", &ours.many.handOvers, &theirs.many.handOvers)
	times("others' renewals meanwhile", &ours.many.renewals, &theirs.many.renewals)
}

// latencies describes a sample for a table's cell.
func latencies(s *measure.Sample) string {
	if s.Done() == 0 {
		return "none completed"
	}
	return fmt.Sprintf("median %.1f ms, p99 %.1f ms of %d", s.At(0.5).Seconds()*1000, s.At(0.99).Seconds()*1000, s.Done())
}
