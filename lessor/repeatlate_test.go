package lessor_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The client leaves while the target hangs, and repeats its key. The target may carry out the two calls in either order.
func TestARepeatDoesNotShareItsNameWithACallThatWasNotAnswered(t *testing.T) {
	for _, active := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			target := fake.New()
			engine := target.Spec()
			engine.Type, engine.Fenced = "unfenced", false
			w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
			request := w.Request(w.Enable("db", "unfenced", lease.MountConfig{}), backend.Read, "creds/ci")
			request.IdempotencyKey = "k"
			if active {
				if _, err := w.Lessor.Issue(t.Context(), request); err != nil {
					t.Fatal(err)
				}
			}

			release := target.Hang(fake.Create)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := w.Lessor.Issue(ctx, request); err == nil {
				t.Fatal("the call has not failed")
			}
			release()

			if _, err := w.Lessor.Issue(t.Context(), request); err != nil {
				t.Fatal(err)
			}
			calls := target.Calls(fake.Create)
			if late, last := calls[len(calls)-2], calls[len(calls)-1]; late.ExternalName == last.ExternalName {
				t.Errorf("active %t: both calls are for %s", active, last.ExternalName)
			}
		})
	}
}
