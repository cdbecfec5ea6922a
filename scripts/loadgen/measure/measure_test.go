package measure_test

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// Every figure depends on a load counting its calls correctly.
func TestALoadCountsItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load := measure.Load{Clients: 5, Duration: 4 * time.Second, Items: 10}

		s := load.Run(t.Context(), func(_ context.Context, _, n int) error {
			time.Sleep(time.Second)
			if n == 3 {
				return errors.New("refused")
			}
			return nil
		})

		if got, want := s.Rate(), 5*3*10/4.0; got != want {
			t.Errorf("rate = %v, want %v", got, want)
		}
		if got := s.At(0.5); got != time.Second {
			t.Errorf("median = %v, want 1s", got)
		}
		if err := s.Err(); err == nil || err.Error() != "5 calls failed; the first: refused" {
			t.Errorf("got %v, want 5 refusals", err)
		}
	})
}

func TestAStoppedLoadFinishesItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop := measure.Load{Clients: 3}.Start(t.Context(), func(ctx context.Context, _, _ int) error {
			time.Sleep(time.Second)
			return ctx.Err()
		})

		time.Sleep(1500 * time.Millisecond)
		s := stop()

		if s.Done() != 6 || s.Failed != 0 {
			t.Errorf("got %d done and %d failed, want 6 and 0", s.Done(), s.Failed)
		}
	})
}

func TestAnInterruptedLoadEndsAndFails(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	s := measure.Load{Clients: 3, Duration: measure.Unlimited}.Run(ctx, func(context.Context, int, int) error {
		interrupt()
		return nil
	})

	if s.Err() == nil {
		t.Error("the sample has no failure")
	}
}

// timedClient takes a fixed time for each operation, and records its revocations.
type timedClient struct {
	issued  int
	revoked []int
}

func (c *timedClient) Issue(context.Context) (int, error) {
	time.Sleep(time.Second)
	c.issued++
	return c.issued, nil
}

func (c *timedClient) Renew(context.Context, int) error {
	time.Sleep(500 * time.Millisecond)
	return nil
}

func (c *timedClient) LookUp(context.Context, int) error {
	time.Sleep(250 * time.Millisecond)
	return nil
}

func (c *timedClient) Revoke(_ context.Context, id int) error {
	time.Sleep(time.Millisecond)
	c.revoked = append(c.revoked, id)
	return nil
}

func TestLeasesAreUsedInCyclesAndRevokedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := new(timedClient)
		done := map[measure.Operation]int{}

		err := measure.Leases(t.Context(), measure.Load{Duration: 3 * time.Second}, []measure.LeaseClient[int]{client},
			func(operation measure.Operation, s *measure.Sample) error {
				done[operation] = s.Done()
				return s.Err()
			})
		if err != nil {
			t.Fatal(err)
		}

		want := map[measure.Operation]int{measure.Issue: 3, measure.Renew: 6, measure.LookUp: 12, measure.Revoke: 3}
		if !maps.Equal(done, want) {
			t.Errorf("got %v, want %v", done, want)
		}
		if !slices.Equal(client.revoked, []int{1, 2, 3}) {
			t.Errorf("revoked %v, want each of three leases once", client.revoked)
		}
	})
}

func TestEachContenderGoesFirstInTurn(t *testing.T) {
	order := ""
	err := measure.InTurns(3, []string{"a", "b", "c"}, func(_ int, name string) error {
		order += name
		return nil
	})

	if err != nil || order != "abcbcacab" {
		t.Errorf("got %q and %v, want abcbcacab", order, err)
	}
}

func TestTheFiguresOfAProcessAreRead(t *testing.T) {
	self := measure.Processes{os.Getpid()}

	if cpu, err := self.CPUTime(); err != nil || cpu <= 0 {
		t.Errorf("CPU time = %v, %v", cpu, err)
	}
	if sizes, err := self.Memory("VmRSS"); err != nil || sizes[0] <= 0 {
		t.Errorf("memory = %v, %v", sizes, err)
	}
}
