package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestProposeAllPacksOneCallersCommands: the commands of one caller need few entries, those of others get their turn in
// between, and a command that cannot be proposed affects no other.
func TestProposeAllPacksOneCallersCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newStillLog()
		p := runProposer(t, log)
		cmds := make([]fsm.Command, 3*maxGroupCommands)
		for i := range cmds {
			cmds[i] = policy(i, 10)
		}
		cmds[7] = policy(7, maxBatchBytes)

		var wg sync.WaitGroup
		var results []fsm.Result
		wg.Go(func() { results = p.proposeAll(t.Context(), cmds) })
		synctest.Wait()
		wg.Go(func() {
			if _, err := p.propose(t.Context(), policy(9999, 10)); err != nil {
				t.Errorf("a single command beside them: %v", err)
			}
		})
		synctest.Wait()

		var sizes []int
		for range 4 {
			sizes = append(sizes, len(log.commit(t)))
			synctest.Wait()
		}
		wg.Wait()
		if got, want := fmt.Sprint(sizes), fmt.Sprint([]int{maxGroupCommands, maxGroupCommands, 1, maxGroupCommands - 1}); got != want {
			t.Errorf("commands per entry: got %s, want %s", got, want)
		}

		last := uint64(0)
		for i, r := range results {
			switch {
			case i == 7:
				if lease.CodeOf(r.Err) != lease.TooLarge {
					t.Errorf("command over the bound: got %v, want %v", r.Err, lease.TooLarge)
				}
			case r.Err != nil:
				t.Fatalf("command %d: %v", i, r.Err)
			case r.Seq <= last:
				t.Fatalf("command %d has number %d, want more than %d", i, r.Seq, last)
			default:
				last = r.Seq
			}
		}
	})
}

// TestProposeAllIsGivenUp: what raft has not got when the caller gives up is never proposed.
func TestProposeAllIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newStillLog()
		p := runProposer(t, log)
		cmds := make([]fsm.Command, 4*maxGroupCommands)
		for i := range cmds {
			cmds[i] = policy(i, 1)
		}

		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		var results []fsm.Result
		wg.Go(func() { results = p.proposeAll(ctx, cmds) })
		synctest.Wait()

		cancel()
		wg.Wait()
		for i, r := range results {
			want := lease.Unavailable
			if i < maxOutstanding*maxGroupCommands {
				want = lease.Uncertain
			}
			if got := lease.CodeOf(r.Err); got != want {
				t.Fatalf("command %d: got %v, want %v", i, got, want)
			}
		}

		log.commit(t)
		log.commit(t)
		synctest.Wait()
		if got := len(log.entries); got != 0 {
			t.Errorf("%d entries were proposed for a caller that had left, want 0", got)
		}
	})
}
