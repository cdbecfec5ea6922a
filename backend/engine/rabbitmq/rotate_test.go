//go:build integration

package rabbitmq_test

import (
	"context"
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/lease"
)

// hasFirstPassword reports whether the account still has the password that the operator knows.
func (m *mount) hasFirstPassword() bool {
	_, err := newMount(m.T).try("config/connection", params{"connection_uri": m.srv.URL, "username": m.account, "password": firstPassword})
	return err == nil
}

// confirm runs the engine's task, as a new leader does, and checks that afterwards no call begins with a wrong password.
func (m *mount) confirm() {
	m.Helper()
	_, err := m.engine.Tasks[0].Run(m.Context(), &backend.Round{Request: m.request(0, "", nil)})
	must(m.T, err)
	var calls atomic.Int64
	m.proxy.Plant(rabbittest.When(func(*http.Request) bool { return calls.Add(1) > 0 }, rabbittest.Pass))
	defer m.proxy.Heal()
	must(m.T, m.engine.Accounts.TryConnection(m.Context(), m.store, "config/connection"))
	if calls.Load() != 1 {
		m.Errorf("a login takes %d calls, want 1", calls.Load())
	}
}

func TestRotateRoot(t *testing.T) {
	t.Parallel()
	m := connected(t)
	l := m.issue("app")
	advice := m.write("config/rotate-root", nil)
	if advice != "" {
		t.Errorf("got the advice %q, want none", advice)
	}
	if m.snapshots != 1 {
		t.Errorf("%d snapshots, want 1", m.snapshots)
	}
	if m.hasFirstPassword() {
		t.Error("the old password still works")
	}
	must(t, l.destroy())
	var got struct{ Tags []string }
	m.srv.Must(t, http.MethodGet, "users/"+m.account, nil, &got)
	if strings.Join(got.Tags, ",") != "administrator,monitoring" {
		t.Errorf("the account has the tags %q", got.Tags)
	}
}

func TestScheduledRotateRoot(t *testing.T) {
	t.Parallel()
	m := connected(t)
	backendtest.ScheduledRoot(t, m.engine, "config/connection", m.request)
	if m.hasFirstPassword() {
		t.Error("the old password still works")
	}
}

