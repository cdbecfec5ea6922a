package workload

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/api"
	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

const scaleDetails = `Fills the local cluster with leases. Then it measures the memory of the nodes (with -pid), the
restart of a follower, snapshots, kills of the leader, and the revocation of all those leases.`

const (
	scaleClients = 16   // clients that renew other leases
	scaleBatch   = 1000 // leases that one request issues
	scaleRuns    = 3    // runs of each measurement that can be repeated

	// emptyData is the data of a lease without its padding, and so the smallest that -data can ask for.
	emptyData = `{"v":""}`
)

// scale measures what grows with the number of leases.
type scale struct {
	*local
	data int           // the bytes of data in each lease
	rest time.Duration // how long the nodes are left idle before their memory is measured

	many   tree
	others []string // IDs of the leases that are renewed meanwhile
}

func defineScale(flags *flag.FlagSet, t *target) command.Run {
	s := &scale{local: defineLocal(flags, t)}
	leases := command.Count(flags, "leases", 1_000_000, "how many")
	flags.IntVar(&s.data, "data", 100, "bytes of data in each lease")
	command.Duration(flags, &s.rest, "rest", time.Minute, "time without requests before memory is measured")

	return func(ctx context.Context) error {
		if s.data != 0 && s.data < len(emptyData) {
			return fmt.Errorf("-data must be 0, or at least %d", len(emptyData))
		}
		s.many = tree{folder: "many", leases: *leases}
		return s.inMount(s.measure)(ctx)
	}
}

func (s *scale) measure(ctx context.Context) error {
	for _, step := range []command.Run{s.issue, s.memory, s.restart, s.snapshot, s.killLeader, s.revoke} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// issue issues the many leases in batches, and then the few that are renewed during the measurements.
func (s *scale) issue(ctx context.Context) (err error) {
	batches := api.Batches{Client: s.control(), Path: s.mount + "/" + s.many.folder, TTL: dayTTL}
	defer batches.Client.Close()
	if s.data > 0 {
		batches.Data = fmt.Appendf(nil, `{"v":"%s"}`, strings.Repeat("x", s.data-len(emptyData)))
	}

	begin := time.Now()
	for left := s.many.leases; left > 0; left -= scaleBatch {
		batches.Size = min(left, scaleBatch)
		ids, err := batches.Issue(ctx)
		if err != nil {
			return err
		}
		s.many.member = ids[0]
	}
	fmt.Printf("%d leases with %d bytes of data: issued in %s\n", s.many.leases, s.data, measure.Round(time.Since(begin)))

	s.others, err = s.fill(ctx, "others", otherLeases)
	return err
}

// memory prints how much memory the nodes use after a rest. It does nothing without -pid.
func (s *scale) memory(ctx context.Context) error {
	if len(s.nodes) == 0 {
		return nil
	}
	if !measure.Sleep(ctx, s.rest) {
		return ctx.Err()
	}

	resident, residentErr := s.nodes.Memory("VmRSS")
	anonymous, anonymousErr := s.nodes.Memory("RssAnon")
	peak, peakErr := s.nodes.Memory("VmHWM")
	if err := errors.Join(residentErr, anonymousErr, peakErr); err != nil {
		return err
	}
	fmt.Printf("resident memory of the nodes: %v MiB after %s of rest, %v MiB without mapped files; at most %v MiB\n",
		resident, s.rest, anonymous, peak)

	// The next steps replace the processes, so their IDs are of no more use.
	s.nodes = nil
	return nil
}

// restart kills a follower, and measures the time from its start to its first linearizable read.
func (s *scale) restart(ctx context.Context) error {
	return repeat("start of a killed follower to its first look-up", func() (time.Duration, error) {
		leader, err := s.awaitSettled(ctx)
		if err != nil {
			return 0, err
		}

		follower := (leader + 1) % len(s.members)
		if err := s.runScript(ctx, "kill", follower); err != nil {
			return 0, err
		}

		begin := time.Now()
		if err := s.runScript(ctx, "start", follower); err != nil {
			return 0, err
		}
		err = s.awaitRead(ctx, s.members[follower])
		return time.Since(begin), err
	})
}

// awaitRead waits until a node responds to a lookup, for which it must have caught up with the leader.
func (s *scale) awaitRead(ctx context.Context, address string) error {
	c := s.client(address)
	defer c.Close()
	return measure.Retry(ctx, 5*time.Minute, 10*time.Millisecond, func(ctx context.Context) error { return c.LookUp(ctx, s.many.member) })
}

// snapshot has the leader write snapshots, and compares the renewals meanwhile with those of an equally long time after each.
func (s *scale) snapshot(ctx context.Context) error {
	if err := s.leaderFirst(ctx); err != nil {
		return err
	}
	c := s.control()
	defer c.Close()

	var during, usual measure.Sample
	err := repeat("snapshot at the leader", func() (time.Duration, error) {
		// The response begins when the snapshot is on disk, so its body need not be read.
		stop := s.renewBeside(ctx, s.others, scaleClients)
		begin := time.Now()
		archive, err := c.Open(ctx, http.MethodGet, "sys/storage/raft/snapshot", nil)
		took := time.Since(begin)
		during.Add(stop())
		if err != nil {
			return 0, err
		}
		archive.Close()

		// The node gets a second to notice that nobody reads the archive, before the renewals are measured without a snapshot.
		measure.Sleep(ctx, time.Second)
		usual.Add(s.renewFor(ctx, s.others, scaleClients, took))
		return took, nil
	})
	if err != nil {
		return err
	}

	during.Print("renew beside")
	usual.Print("renew without")
	return nil
}

// killLeader kills the leader, and measures the longest time without an acknowledged write.
func (s *scale) killLeader(ctx context.Context) error {
	return repeat("kill of the leader to the next write", func() (time.Duration, error) {
		w, err := s.failover(ctx, "kill")
		if err != nil {
			return 0, err
		}

		// All nodes must have caught up before the next run.
		for _, address := range s.members {
			if err := s.awaitRead(ctx, address); err != nil {
				return 0, err
			}
		}
		return w.gap, nil
	})
}

// revoke measures the revocation of the many leases, and the renewals of the others meanwhile.
func (s *scale) revoke(ctx context.Context) error {
	if _, err := s.awaitSettled(ctx); err != nil {
		return err
	}
	if err := s.leaderFirst(ctx); err != nil {
		return err
	}
	return s.revokeBeside(ctx, s.many, s.others, scaleClients)
}

// repeat runs a measurement scaleRuns times, and prints the results in one line.
func repeat(what string, run func() (time.Duration, error)) error {
	var results []string
	for range scaleRuns {
		took, err := run()
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		results = append(results, took.Round(time.Millisecond).String())
	}
	fmt.Printf("%s: %s\n", what, strings.Join(results, ", "))
	return nil
}
