//go:build integration

package conformance

import (
	"errors"
	"sync"
	"testing"
)

// contest is a race of calls of which only a few can succeed.
type contest struct {
	calls  int
	wins   int
	status int // status of the response to calls that come too late
}

// run makes the calls at the same time, spread over all nodes. prepare creates what they compete for, and returns the call. Exactly
// the allowed number must succeed, and the others must be refused.
func (q contest) run(t *testing.T, at func(int) sdk, prepare func() func(c sdk) error) {
	t.Helper()
	won, odd := q.race(at, prepare())
	if won != q.wins {
		t.Errorf("%d of %d racing calls succeeded, want %d", won, q.calls, q.wins)
	}
	if odd != nil {
		t.Errorf("a racing call failed with %v, want the status %d", odd, q.status)
	}
}

// race returns the number of successful calls, and any error other than the expected refusal.
func (q contest) race(at func(int) sdk, try func(c sdk) error) (won int, odd error) {
	var all sync.WaitGroup
	begin, responses := make(chan struct{}), make(chan error, q.calls)
	for i := range q.calls {
		c := at(i%3 + 1)
		all.Go(func() {
			<-begin
			err := try(c)
			if c.Status(err) == q.status {
				err = errTooLate
			}
			responses <- err
		})
	}

	close(begin)
	all.Wait()
	close(responses)

	for err := range responses {
		switch err {
		case nil:
			won++
		case errTooLate:
		default:
			odd = err
		}
	}
	return won, odd
}

var errTooLate = errors.New("refused as it should be")