func TestCallsContinueDuringRotations(t *testing.T) {
	t.Parallel()
	m := connected(t)

	var wg sync.WaitGroup
	var done atomic.Bool
	for range 3 {
		l := m.intend("app")
		wg.Go(func() {
			for !done.Load() {
				if err := l.destroy(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}

	var rotations sync.WaitGroup
	for range 6 {
		req := m.request(backend.Write, "config/rotate-root", nil)
		req.Snapshot = nil
		rotations.Go(func() {
			if _, err := m.engine.Handle(t.Context(), req); err != nil {
				t.Error(err)
			}
		})
	}

	rotations.Wait()
	done.Store(true)
	wg.Wait()
	m.works()
}

// cutOff is the store of a leader that loses its place after some writes.
type cutOff struct {
	backend.Store
	writes int
}

func (s *cutOff) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	if s.writes--; s.writes < 0 {
		return lease.Errorf(lease.Unavailable, "no leader")
	}
	return s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
}

func TestNoPasswordIsLostWhereverARotationStops(t *testing.T) {
	t.Parallel()
	failing, put := rabbittest.Status(http.StatusBadGateway), method(http.MethodPut)
	whoami := func(r *http.Request) bool { return r.URL.Path == "/api/whoami" }

	for name, test := range map[string]struct {
		fault   rabbittest.Fault
		writes  int
		changed bool
	}{
		"before the candidate is stored": {rabbittest.Pass, 0, false},
		"before the change":              {rabbittest.When(put, failing), 9, false},
		"the answer is lost":             {rabbittest.When(put, rabbittest.After(failing)), 9, true},
		"the test fails":                 {rabbittest.When(whoami, failing), 9, true},
		"before the confirmation":        {rabbittest.Pass, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := connected(t)

			m.proxy.Plant(test.fault)
			for range 6 { // more than there is room for candidates
				req := m.request(backend.Write, "config/rotate-root", nil)
				req.Store = &cutOff{m.store, test.writes}
				if _, err := m.engine.Handle(t.Context(), req); err == nil {
					t.Fatal("the rotation succeeded")
				}
			}
			m.proxy.Heal()

			changed := !m.hasFirstPassword()
			if changed != test.changed {
				t.Errorf("the password was changed: %v, want %v", changed, test.changed)
			}
			if changed && m.snapshots == 0 {
				t.Error("the password was changed without a snapshot")
			}

			m.works()
			m.confirm()
		})
	}
}

// A former leader's change may reach the broker after the next leader has found the old password in force.
func TestAChangeThatArrivesLate(t *testing.T) {
	t.Parallel()
	m := connected(t)
	late := make(chan func(http.ResponseWriter), 1)
	m.proxy.Plant(rabbittest.When(method(http.MethodPut), func(w http.ResponseWriter, _ *http.Request, forward func(http.ResponseWriter)) {
		late <- forward
		w.WriteHeader(http.StatusGatewayTimeout)
	}))
	_, err := m.try("config/rotate-root", nil)
	wantError(t, err, lease.Upstream, "both are kept")
	m.confirm()
	m.write("config/connection", params{"password": firstPassword})
	(<-late)(httptest.NewRecorder())
	if m.hasFirstPassword() {
		t.Fatal("the change did not arrive")
	}
	m.works()
}

// Terraform and scripts write the first password again.
func TestAWriteLosesNoRotatedPassword(t *testing.T) {
	t.Parallel()
	m := connected(t)
	m.write("config/rotate-root", nil)
	_, err := m.try("config/connection", params{"password": firstPassword})
	wantError(t, err, lease.Invalid, "leave the password out")
	for range 6 {
		advice := m.write("config/connection", params{"password": rand.Text(), "verify_connection": false})
		if !strings.Contains(advice, "is kept") {
			t.Errorf("got the advice %q", advice)
		}
	}
	m.works()
	m.confirm()

	m.write("config/connection", params{"connection_uri": m.srv.URL, "password": "for another broker", "verify_connection": false})
	wantError(t, m.intend("app").create(), lease.Upstream, "refuses") // the rotated password is not sent to another address
	m.write("config/connection", params{"connection_uri": m.proxy.URL, "password": firstPassword, "verify_connection": false})
	m.works()
	m.write("config/connection", params{"connection_uri": m.srv.URL}) // without a password, it moves along
	m.works()
}

func TestMountsThatShareTheAccountGetTheNewPassword(t *testing.T) {
	t.Parallel()
	m := connected(t)
	other := func(uri, password string) *mount {
		o := newMount(t)
		o.write("config/connection", params{"connection_uri": uri, "username": m.account, "password": password, "verify_connection": false})
		o.write("roles/app", params{"tags": "management"})
		return o
	}

	elsewhere, down := rabbittest.NewProxy(t, m.srv), rabbittest.NewProxy(t, m.srv)
	elsewhere.Start()
	down.Start()
	elsewhere.Plant(func(w http.ResponseWriter, _ *http.Request, _ func(http.ResponseWriter)) {
		w.Write([]byte(`{"value":"another"}`))
	})
	down.Plant(rabbittest.Status(http.StatusBadGateway))

	sharers := []*mount{other(m.proxy.URL, firstPassword), other(m.srv.URL, firstPassword)}
	strangers := []*mount{other(m.proxy.URL, "a guess"), other(elsewhere.URL, firstPassword), other(down.URL, firstPassword)}
	m.all = append(append([]*mount{m, newMount(t)}, sharers...), strangers...)

	advice := m.write("config/rotate-root", nil)
	if !strings.HasPrefix(advice, strangers[2].mount.Path) {
		t.Errorf("got the advice %q, want one about the mount whose broker is down", advice)
	}
	if strings.Contains(advice, "\n") {
		t.Errorf("got the advice %q, want a single line", advice)
	}

	elsewhere.Heal()
	down.Heal()
	for _, o := range sharers {
		o.works()
	}
	for _, o := range strangers {
		wantError(t, o.intend("app").create(), lease.Upstream, "refuses")
	}
}
