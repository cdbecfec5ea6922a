//go:build integration

package rabbitmq_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
)

// faultsCounting returns the proxy's fault for each fault of the suite. hangs counts the requests that begin to hang.
func faultsCounting(hangs *atomic.Int64) map[backendtest.Fault]rabbittest.Fault {
	hang := func(w http.ResponseWriter, r *http.Request, forward func(http.ResponseWriter)) {
		hangs.Add(1)
		rabbittest.Hang(w, r, forward)
	}
	return map[backendtest.Fault]rabbittest.Fault{
		backendtest.FailBefore: rabbittest.Status(http.StatusServiceUnavailable),
		backendtest.FailHalf: rabbittest.When(func(r *http.Request) bool {
			return r.Method != http.MethodPut || !strings.HasPrefix(r.URL.Path, "/api/users/")
		}, rabbittest.Status(http.StatusInternalServerError)),
		backendtest.LoseResponse: rabbittest.After(rabbittest.Drop),
		backendtest.HangBefore:   hang,
		backendtest.HangAfter:    rabbittest.After(hang),
		backendtest.FailAfter:    rabbittest.After(rabbittest.Status(http.StatusBadGateway)),
		backendtest.Twice:        rabbittest.After(rabbittest.Pass),
	}
}

// The suite for all targets, with faults between the engine and a real broker (S12, no credential is forgotten; S13, revocation
// may be repeated).
func TestConformance(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, func(t *testing.T) *backendtest.Harness {
		t.Parallel()
		m := connected(t)
		var hangs atomic.Int64
		faults := faultsCounting(&hangs)

		return &backendtest.Harness{
			Backend: m.engine,
			Request: func() *backend.Request { return m.request(backend.Read, "creds/app", nil) },
			Living:  func() []string { return m.srv.Users(t, "lh-suite-") },
			Plant:   func(f backendtest.Fault) { m.proxy.Plant(faults[f]) },
			Hangs:   func() int { return int(hangs.Load()) },
			Also:    []backendtest.Fault{backendtest.FailAfter, backendtest.Twice},
			FailAt: func(step int) func() bool {
				var calls atomic.Int64
				m.proxy.Plant(rabbittest.When(func(*http.Request) bool { return calls.Add(1) == int64(step) },
					faults[backendtest.FailAfter]))
				return func() bool { return calls.Load() >= int64(step) }
			},
			Heal: func() {
				m.proxy.Heal()
				m.proxy.Wait() // a call that was given up must not arrive after the next one
			},
			Forget: func() {
				_, err := m.engine.Handle(t.Context(), m.request(backend.Delete, "roles/app", nil))
				must(t, err)
			},
			Secrets:       []string{firstPassword},
			RenewsLocally: true,
		}
	})
}
