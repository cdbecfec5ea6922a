package webhook_test

import (
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestAProbeNeedsNoInventoryAndCannotChangeAnything(t *testing.T) {
	for status, up := range map[int]bool{204: true, 401: true, 405: true, 501: true, 500: false, 502: false, 503: false} {
		dialer := dialtest.New(t)
		srv := startTLS(t, dialer, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodOptions {
				t.Errorf("method = %s, want OPTIONS", r.Method)
			}
			if r.Header.Get("X-Leasehold-Signature") != "" {
				t.Errorf("headers = %v, want no signature", r.Header)
			}
			w.WriteHeader(status)
		}))
		m := forServiceVia(t, dialer, srv)
		m.write("roles/ci", map[string]any{"inventory_url": ""})

		if err := m.engine.Probe(t.Context(), "m", m.store, ""); (err == nil) != up {
			t.Errorf("status %d: got %v, want success: %v", status, err, up)
		}

		srv.Close()
		if m.engine.Probe(t.Context(), "m", m.store, "") == nil {
			t.Error("the probe of a stopped service has succeeded")
		}
	}
}
