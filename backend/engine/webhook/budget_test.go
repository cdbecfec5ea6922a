package webhook_test

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// Large responses take turns, in which neither small ones nor those of another tenant wait (T24, malicious targets).
func TestT24_LargeResponsesTakeTurns(t *testing.T) {
	const calls, turns = 40, 12
	large := `{"data":{"a":"` + strings.Repeat("x", 1_000_000) + `"}}`

	for name, withLength := range map[string]bool{"with a length": true, "without a length": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// The first calls stall before their last byte. Flow control lets them get there only if their bodies are being read.
				var arrived, stalled atomic.Int32
				var small atomic.Bool
				resume := make(chan struct{})
				dialer := dialtest.InMemory()
				srv := startHTTP2(t, dialer, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					if small.Load() {
						return
					}
					if withLength {
						w.Header().Set("Content-Length", strconv.Itoa(len(large)))
					}

					stalls := arrived.Add(1) <= calls
					io.WriteString(w, large[:len(large)-1])
					if stalls {
						stalled.Add(1)
						<-resume
					}
					io.WriteString(w, "}")
				}))

				m := forServiceVia(t, dialer, srv)
				m.write("config", map[string]any{"max_answer": webhook.MaxMaxAnswer})
				plan := m.prepare("ci", nil)
				create := func(ctx context.Context, tenant string) error {
					owner := fair.Owner{Account: fair.Account{Kind: fair.Issuances, Tenant: tenant}}
					_, err := m.engine.Create(fair.NewContext(ctx, owner), m.intent(plan))
					return err
				}

				var running sync.WaitGroup
				for range calls {
					running.Go(func() {
						if err := create(t.Context(), "loud/"); err != nil {
							t.Errorf("a call that has its turn later: %v", err)
						}
					})
					synctest.Wait()
				}
				if got := stalled.Load(); got != turns {
					t.Errorf("%d responses are in memory, want %d", got, turns)
				}

				// A call that gets no turn has created its object all the same, which must be revoked.
				ctx, cancel := context.WithCancel(t.Context())
				running.Go(func() {
					err := create(ctx, "loud/")
					switch {
					case err == nil:
						t.Error("a call that ends while it waits: got no error")
					case backend.IsNothingCreated(err):
						t.Errorf("a call that ends while it waits: %v is marked as having created nothing", err)
					case !strings.Contains(err.Error(), "busy with other large responses"):
						t.Errorf("a call that ends while it waits: got %v, want that the engine is busy with other large responses", err)
					}
				})
				synctest.Wait()
				cancel()

				if err := create(t.Context(), "quiet/"); err != nil {
					t.Errorf("another tenant: %v", err)
				}
				small.Store(true)
				if err := create(t.Context(), "loud/"); err != nil {
					t.Errorf("a small response: %v", err)
				}

				close(resume)
				running.Wait()
			})
		})
	}
}
