package expiration_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// TestOtherCallsCauseAtMostOneProbeForEachRecovery: while revocations fail, random series of other calls succeed and fail at two
// connections. Afterwards the backlog resumes as soon as the target has recovered.
func TestOtherCallsCauseAtMostOneProbeForEachRecovery(t *testing.T) {
	const downAfter = 5
	refused := errors.New("connection refused")
	rng := rand.New(rand.NewPCG(testseed.Get(t), 1))
	for round := range 5 {
		bubble(t, func(r *rig) {
			repair := r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: refused})
			r.issueMany(100, time.Second, 0)
			calls := backend.NewCallLog(now, func(_, _ string) bool { return true })
			r.lead(2, func(c *expiration.Config) {
				c.Rand = func() float64 { return 0.999 }
				c.Backends = c.Backends.WithCalls(calls)
			})
			time.Sleep(6 * time.Minute) // the next regular probe is minutes away

			before, recoveries := len(r.destroyed()), 0
			counted := 0 // revocations up to the last success at their connection; they have all failed
			for range 40 {
				connection := []string{"", "other"}[rng.IntN(2)]
				failures := []int{0, 0, 0, 1, 2, downAfter}[rng.IntN(6)]
				for range failures {
					noteCheck(calls, connection, refused)
				}
				if connection == "" {
					failures += len(r.destroyed()) - counted
					counted = len(r.destroyed())
				}
				noteCheck(calls, connection, nil)
				if failures >= downAfter {
					recoveries++
				}
				time.Sleep(time.Duration(rng.Int64N(int64(time.Second))))
			}
			if probes := len(r.destroyed()) - before; probes > recoveries {
				t.Errorf("round %d: %d probes for %d recoveries", round, probes, recoveries)
			}

			for range downAfter {
				noteCheck(calls, "", refused)
			}
			repair()
			noteCheck(calls, "", nil)
			r.waitEmpty("a", 5*time.Second)
		})
	}
}
