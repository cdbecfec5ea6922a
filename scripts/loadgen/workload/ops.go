package workload

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

func defineOps(flags *flag.FlagSet, t *target) command.Run {
	count := command.Count(flags, "clients", 64, "connections, each with one request at a time")
	duration := command.Length(flags, "duration", 10*time.Second, "of each operation")
	spread := flags.Bool("spread", false, "spread the connections over all given nodes, instead of using the leader alone")

	return t.inMount(func(ctx context.Context) error {
		at := t.addresses[:1]
		if *spread {
			at = t.addresses
		}

		var clients []measure.LeaseClient[string]
		for _, c := range t.pool(*count, at...) {
			clients = append(clients, api.Singles{Client: c, Path: t.mount + "/ops"})
		}

		fmt.Printf("%d clients at %s, %s each\n", *count, strings.Join(at, ", "), *duration)
		return measure.Leases(ctx, measure.Load{Duration: *duration, Nodes: t.nodes}, clients, printOperation)
	})
}

func defineBatch(flags *flag.FlagSet, t *target) command.Run {
	count := command.Count(flags, "clients", 4, "connections, each with one batch at a time")
	size := command.Count(flags, "size", 1000, "leases in a batch")
	duration := command.Length(flags, "duration", 5*time.Second, "of each operation")

	return t.inMount(func(ctx context.Context) error {
		var clients []measure.LeaseClient[[]string]
		for _, c := range t.pool(*count, t.addresses[0]) {
			clients = append(clients, api.Batches{Client: c, Path: t.mount + "/ops", Size: *size, TTL: api.LongTTL})
		}

		fmt.Printf("%d clients at %s, %d leases a batch, %s each\n", *count, t.addresses[0], *size, *duration)
		return measure.Leases(ctx, measure.Load{Duration: *duration, Items: *size, Nodes: t.nodes}, clients, printOperation)
	})
}

// printOperation prints a result with its failures, which do not end the run.
func printOperation(operation measure.Operation, s *measure.Sample) error {
	s.Print(string(operation))
	return nil
}
