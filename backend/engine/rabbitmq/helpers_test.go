package rabbitmq_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

type params = map[string]any

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func unique(prefix string) string { return prefix + strings.ToLower(rand.Text()[:10]) }

// wantError checks the code of an error, and the message that a caller sees.
func wantError(t *testing.T, err error, code lease.Code, text string) {
	t.Helper()
	switch e, ok := errors.AsType[*lease.Error](err); {
	case !ok || e.Code != code:
		t.Errorf("got %v, want an error of code %v with %q", err, code, text)
	case !strings.Contains(e.Message, text):
		t.Errorf("got the message %q, want one with %q", e.Message, text)
	}
}

// mount is a mount in memory.
type mount struct {
	*testing.T
	engine *backend.Spec
	mount  *lease.Mount
	store  backend.Store
	mark   string
	now    lease.Time
	live   int      // what Request.Live returns
	all    []*mount // the mounts of its namespace; nil: only itself

	passwords passwordPolicies

	// These are set only for a connected mount.
	srv       *rabbittest.Server
	proxy     *rabbittest.Proxy
	account   string
	snapshots int
}

func newMount(t *testing.T) *mount { return newMountVia(t, dialtest.New(t)) }

func newMountVia(t *testing.T, dialer dial.Dialer) *mount {
	id := unique("m")
	m := &mount{T: t, engine: rabbitmq.New(rabbitmq.Options{Dialer: dialer}).Spec(),
		mount: &lease.Mount{ID: id, Path: id + "/", Type: "rabbitmq"},
		store: backendtest.NewStore(), mark: backend.Mark(unique("c")), now: 1}
	t.Cleanup(func() { must(t, m.engine.Close()) })
	return m
}

const firstPassword = "the password at first"

func (m *mount) request(op backend.Operation, path string, p params) *backend.Request {
	req := &backend.Request{Mount: m.mount, Operation: op, Path: path, Params: p, Store: m.store, Random: rand.Reader, Now: m.now,
		Token: &lease.Token{DisplayName: "token"}, Live: func(string) int { return m.live }, Passwords: m.passwords}
	if path == "config/rotate-root" {
		req.Snapshot = func(context.Context) error { m.snapshots++; return nil }
	}
	if m.all != nil {
		req.Siblings = func(yield func(*lease.Mount, backend.Store) bool) {
			for _, other := range m.all {
				if !yield(other.mount, other.store) {
					return
				}
			}
		}
	}
	return req
}

func (m *mount) try(path string, p params) (*backend.Response, error) {
	return m.engine.Handle(m.Context(), m.request(backend.Write, path, p))
}

// write returns the warnings and the advice.
func (m *mount) write(path string, p params) string {
	m.Helper()
	resp, err := m.try(path, p)
	must(m.T, err)
	if resp == nil {
		return ""
	}
	return strings.Join(append(resp.Warnings, resp.Advice...), "\n")
}

func (m *mount) plan(role string) *backend.Plan {
	m.Helper()
	plan, err := m.engine.Prepare(m.Context(), m.request(backend.Read, "creds/"+role, nil))
	must(m.T, err)
	return plan
}

// login is the user of a lease.
type login struct {
	*mount
	intent   *backend.Intent
	password string
}

func (m *mount) intend(role string) *login {
	m.Helper()
	plan := m.plan(role)
	return &login{mount: m, intent: &backend.Intent{ExternalName: plan.ExternalName(m.mark, rand.Text()), Role: role,
		Internal: plan.Internal, Request: m.request(backend.Read, "creds/"+role, nil)}}
}

func (m *mount) issue(role string) *login {
	m.Helper()
	l := m.intend(role)
	must(m.T, l.create())
	return l
}

func (l *login) create() error {
	made, err := l.engine.Target.Create(l.Context(), l.intent)
	if err == nil {
		l.password, l.intent.Internal = made.Data["password"].(string), made.Internal
	}
	return err
}

func (l *login) destroy() error {
	return l.engine.Target.Destroy(l.Context(), &backend.Destruction{
		ExternalName: l.intent.ExternalName, Mount: l.mount.mount, Internal: l.intent.Internal, Store: l.store})
}

func (l *login) wantLogin(want bool) {
	l.Helper()
	if got, err := l.srv.CanLogIn(l.intent.ExternalName, l.password); got != want || err != nil {
		l.Errorf("log in as %s: got %v, %v, want %v", l.intent.ExternalName, got, err, want)
	}
}

// works checks that the mount can create and delete a user.
func (m *mount) works() {
	m.Helper()
	must(m.T, m.issue("app").destroy())
}

func method(name string) func(*http.Request) bool {
	return func(r *http.Request) bool { return r.Method == name }
}

// passwordPolicies has the texts of policies by name.
type passwordPolicies map[string]string

func (p passwordPolicies) PasswordPolicy(_, name string) (backend.PasswordPolicy, error) {
	if p[name] == "" {
		return nil, nil
	}
	return policy.ParsePassword(p[name])
}
