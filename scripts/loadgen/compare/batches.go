package compare

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const (
	batchSize    = 1000 // the number of items in one request
	batchClients = 6    // the number of clients, each of which sends one batch of each operation in a round
	// batchSettle lets the followers apply the last entries before their CPU time is read.
	batchSettle = 40 * time.Millisecond
)

// mean is the row for all operations together.
const mean measure.Operation = "mean"

// batchContender is a cluster with the sum of its rounds, by operation.
type batchContender struct {
	*leasehold
	sums map[measure.Operation]*measure.Sample
}

func defineBatches(flags *flag.FlagSet, s *Setting) command.Run {
	rounds := command.Count(flags, "rounds", 60, "how often each is measured")
	against := againstFlag(flags)

	return func(ctx context.Context) error {
		if len(*against) == 0 {
			return errors.New("-against must name a binary: etcd has no batches of leases")
		}
		builds, err := s.startBuilds(ctx, *against)
		if err != nil {
			return err
		}

		var all []batchContender
		for _, build := range builds {
			c := batchContender{build, map[measure.Operation]*measure.Sample{mean: {}}}
			for _, operation := range operations {
				c.sums[operation] = new(measure.Sample)
			}
			all = append(all, c)
		}

		measure.Sleep(ctx, settle)
		if err := measure.InTurns(*rounds, all, func(_ int, c batchContender) error { return c.addRound(ctx) }); err != nil {
			return err
		}
		printBatches(all, *rounds)
		return nil
	}
}

// addRound lets each client take one batch of leases through all operations.
func (c batchContender) addRound(ctx context.Context) error {
	var clients []measure.LeaseClient[[]string]
	for _, client := range c.clients[:batchClients] {
		clients = append(clients, api.Batches{Client: client, Path: leasePath, Size: batchSize, TTL: api.LongTTL})
	}

	load := measure.Load{Items: batchSize, Nodes: c.nodes.IDs(), Settle: batchSettle}
	return measure.Leases(ctx, load, clients, func(operation measure.Operation, s *measure.Sample) error {
		if err := s.Err(); err != nil {
			return fmt.Errorf("%s: %s: %w", c, operation, err)
		}
		c.sums[operation].Add(s)
		c.sums[mean].Add(s)
		return nil
	})
}

// printBatches prints a table for each build that is compared with the first. It shows means, because a median would leave out the rounds
// with a garbage collection.
func printBatches(all []batchContender, rounds int) {
	fmt.Printf("CPU time of the nodes for one item: means of %d alternating rounds, %d clients on all nodes, batches of %d.\n",
		rounds, batchClients, batchSize)
	for _, c := range all[1:] {
		fmt.Printf("\n| | %s | %s | ratio |\n|---|---|---|---|\n", c, all[0])
		for _, operation := range append(operations, mean) {
			other, base := c.sums[operation].MicrosEach(), all[0].sums[operation].MicrosEach()
			fmt.Printf("| %s | %.1f µs | %.1f µs | %.2f |\n", operation, other, base, other/base)
		}
	}
}
