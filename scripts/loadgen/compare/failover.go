package compare

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// writeInterval is the time between two writes that look for the new leader. Each is a call of its own, so that one which
// hangs at the frozen leader does not delay the next.
const writeInterval = 10 * time.Millisecond

// freezable is a cluster whose leader is frozen in each round, with a client for each node.
type freezable struct {
	Cluster
	clients []measure.LeaseClient[string]
	gaps    []float64 // the time from each freeze to the next acknowledged write, in seconds
}

func defineFailover(flags *flag.FlagSet, s *Setting) command.Run {
	rounds := command.Count(flags, "rounds", 10, "how often each leader is frozen")
	undisturbed := command.Length(flags, "settle", 3*time.Second, "how long a cluster works undisturbed before that")
	s.productionFlag(flags)
	s.delayFlag(flags)
	s.audit = true

	return func(ctx context.Context) error {
		ours, theirs, err := s.startBoth(ctx)
		if err != nil {
			return err
		}

		both := []*freezable{{Cluster: ours}, {Cluster: theirs}}
		for _, f := range both {
			for node := range f.Nodes() {
				f.clients = append(f.clients, f.Client(node))
			}
		}

		err = measure.InTurns(*rounds, both, func(_ int, f *freezable) error {
			if err := f.addRound(ctx, *undisturbed); err != nil {
				return fmt.Errorf("%s: %w", f, err)
			}
			return nil
		})
		if err != nil {
			return err
		}

		fmt.Printf("| from SIGSTOP of the leader to the next write, %d times | median | worst |\n|---|---|---|\n", *rounds)
		for _, f := range both {
			fmt.Printf("| %s | %.2f s | %.2f s |\n", f, measure.Median(f.gaps), slices.Max(f.gaps))
		}
		fmt.Printf("| ratio | %.2f | |\n", measure.Median(both[0].gaps)/measure.Median(both[1].gaps))
		return nil
	}
}

// addRound freezes the leader once, and records how long it takes until another node acknowledges a write.
func (f *freezable) addRound(ctx context.Context, undisturbed time.Duration) error {
	// First the cluster works undisturbed, with writes through each node in turn.
	for n, end := 0, time.Now().Add(undisturbed); time.Now().Before(end) && measure.Sleep(ctx, writeInterval); n++ {
		if err := f.write(ctx, f.clients[n%len(f.clients):][:1]); err != nil {
			return err
		}
	}

	leader, err := f.Leader(ctx)
	if err != nil {
		return err
	}
	frozen := f.Nodes()[leader].Process
	if err := frozen.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	defer frozen.Signal(syscall.SIGCONT)

	begin := time.Now()
	if err := f.write(ctx, slices.Delete(slices.Clone(f.clients), leader, leader+1)); err != nil {
		return err
	}
	f.gaps = append(f.gaps, time.Since(begin).Seconds())
	command.Progress("%s: %v", f, time.Since(begin).Round(time.Millisecond))
	return nil
}

// write sends a write through one of the clients after each writeInterval, until one is acknowledged.
func (f *freezable) write(ctx context.Context, through []measure.LeaseClient[string]) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	var calls sync.WaitGroup
	var acknowledged atomic.Bool

	// The first write waits too, since the signal takes a moment to stop the leader.
	for n := 0; measure.Sleep(ctx, writeInterval); n++ {
		calls.Go(func() {
			if _, err := through[n%len(through)].Issue(ctx); err == nil {
				acknowledged.Store(true)
				cancel()
			}
		})
	}

	calls.Wait()
	if !acknowledged.Load() {
		return fmt.Errorf("no write was acknowledged: %w", ctx.Err())
	}
	return nil
}
