package workload

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const expiryDetails = `Fills the store with live leases, then issues probe leases with a TTL of 2 seconds, spread over 10
seconds. It polls each node's own state until each probe is gone there. The time is measured from
the lease's expire_time by this machine's clock, so the nodes' clocks must match it.`

const (
	probeTTL    = 2                // in seconds
	probeSpread = 10 * time.Second // the time over which the probes begin
)

func defineExpiry(flags *flag.FlagSet, t *target) command.Run {
	live := flags.Uint("live", 100_000, "number of background leases")
	probes := command.Count(flags, "probes", 400, "number of probe leases")

	return t.inMount(func(ctx context.Context) error {
		if _, err := t.fill(ctx, "live", int(*live)); err != nil {
			return err
		}

		var lags measure.Sample
		var running sync.WaitGroup
		for i := range *probes {
			running.Go(func() {
				measure.Sleep(ctx, probeSpread*time.Duration(i)/time.Duration(*probes))
				lags.Record(t.probeExpiry(ctx))
			})
		}
		running.Wait()
		if err := lags.Err(); err != nil {
			return err
		}

		fmt.Printf("expiry to gone on %d nodes, %d live leases, %d probes: p50 %s, p99 %s, max %s\n",
			len(t.addresses), *live, lags.Done(), lags.At(0.5), lags.At(0.99), lags.At(1))
		return nil
	})
}

// probeExpiry issues a short lease, and returns the time from its expiry until no node in t.addresses finds it any more.
func (t *target) probeExpiry(ctx context.Context) (time.Duration, error) {
	nodes := t.pool(len(t.addresses), t.addresses...)
	defer nodes.close()

	id, err := nodes[0].Issue(ctx, t.mount+"/probe", probeTTL)
	if err != nil {
		return 0, err
	}

	// The lease's own expire_time is the start of the measurement.
	var found struct {
		Data struct {
			ExpireTime time.Time `json:"expire_time"`
		}
	}
	if err := nodes[0].Call(ctx, http.MethodPut, "sys/leases/lookup", api.Fields{"lease_id": id}, &found); err != nil {
		return 0, err
	}

	// Polling begins just before the expiry. With consistency=stale, each node responds from its own state.
	end := found.Data.ExpireTime
	measure.Sleep(ctx, time.Until(end)-5*time.Millisecond)
	for _, c := range nodes {
		lookUp := func(ctx context.Context) error {
			return c.Write(ctx, "sys/leases/lookup?consistency=stale", api.Fields{"lease_id": id})
		}
		if err := awaitStatus(ctx, time.Minute, 2*time.Millisecond, http.StatusBadRequest, lookUp); err != nil {
			return 0, fmt.Errorf("wait for the end of %s: %w", id, err)
		}
	}
	return time.Since(end), nil
}

// awaitStatus repeats a call at intervals for as long as it succeeds. It fails unless the call then has the wanted status.
func awaitStatus(ctx context.Context, limit, interval time.Duration, want int, call func(context.Context) error) error {
	var last error
	err := measure.Retry(ctx, limit, interval, func(ctx context.Context) error {
		if last = call(ctx); last == nil {
			return fmt.Errorf("it is still there after %v", limit)
		}
		return nil
	})
	if err != nil || api.Status(last) == want {
		return err
	}
	return last
}
