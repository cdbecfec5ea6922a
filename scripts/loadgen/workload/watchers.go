package workload

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// watchedLeases is the number of leases that are renewed.
const watchedLeases = 10_000

func defineWatchers(flags *flag.FlagSet, t *target) command.Run {
	watchers := command.Count(flags, "watchers", 200, "streams of events")
	clients := command.Count(flags, "clients", 64, "connections that renew")
	rounds := command.Count(flags, "rounds", 5, "runs of each kind")
	duration := command.Length(flags, "duration", 4*time.Second, "of each run")

	return t.inMount(func(ctx context.Context) error {
		ids, err := t.fill(ctx, "watched", watchedLeases)
		if err != nil {
			return err
		}
		renew := func() *measure.Sample { return t.renewFor(ctx, ids, *clients, *duration) }

		cost, err := measureCost(*rounds,
			&variant{name: "renew", run: func() (*measure.Sample, error) { return renew(), nil }},
			&variant{name: "with watchers", run: func() (*measure.Sample, error) { return t.watched(ctx, *watchers, renew) }})
		if err != nil {
			return err
		}
		fmt.Printf("of the renewals, %d watchers cost %s\n", *watchers, cost)
		return nil
	})
}

// watched runs a load while streams of events are open at the first node. It fails if one of them ends before the load.
func (t *target) watched(ctx context.Context, watchers int, load func() *measure.Sample) (*measure.Sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	var streams errgroup.Group
	stop := func() error {
		cancel()
		return streams.Wait()
	}

	c := t.clientWithin(t.addresses[0], 0)
	for range watchers {
		events, err := c.Open(ctx, http.MethodGet, "sys/leases/events", nil)
		if err != nil {
			return nil, errors.Join(err, stop())
		}

		streams.Go(func() error {
			defer events.Close()
			_, err := io.Copy(io.Discard, events)
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("an event stream ended early: %w", errors.Join(err, io.ErrUnexpectedEOF))
		})
	}

	// The load begins a second later, so that opening the streams is not measured.
	measure.Sleep(ctx, time.Second)
	s := load()
	return s, stop()
}
