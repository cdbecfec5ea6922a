package backendtest

import (
	"context"
	"crypto/rand"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// AuthMount is a mount of an auth method in memory, and a client that calls it.
type AuthMount[M backend.Backend] struct {
	testing.TB

	Method M
	Spec   *backend.Spec
	Mount  *lease.Mount
	Store  *Store
	Now    lease.Time // the log time of requests
	From   string     // the client's address
}

// NewAuthMount returns an empty mount of the method, with the ID m1 and the path auth/TYPE/. It closes the method after the test.
func NewAuthMount[M backend.Backend](t testing.TB, method M) *AuthMount[M] {
	s := method.Spec()
	t.Cleanup(func() {
		if err := backend.NewRegistry(s).Close(); err != nil {
			t.Error(err)
		}
	})

	return &AuthMount[M]{TB: t, Method: method, Spec: s, Mount: &lease.Mount{ID: "m1", Path: "auth/" + s.Type + "/", Type: s.Type},
		Store: NewStore(), Now: 1, From: "192.0.2.7"}
}

// Request returns a request to the mount, from the address From and without a token.
func (m *AuthMount[M]) Request(op backend.Operation, path string, params map[string]any) *backend.Request {
	return &backend.Request{Mount: m.Mount, Operation: op, Path: path, Params: params, Store: m.Store, Now: m.Now,
		ClientAddr: backend.ClientAddr{Addr: netip.MustParseAddr(m.From)}, Random: rand.Reader}
}

// Handle sends a request that is not a login.
func (m *AuthMount[M]) Handle(op backend.Operation, path string, params map[string]any) (*backend.Response, error) {
	return m.Spec.Handle(context.Background(), m.Request(op, path, params))
}

// Must calls Handle, ends the test on an error, and returns the response, which may be nil.
func (m *AuthMount[M]) Must(op backend.Operation, path string, params map[string]any) *backend.Response {
	m.Helper()
	resp, err := m.Handle(op, path, params)
	if err != nil {
		m.Fatalf("%s: %v", path, err)
	}
	return resp
}

// Login sends a login request with these parameters to the path "login".
func (m *AuthMount[M]) Login(ctx context.Context, params map[string]any) (*backend.LoginPlan, error) {
	return m.Spec.Auth.Login(ctx, m.Request(backend.Write, "login", params))
}

// Refused ends the test unless err is a *lease.Error with this code, whose message begins with message. It returns the whole text of the
// error, including the cause.
func Refused(t testing.TB, err error, code lease.Code, message string) string {
	t.Helper()
	var e *lease.Error
	if !errors.As(err, &e) || e.Code != code || !strings.HasPrefix(e.Message, message) {
		t.Fatalf("got %v, want %v %q", err, code, message)
	}
	return e.Error()
}
