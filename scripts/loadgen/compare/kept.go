package compare

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// keptTTL is short, so that a few thousand leases make a load.
const keptTTL = 3 * time.Second

// keeper is a cluster with one client at each node, and its results by round.
type keeper struct {
	Cluster
	rates, cpu []float64 // renewals per second, and µs of CPU time per renewal
}

func defineKept(flags *flag.FlagSet, s *Setting) command.Run {
	rounds := command.Count(flags, "rounds", 4, "how often each is measured")
	leases := command.Count(flags, "leases", 2000, "of each of the three clients")
	flags.BoolVar(&s.audit, "audit", false, "Leasehold writes an audit log")
	s.production = true

	return func(ctx context.Context) error {
		l, peer, err := s.startBoth(ctx)
		if err != nil {
			return err
		}

		ours, theirs := &keeper{Cluster: l}, &keeper{Cluster: peer}
		err = measure.InTurns(*rounds, []*keeper{theirs, ours}, func(round int, k *keeper) error {
			command.Progress("round %d of %d: %s", round+1, *rounds, k)
			return k.addRound(ctx, *leases)
		})
		if err != nil {
			return err
		}

		fmt.Printf("Medians of %d alternating rounds. One client at each node keeps %d leases of %v alive.\n\n", *rounds, *leases, keptTTL)
		fmt.Printf("| Leasehold | per second | %s | CPU time | %[1]s | ratio |\n|---|---|---|---|---|---|\n", theirs)
		fmt.Printf("| renew, by package client | %.0f | %.0f | %.0f µs | %.0f µs | %.2f |\n",
			measure.Median(ours.rates), measure.Median(theirs.rates), measure.Median(ours.cpu), measure.Median(theirs.cpu),
			measure.Median(measure.Ratios(ours.cpu, theirs.cpu)))
		return nil
	}
}

// addRound has each client keep a number of leases alive, measures their renewals, and waits until the leases are gone again.
func (k *keeper) addRound(ctx context.Context, leases int) error {
	keeping, stop := context.WithCancel(ctx)
	defer stop()
	g, keeping := errgroup.WithContext(keeping)

	var renewals atomic.Int64
	begin, all := time.Now(), leases*len(k.Nodes())

	// The leases are taken over some time, since leases that are taken together would be easy to renew together.
	for i := range all {
		measure.Sleep(keeping, time.Until(begin.Add(keptTTL/2*time.Duration(i)/time.Duration(all))))
		g.Go(func() error { return k.Keep(keeping, i%len(k.Nodes()), keptTTL, func() { renewals.Add(1) }) })
	}

	measure.Sleep(keeping, time.Second)
	err := k.count(keeping, &renewals)
	stop()
	if err := errors.Join(err, g.Wait()); err != nil {
		return err
	}

	// The round ends only when the leases are gone, because their expiry would take CPU time from the next turn.
	return errors.Join(measure.Retry(ctx, time.Minute, 250*time.Millisecond, k.checkDrained), k.Tidy())
}

// count counts the renewals for two TTLs, and records their rate and the nodes' CPU time for each.
func (k *keeper) count(ctx context.Context, renewals *atomic.Int64) error {
	const length = 2 * keptTTL
	before, err := k.Nodes().IDs().CPUTime()
	if err != nil {
		return err
	}

	renewals.Store(0)
	measure.Sleep(ctx, length)
	count := float64(renewals.Load())

	after, err := k.Nodes().IDs().CPUTime()
	k.rates = append(k.rates, count/length.Seconds())
	k.cpu = append(k.cpu, float64((after-before).Microseconds())/count)
	return err
}

// checkDrained returns an error while the cluster has leases.
func (k *keeper) checkDrained(ctx context.Context) error {
	left, err := k.Leases(ctx)
	if err == nil && len(left) > 0 {
		return fmt.Errorf("%s still has %d leases", k, len(left))
	}
	return err
}
