package workload

import (
	"context"
	"flag"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// This file has the loads that run beside an event, to show what that costs the holders of other leases.

// otherLeases is the number of leases that such a load uses.
const otherLeases = 1000

// renewBeside has clients renew the leases at the first node, as fast as they can, until stop is called.
func (t *target) renewBeside(ctx context.Context, ids []string, clients int) (stop func() *measure.Sample) {
	p := t.pool(clients, t.addresses[0])
	stopLoad := measure.Load{Clients: clients, Nodes: t.nodes}.Start(ctx, func(ctx context.Context, client, n int) error {
		return p[client].Renew(ctx, ids[(client+n*clients)%len(ids)])
	})

	return func() *measure.Sample {
		defer p.close()
		return stopLoad()
	}
}

// renewFor is renewBeside for a fixed time.
func (t *target) renewFor(ctx context.Context, ids []string, clients int, length time.Duration) *measure.Sample {
	stop := t.renewBeside(ctx, ids, clients)
	measure.Sleep(ctx, length)
	return stop()
}

// lightPause is the time between two calls of a client of useBeside.
const lightPause = 40 * time.Millisecond

// lightClientsFlag defines the flag for the clients of useBeside.
func lightClientsFlag(flags *flag.FlagSet) *int {
	return command.Count(flags, "clients", 8, "clients that renew other leases, and as many that look them up, each 25 times per second")
}

// useBeside issues some leases, and renews and looks them up through a node at a low rate while during runs. It prints both results
// after that.
func (t *target) useBeside(ctx context.Context, address string, clients int, during func() error) error {
	ids, err := t.fill(ctx, "others", otherLeases)
	if err != nil {
		return err
	}

	renewers, readers := t.pool(clients, address), t.pool(clients, address)
	defer renewers.close()
	defer readers.close()

	load := measure.Load{Clients: clients, Pause: lightPause}
	pick := func(client, n int) string { return ids[(client+n*clients)%len(ids)] }
	stopRenewals := load.Start(ctx, func(ctx context.Context, client, n int) error { return renewers[client].Renew(ctx, pick(client, n)) })
	stopLookups := load.Start(ctx, func(ctx context.Context, client, n int) error { return readers[client].LookUp(ctx, pick(client, n)) })

	err = during()
	renewed, looked := stopRenewals(), stopLookups()
	if err != nil {
		return err
	}

	renewed.Print("renew")
	looked.Print("look up")
	return nil
}
