package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// AwaitLeader waits up to a minute until all nodes of a cluster serve and vote, and one of them leads. It returns the index of that one
// in addresses. config has a token that may read the members, and the settings of TLS.
func AwaitLeader(ctx context.Context, config Config, addresses []string) (leader int, err error) {
	config.Namespace, config.Timeout = "", 2*time.Second

	err = measure.Retry(ctx, time.Minute, 50*time.Millisecond, func(ctx context.Context) error {
		var leaders []int
		for i, address := range addresses {
			config.Address = address
			leads, err := checkMember(ctx, config, len(addresses))
			if err != nil {
				return fmt.Errorf("wait for %s: %w", address, err)
			}
			if leads {
				leaders = append(leaders, i)
			}
		}

		if len(leaders) != 1 {
			return fmt.Errorf("%d nodes claim to lead", len(leaders))
		}
		leader = leaders[0]
		return nil
	})
	return leader, err
}

// checkMember reports whether a node leads. It fails unless the node serves, and knows so many voters.
func checkMember(ctx context.Context, config Config, voters int) (leads bool, err error) {
	c := New(config)
	defer c.Close()

	type member struct{ Voter bool }
	var raft struct{ Config struct{ Servers []member } }
	if err := c.Read(ctx, "sys/storage/raft/configuration", &raft); err != nil {
		return false, err
	}
	if known := slices.DeleteFunc(raft.Config.Servers, func(m member) bool { return !m.Voter }); len(known) < voters {
		return false, fmt.Errorf("it knows %d voters of %d", len(known), voters)
	}

	// The leader responds with 200, and a follower with 429.
	_, err = c.Send(ctx, http.MethodGet, "sys/health", nil)
	if Status(err) == http.StatusTooManyRequests {
		return false, nil
	}
	return err == nil, err
}
