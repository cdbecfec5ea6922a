package webhook_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// One tenant has several accounts, and each takes its half of what is left of the reserve.
func TestOneTenantCannotTakeTheReserve(t *testing.T) {
	large := `{"data":{"a":"` + strings.Repeat("x", 100_000) + `"}}`

	synctest.Test(t, func(t *testing.T) {
		var healthy atomic.Bool
		resume := make(chan struct{})
		dialer := dialtest.InMemory()
		srv := startHTTP2(t, dialer, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			stalls := !healthy.Load()
			io.WriteString(w, large[:len(large)-1])
			w.(http.Flusher).Flush()
			if stalls {
				<-resume
			}
			io.WriteString(w, "}")
		}))

		m := forServiceVia(t, dialer, srv)
		m.write("config", map[string]any{"max_answer": webhook.MaxMaxAnswer, "timeout": "5m"})
		plan := m.prepare("ci", nil)
		call := func(ctx context.Context, kind fair.Kind, tenant string) error {
			_, err := m.engine.Create(fair.NewContext(ctx, fair.Owner{Account: fair.Account{Kind: kind, Tenant: tenant}}), m.intent(plan))
			return err
		}

		// Twelve issuances, one renewal, and one call of the leader for the same tenant, such as an inventory.
		var running sync.WaitGroup
		for i := range 14 {
			kind := fair.Issuances
			if i >= 12 {
				kind = []fair.Kind{fair.Calls, fair.Background}[i-12]
			}
			running.Go(func() { _ = call(t.Context(), kind, "loud/") })
			synctest.Wait()
		}

		healthy.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := call(ctx, fair.Issuances, "quiet/"); err != nil {
			t.Errorf("another tenant, whose service is healthy: %v", err)
		}

		close(resume)
		running.Wait()
	})
}

func TestALargeCredentialHoldsItsShareUntilItIsDelivered(t *testing.T) {
	const turns = 12
	large := `{"data":{"a":"` + strings.Repeat("x", 100_000) + `"}}`

	synctest.Test(t, func(t *testing.T) {
		dialer := dialtest.InMemory()
		srv := startHTTP2(t, dialer, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, large) }))
		m := forServiceVia(t, dialer, srv)
		m.write("config", map[string]any{"max_answer": webhook.MaxMaxAnswer})
		plan := m.prepare("ci", nil)

		ctx, deliver := fair.WithResult(t.Context())
		var created atomic.Int32
		for range turns + 1 {
			go func() {
				if _, err := m.engine.Create(ctx, m.intent(plan)); err == nil {
					created.Add(1)
				}
			}()
			synctest.Wait()
		}
		if got := created.Load(); got != turns {
			t.Errorf("%d credentials are in memory, want %d", got, turns)
		}

		deliver()
		synctest.Wait()
		if got := created.Load(); got != turns+1 {
			t.Errorf("after their delivery, %d of %d were created", got, turns+1)
		}
	})
}
