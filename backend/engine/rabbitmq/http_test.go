package rabbitmq_test

import (
	"maps"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
)

// These faults happen in front of the broker, and take minutes. So they run in virtual time, where no real broker can.
func TestHTTPFaults(t *testing.T) {
	backendtest.RunHTTP(t, func(t *testing.T, front *backendtest.Front) *backendtest.Harness {
		users := &userTable{names: make(map[string]bool)}
		srv := front.Serve(users.routes())

		m := newMountVia(t, front.Dialer)
		m.write("config/connection", offline(params{"connection_uri": srv.URL, "ca_cert": backendtest.CertificatePEM(srv)}))
		m.write("roles/app", params{"tags": "management"})
		return &backendtest.Harness{
			Backend: m.engine,
			Request: func() *backend.Request { return m.request(backend.Read, "creds/app", nil) },
			Living:  users.list,
		}
	})
}

// userTable is the part of the management API that creates and deletes users.
type userTable struct {
	mu    sync.Mutex // guards names
	names map[string]bool
}

func (u *userTable) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/users/{name}", func(w http.ResponseWriter, r *http.Request) {
		u.mu.Lock()
		defer u.mu.Unlock()
		if r.Method == http.MethodDelete {
			delete(u.names, r.PathValue("name"))
		} else {
			u.names[r.PathValue("name")] = true
		}
		w.WriteHeader(http.StatusNoContent)
	})
	return mux
}

func (u *userTable) list() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Collect(maps.Keys(u.names))
}
