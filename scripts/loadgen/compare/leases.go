package compare

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// sharedConnections is the number of connections when the clients share them: one to each node, as a single busy program would have.
const sharedConnections = 3

// operations are the rows of the tables that every system has.
var operations = []measure.Operation{measure.Issue, measure.Renew, measure.LookUp, measure.Revoke}

// contender is a cluster with its clients, and their results by operation and round.
type contender struct {
	Cluster
	clients     []measure.LeaseClient[string]
	connections int // how many all clients have together

	rates, cpu map[measure.Operation][]float64 // calls per second, and µs of CPU time per call
}

func newContender(cluster Cluster, connections int) *contender {
	c := &contender{Cluster: cluster, connections: connections}
	c.rates, c.cpu = map[measure.Operation][]float64{}, map[measure.Operation][]float64{}
	for i := range Clients {
		c.clients = append(c.clients, cluster.Client(i%connections))
	}
	return c
}

func defineLeases(flags *flag.FlagSet, s *Setting) command.Run {
	rounds := command.Count(flags, "rounds", 6, "how often each is measured")
	length := command.Length(flags, "duration", 2*time.Second, "of each operation")
	against := againstFlag(flags)
	flags.BoolVar(&s.http2, "http2", true, "false: the clients of Leasehold use HTTP/1.1, as they always do without TLS")
	flags.BoolVar(&s.audit, "audit", false, "with -against: all write an audit log")
	s.productionFlag(flags)
	s.delayFlag(flags)

	return func(ctx context.Context) error {
		groups, err := s.contenders(ctx, *against)
		if err != nil {
			return err
		}
		if err := measureLeases(ctx, slices.Concat(groups...), *rounds, *length); err != nil {
			return err
		}

		fmt.Printf("Medians of %d alternating rounds of %v, %d clients on all nodes, %v added between the nodes.\n",
			*rounds, *length, Clients, s.delay)
		for _, group := range groups {
			printConnections(group[0].connections)
			for _, c := range group[1:] {
				printLeases(c, group[0])
			}
			if len(*against) == 0 && s.production {
				printAuditCost(group[1], group[2])
			}
		}
		return nil
	}
}

// contenders starts the clusters, and returns a group of contenders for each number of connections. The first of a group is the one that
// the others are compared with: the peer, unless against names other binaries.
func (s *Setting) contenders(ctx context.Context, against []string) (groups [][]*contender, err error) {
	var clusters []Cluster
	if len(against) == 0 {
		clusters, err = s.startWithAndWithoutAudit(ctx)
	} else {
		var builds []*leasehold
		builds, err = s.startBuilds(ctx, against)
		for _, build := range builds {
			clusters = append(clusters, build)
		}
	}
	if err != nil {
		return nil, err
	}

	// HTTP/1.1 has one call at a time on a connection, so only HTTP/2 can share them.
	counts := []int{Clients}
	if len(against) == 0 && s.production && s.http2 {
		counts = append(counts, sharedConnections)
	}

	for _, connections := range counts {
		var group []*contender
		for _, cluster := range clusters {
			group = append(group, newContender(cluster, connections))
		}
		groups = append(groups, group)
	}
	return groups, nil
}

// startWithAndWithoutAudit starts the peer and Leasehold. With production, a second cluster of Leasehold writes an audit log.
func (s *Setting) startWithAndWithoutAudit(ctx context.Context) ([]Cluster, error) {
	s.audit = false
	ours, theirs, err := s.startBoth(ctx)
	if err != nil || !s.production {
		return []Cluster{theirs, ours}, err
	}

	s.audit = true
	audited, err := s.startLeasehold(ctx, "with an audit log", s.binary)
	return []Cluster{theirs, ours, audited}, err
}

// measureLeases gives the contenders their rounds.
func measureLeases(ctx context.Context, all []*contender, rounds int, length time.Duration) error {
	// A short first round opens the connections. Its results are dropped.
	for _, c := range all {
		if err := c.addRound(ctx, min(length, warmUp)); err != nil {
			return err
		}
		clear(c.rates)
		clear(c.cpu)
	}

	return measure.InTurns(rounds, all, func(round int, c *contender) error {
		command.Progress("round %d of %d: %s", round+1, rounds, c)
		return wantConnections(c.connections, c.URLs(), func() error { return c.addRound(ctx, length) })
	})
}

// addRound measures each operation.
func (c *contender) addRound(ctx context.Context, length time.Duration) error {
	load := measure.Load{Duration: length, Nodes: c.Nodes().IDs()}
	err := measure.Leases(ctx, load, c.clients, func(operation measure.Operation, s *measure.Sample) error {
		c.rates[operation] = append(c.rates[operation], s.Rate())
		c.cpu[operation] = append(c.cpu[operation], s.MicrosEach())
		return s.Err()
	})
	if err != nil {
		return fmt.Errorf("%s: %w", c, err)
	}
	return c.Tidy()
}

func printConnections(n int) {
	if n == sharedConnections {
		fmt.Printf("\nOne shared connection for each node (%d counted in every round):\n", n)
	} else {
		fmt.Printf("\nA connection for each client (%d counted in every round):\n", n)
	}
}

// printLeases prints the table that compares c with base.
func printLeases(c, base *contender) {
	row := func(name string, ours, theirs measure.Operation) {
		rates, cpu := measure.Ratios(c.rates[ours], base.rates[theirs]), measure.Ratios(c.cpu[ours], base.cpu[theirs])
		fmt.Printf("| %s | %.0f | %.0f | %.2f | %.0f µs | %.0f µs | %.2f (%.2f to %.2f) |\n", name,
			measure.Median(c.rates[ours]), measure.Median(base.rates[theirs]), measure.Median(rates),
			measure.Median(c.cpu[ours]), measure.Median(base.cpu[theirs]),
			measure.Median(cpu), measure.Quantile(cpu, 0.25), measure.Quantile(cpu, 0.75))
	}

	fmt.Printf("\n| %s | per second | %s | ratio | CPU time | %[2]s | ratio (quartiles) |\n|---|---|---|---|---|---|---|\n", c, base)
	for _, operation := range operations {
		row(string(operation), operation, operation)

		// Leasehold has no stream for renewals, so its ordinary ones are compared with that too.
		if operation == measure.Renew && base.rates[measure.RenewOnStream] != nil {
			row("renew; etcd on one stream a client", measure.Renew, measure.RenewOnStream)
		}
	}
}

// printAuditCost prints how much more CPU time a call takes with an audit log, from the differences within each round.
func printAuditCost(without, with *contender) {
	fmt.Print("\n| the audit log adds | CPU time (quartiles) |\n|---|---|\n")
	for _, operation := range operations {
		var added []float64
		for round, cpu := range with.cpu[operation] {
			added = append(added, cpu-without.cpu[operation][round])
		}
		fmt.Printf("| %s | %.0f µs (%.0f to %.0f) |\n",
			operation, measure.Median(added), measure.Quantile(added, 0.25), measure.Quantile(added, 0.75))
	}
}
