package webhook_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// The suite for all targets, with a service that fails as the suite requires (S12, no credential is forgotten; S13, revocation
// may be repeated; S14, outdated calls change nothing).
func TestConformance(t *testing.T) {
	for name, start := range map[string]starter{
		"https": startTLS, "http on loopback": startPlain, "HTTP/2": startHTTP2,
	} {
		t.Run(name, func(t *testing.T) {
			backendtest.RunVirtual(t, func(t *testing.T) *backendtest.Harness {
				dialer := dialtest.InMemory()
				s := newService(t, dialer, start)
				m := forServiceVia(t, dialer, s.srv)

				return &backendtest.Harness{
					Backend: m.engine,
					Request: func() *backend.Request { return m.request(backend.Read, "creds/ci", nil) },
					Living:  s.living,
					Until:   s.until,
					Plant:   s.plant,
					Heal:    s.heal,
					Forget: func() {
						if _, err := m.handle(backend.Delete, "roles/ci", nil); err != nil {
							t.Fatal(err)
						}
					},
					Secrets: []string{signingKey, handle},
					Also:    []backendtest.Fault{backendtest.FailAfter, backendtest.Twice},
					FailAt:  s.failStep,
					Fenced:  true,
				}
			})
		})
	}
}

func TestHTTPFaults(t *testing.T) {
	backendtest.RunHTTP(t, func(t *testing.T, front *backendtest.Front) *backendtest.Harness {
		s := newService(t, front.Dialer, func(_ *testing.T, _ *dialtest.Dialer, h http.Handler) *httptest.Server { return front.Serve(h) })
		m := forServiceVia(t, front.Dialer, s.srv)
		return &backendtest.Harness{
			Backend: m.engine,
			Request: func() *backend.Request { return m.request(backend.Read, "creds/ci", nil) },
			Living:  s.living,
		}
	})
}
