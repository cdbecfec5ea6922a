package workload

import (
	"context"
	"flag"
	"slices"
	"sync/atomic"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	dayTTL      = 86400 // in seconds, for leases that only make a store large
	fillClients = 64    // the connections that issue leases before a measurement
)

func defineFill(flags *flag.FlagSet, t *target) command.Run {
	leases := command.Count(flags, "leases", 100_000, "how many")
	clients := command.Count(flags, "clients", fillClients, "connections")
	ttl := command.Count(flags, "ttl", dayTTL, "TTL of each lease, in seconds")

	// It revokes and removes nothing, so any mount of the right type will do.
	return func(ctx context.Context) error {
		m, err := t.enable(ctx)
		if err != nil {
			return err
		}
		if m.Type != ownMount.Type {
			return t.errForeign()
		}

		_, s := t.issueMany(ctx, "fill", *leases, *clients, func() int { return *ttl })
		s.Print("issue")
		return nil
	}
}

// fill issues count leases that outlast the measurement in a folder of the mount, and returns their IDs. It fails if any call does.
func (t *target) fill(ctx context.Context, folder string, count int) ([]string, error) {
	ids, s := t.issueMany(ctx, folder, count, fillClients, func() int { return dayTTL })
	return ids, s.Err()
}

// issueMany sends count requests for leases to the first node, and returns the IDs of those that were issued. ttl is called for each.
func (t *target) issueMany(ctx context.Context, folder string, count, clients int, ttl func() int) ([]string, *measure.Sample) {
	p := t.pool(min(clients, count), t.addresses[0])
	defer p.close()

	var begun atomic.Int64
	ids := make([][]string, len(p))
	load := measure.Load{Clients: len(p), Duration: measure.Unlimited, Nodes: t.nodes}
	s := load.Run(ctx, func(ctx context.Context, client, _ int) error {
		if begun.Add(1) > int64(count) {
			return measure.ErrDone
		}
		id, err := p[client].Issue(ctx, t.mount+"/"+folder, ttl())
		if err == nil {
			ids[client] = append(ids[client], id)
		}
		return err
	})
	return slices.Concat(ids...), s
}
