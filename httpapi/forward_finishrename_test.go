package httpapi_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// strictTarget does not bring back the missing credential of an active lease, like the engines for SQL, RabbitMQ and AWS.
type strictTarget struct {
	backend.Target
	objects *fake.Backend
}

func (s strictTarget) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	if in.Living && !slices.Contains(s.objects.Living(), in.ExternalName) {
		return nil, in.Conflict("its login no longer exists")
	}
	return s.Target.Create(ctx, in)
}

// The lease is active when the call is continued. If that attempt is interrupted too, the lease gets a new name. The target then fails
// once, and the client repeats its call.
func TestARepeatCreatesTheCredentialOfARenamedLease(t *testing.T) {
	for _, twice := range []bool{false, true} {
		t.Run(fmt.Sprint("renamed ", twice), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				target := fake.New()
				engine := target.Spec()
				engine.Type, engine.Target = "strict", strictTarget{engine.Target, target}
				f := newFailover(t, "n2", "n1", engine)
				f.Enable("strict/", "strict", lease.MountConfig{})

				failOnce := func() { target.Inject(fake.Fault{Action: fake.Create, Times: 1}) }
				f.afterwards = failOnce
				if twice {
					f.afterwards = func() {
						f.afterwards = failOnce
						f.loseAt(0, lessortest.LoseAfter) // Resume
					}
				}
				f.loseResponse.Store(true)

				issue := func() reply { return f.ask("GET", "strict/creds/r", "root", "", header("Idempotency-Key", "k")) }
				if got := issue(); got.status < 500 {
					t.Fatalf("the target has failed, and the call got %d %s", got.status, got.text)
				}

				f.Settle()
				want(t, "the repeat", issue(), 200)

				f.Settle()
				if leases, living := f.count("strict/"), target.Living(); leases != len(living) {
					t.Errorf("%d leases live, and the target has %v", leases, living)
				}
			})
		})
	}
}
