package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
)

const (
	transferTries = 3
	transferPause = 50 * time.Millisecond
	targetLimit   = 200 * time.Millisecond // for the voters to report the state of their logs
)

// transfer transfers this node's leadership to another voter.
type transfer struct {
	*peers
	electionTimeout time.Duration
}

// run transfers leadership to another voter. It also returns nil if this node stops leading for another reason.
func (t *transfer) run(ctx context.Context) error {
	var err error
	for range transferTries {
		if err = t.try(ctx); err == nil || t.raft.State() != raft.Leader {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(transferPause):
		}
	}
	return fmt.Errorf("transfer leadership: %w", err)
}

func (t *transfer) try(ctx context.Context) error {
	target, ok := t.target(ctx)
	if !ok {
		return errors.New("no other voter responds")
	}
	done := make(chan error, 1)
	go func() { done <- t.await(t.raft.LeadershipTransferToServer(target.ID, target.Address)) }()
	select {
	case err := <-done:
		return err
	case <-time.After(2 * t.electionTimeout):
		return errors.New("no response from raft")
	}
}

// possible reports whether there is another voter.
func (t *transfer) possible() bool {
	return len(t.otherVoters()) > 0
}

// target returns the voter with the longest log among those that answer now, a healthy one if there is any. Raft's own choice
// depends on old information, and may be a node that has just stopped.
func (t *transfer) target(ctx context.Context) (raft.Server, bool) {
	ctx, cancel := context.WithTimeout(ctx, targetLimit)
	defer cancel()
	type candidate struct {
		server      raft.Server
		last        uint64
		ok, healthy bool
	}
	servers := t.servers()
	candidates := make(chan candidate, len(servers))
	asked := 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter || string(s.ID) == t.self {
			continue
		}
		asked++
		go func() {
			body, err := t.calls.Call(ctx, addrOf(s), peer.VerbStats, nil)
			if err != nil || len(body) != 24 {
				candidates <- candidate{}
				return
			}
			healthy := time.Duration(binary.BigEndian.Uint64(body)) != unreachable
			candidates <- candidate{server: s, last: binary.BigEndian.Uint64(body[16:]), ok: true, healthy: healthy}
		}()
	}
	var best candidate
	for range asked {
		if c := <-candidates; c.ok && (!best.ok || c.healthy && !best.healthy || c.healthy == best.healthy && c.last > best.last) {
			best = c
		}
	}
	return best.server, best.ok
}
