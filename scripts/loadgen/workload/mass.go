package workload

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const massDetails = `Issues leases that all expire within the same second, renews other leases from before that second
until no node lists any of the expired ones, and reports how long both took. The nodes' clocks must
be close to this machine's.`

// fillRate is a low estimate of the leases issued per second. It determines how far in the future they expire.
const fillRate = 1500

func defineMass(flags *flag.FlagSet, t *target) command.Run {
	leases := command.Count(flags, "leases", 100_000, "leases that expire in the same second")
	clients := command.Count(flags, "clients", 16, "clients that renew other leases meanwhile")

	return t.inMount(func(ctx context.Context) error {
		others, err := t.fill(ctx, "others", otherLeases)
		if err != nil {
			return err
		}

		// The expiry must be late enough for all leases to be issued before it.
		end := time.Now().Add(10*time.Second + time.Duration(*leases)*time.Second/fillRate)
		if err := t.fillUntil(ctx, "mass", *leases, end); err != nil {
			return err
		}

		// The renewals begin a second before the first lease expires.
		measure.Sleep(ctx, time.Until(end)-time.Second)
		stop := t.renewBeside(ctx, others, *clients)

		// The clock starts a second after end, when the last lease has expired.
		allExpired := end.Add(time.Second)
		measure.Sleep(ctx, time.Until(allExpired))
		err = t.awaitEmpty(ctx, "mass")
		gone := time.Since(allExpired)
		renewals := stop()
		if err != nil {
			return err
		}

		fmt.Printf("%d leases ended within a second: all gone %s after it\n", *leases, measure.Round(gone))
		renewals.Print("renew beside")
		return nil
	})
}

// fillUntil issues count leases that expire within the second after end.
func (t *target) fillUntil(ctx context.Context, folder string, count int, end time.Time) error {
	inTime, cancel := context.WithDeadline(ctx, end.Add(-2*time.Second))
	defer cancel()

	// A TTL is in whole seconds. Rounding it up puts the expiry into the second after end.
	_, s := t.issueMany(inTime, folder, count, fillClients, func() int { return int(time.Until(end)/time.Second) + 1 })
	if inTime.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%d leases could not be issued in time: ask for fewer", count)
	}
	return s.Err()
}
