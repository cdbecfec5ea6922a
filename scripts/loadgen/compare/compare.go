// Package compare has the commands that compare Leasehold with another system, or with other builds of itself. Each starts three nodes of
// every contender on loopback, gives them the same work in turns, and prints a table in Markdown.
//
// A comparison sees a system only as a Cluster. Another system is another implementation of that, and another comparison is a row in
// Commands. Package features has the comparison with OpenBao, and gets its clusters here as Servers.
package compare

import (
	"context"
	"flag"
	"runtime"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

// Peer is the system that Leasehold is compared with.
type Peer struct {
	// Start starts three nodes, and returns when they serve.
	Start func(context.Context, *Setting) (Cluster, error)
	// Connect returns a client of one running node, without TLS, for another process.
	Connect func(url string) (Locker, error)
}

// Commands returns the comparisons. Without a peer, only those with other builds of Leasehold work.
func Commands(peer *Peer) []command.Command {
	comparison := func(name, summary string, define func(*flag.FlagSet, *Setting) command.Run) command.Command {
		return Command(name, summary, peer, define)
	}

	return []command.Command{
		comparison("leases", "Rates and CPU time of single calls for leases", defineLeases),
		comparison("kept", "CPU time of the renewals that the Go clients make by themselves", defineKept),
		comparison("batches", "CPU time of an item of a batch, in several builds of Leasehold", defineBatches),
		comparison("idle", "How often an idle follower wakes, in several builds of Leasehold", defineIdle),
		comparison("failover", "The gap after the leader is frozen", defineFailover),
		comparison("failed", "Failed calls of clients without retries, through faults of the leader", defineFailed),
		comparison("locks", "Rates and latencies of locks", defineLocks),
		comparison("lost", "Lost updates under paused holders, with a real PostgreSQL", defineLost),
		{Name: workerCommand, Define: func(flags *flag.FlagSet) command.Run { return defineWorker(flags, peer) }},
	}
}

// Command returns a comparison, whose setting is open while it runs. peer may be nil.
func Command(name, summary string, peer *Peer, define func(*flag.FlagSet, *Setting) command.Run) command.Command {
	return command.Command{Name: "compare " + name, Summary: summary, Define: func(flags *flag.FlagSet) command.Run {
		s := &Setting{peer: peer, http2: true}
		return s.around(flags, define(flags, s))
	}}
}

// around adds the flags that all comparisons have. It returns run with the setting opened before it, and closed after it.
func (s *Setting) around(flags *flag.FlagSet, run command.Run) command.Run {
	flags.StringVar(&s.binary, "leasehold", "bin/leasehold", "the binary to measure")
	flags.IntVar(&s.procs, "procs", max(runtime.NumCPU()/3, 1), "GOMAXPROCS of each node")
	parent := flags.String("dir", ".cluster", "where to make a temporary directory for the nodes' data")

	return func(ctx context.Context) error {
		// The cleanup is deferred first, since open can fail after it has made the directory.
		defer s.close()
		if err := s.open(*parent); err != nil {
			return err
		}
		return run(ctx)
	}
}

// productionFlag defines -production.
func (s *Setting) productionFlag(flags *flag.FlagSet) {
	flags.BoolVar(&s.production, "production", true, "false: no TLS, no audit log, and the root token")
}

// delayFlag defines -delay.
func (s *Setting) delayFlag(flags *flag.FlagSet) {
	command.Duration(flags, &s.delay, "delay", 0, "added to a round trip between two nodes")
}

// againstFlag defines -against.
func againstFlag(flags *flag.FlagSet) *[]string {
	return command.List(flags, "against", "other binaries of Leasehold to compare with")
}
