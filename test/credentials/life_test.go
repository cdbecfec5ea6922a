//go:build integration

package credentials

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestCredentialsLogInWhileLeased logs in with leased credentials. They work until the lease ends, in each of the ways in which a
// lease can end, and not after. (S2, S15, L3)
func TestCredentialsLogInWhileLeased(t *testing.T) {
	c, srv := start(t), dbtest.StartPostgres(t)
	e := c.engine("database", srv, nil)
	for _, role := range []string{"renewed", "revoked", "expired", "tree"} {
		e.role(role, time.Hour)
	}
	retired := c.engine("retired", srv, nil)
	retired.role("app", time.Hour)

	for _, test := range []struct {
		name string
		run  func(*testing.T, *engine)
		of   *engine
	}{
		{"renewed beyond its first end", renewed, e}, {"revoked", revoked, e}, {"expired", expired, e},
		{"revoke-prefix of 200", tree, e}, {"mount disabled", disabled, retired},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, test.of) })
	}

	for _, role := range []string{"renewed", "revoked", "expired", "tree", "app"} {
		if left := e.inventory(t, role); len(left) > 0 {
			t.Errorf("left at the server: %v", left)
		}
	}
}

// open opens a session and keeps it open.
func (e *engine) open(t *testing.T, c *credential) *dbtest.Session {
	t.Helper()
	s, err := e.srv.Login(t.Context(), c.username, c.password)
	if err != nil {
		t.Fatalf("log in as %s: %v", c.username, err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// wantEnded checks that a session was ended. It is called after the response that its login is gone.
func wantEnded(t *testing.T, s *dbtest.Session) {
	t.Helper()
	if err := s.PingContext(t.Context()); err == nil {
		t.Error("an open session outlived the lease")
	}
}

// awaitEnded waits until a session is ended. That happens just after its login was disabled.
func awaitEnded(t *testing.T, s *dbtest.Session) {
	t.Helper()
	harness.Eventually(t, "the session ends with its lease", func() bool { return s.PingContext(t.Context()) != nil })
}

// renew sets the time that a lease has left.
func (e *engine) renew(node int, c *credential, increment time.Duration) reply {
	return e.send(node, "POST", "sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":%q}`, c.id, increment))
}

// issueAndRenew returns a login whose short lease was renewed for an hour. If the machine stalls until the lease has ended, it
// starts again with a longer one.
func (e *engine) issueAndRenew(t *testing.T) *credential {
	for ttl := 2 * time.Second; ; ttl *= 2 {
		c := e.issue(t, 1, "renewed", ttl)
		r := e.renew(2, c, time.Hour)
		if r.status == http.StatusOK {
			return c
		}
		if r.status != http.StatusBadRequest {
			t.Fatalf("renew: got %v, want 200, or 400 after the lease's end", r)
		}
		if time.Now().Before(c.earliest()) {
			t.Fatalf("renew: got %v before the lease's earliest end %v, want 200", r, c.earliest())
		}
		e.awaitDropped(t, c)
	}
}

// renewed renews a login beyond the first end of its lease, and so beyond the expiry that PostgreSQL got with it.
func renewed(t *testing.T, e *engine) {
	c := e.issueAndRenew(t)
	session := e.open(t, c)
	time.Sleep(time.Until(c.latest().Add(validUntilGrace + 500*time.Millisecond)))
	e.wantLogin(t, c, true)
	if err := session.PingContext(t.Context()); err != nil {
		t.Errorf("the session after the lease's first end: %v", err)
	}
	if r := e.renew(3, c, time.Second); r.status != http.StatusOK {
		t.Fatalf("shorten the lease: got %v", r)
	}
	e.awaitDropped(t, c)
	e.wantLogin(t, c, false)
	awaitEnded(t, session)
}

// revoked revokes a login. The response comes when the login is gone.
func revoked(t *testing.T, e *engine) {
	c, other := e.issue(t, 2, "revoked", 0), e.issue(t, 3, "revoked", 0)
	session := e.open(t, c)
	e.must(3, "POST", "sys/leases/revoke", `{"lease_id":"`+c.id+`","sync":true}`)
	e.wantLogin(t, c, false)
	wantEnded(t, session)
	e.wantLogin(t, other, true)
	if left := e.inventory(t, "revoked"); len(left) != 1 || left[randomPart(other.id)] == "" {
		t.Errorf("at the server: %v, want the other one", left)
	}
	e.must(1, "POST", "sys/leases/revoke", `{"lease_id":"`+other.id+`","sync":true}`)
	e.wantLogin(t, other, false)
}

// expired lets logins expire. None is refused before the end of its lease, and then all are dropped, with their sessions.
func expired(t *testing.T, e *engine) {
	logins, sessions := make([]*credential, 20), make([]*dbtest.Session, 20)
	inParallel(t, len(logins), len(logins), func(i int) error {
		c, r := e.ask(t.Context(), i%3+1, "expired", 2*time.Second)
		if c == nil {
			return fmt.Errorf("a login: got %v", r)
		}
		logins[i] = c

		time.Sleep(time.Until(c.earliest()) - 500*time.Millisecond)
		session, err := e.srv.Login(t.Context(), c.username, c.password)
		if err != nil && time.Now().Before(c.earliest()) {
			return fmt.Errorf("log in as %s before its lease's end: %w", c.username, err)
		}
		sessions[i] = session // nil if a busy machine logged in too late
		return nil
	})

	for i, c := range logins {
		e.awaitDropped(t, c)
		e.wantLogin(t, c, false)
		if sessions[i] != nil {
			awaitEnded(t, sessions[i])
			sessions[i].Close()
		}
	}
}

// tree revokes two hundred logins with one call, and no others.
func tree(t *testing.T, e *engine) {
	const n = 200
	all := e.fill(t, n, "tree", func() time.Duration { return 0 })
	beside := e.issue(t, 1, "revoked", 0)
	if got := len(e.inventory(t, "tree")); got != n {
		t.Fatalf("%d logins at the server, want %d", got, n)
	}
	session := e.open(t, all[n/2])

	e.must(2, "POST", "sys/leases/revoke-prefix/database/creds/tree", `{"sync":true}`)
	if left := e.inventory(t, "tree"); len(left) > 0 {
		t.Errorf("%d logins are left at the server after the call was answered", len(left))
	}

	var in atomic.Int32
	inParallel(t, 8, n, func(i int) error {
		got, err := e.canLogIn(t.Context(), all[i])
		if got {
			in.Add(1)
		}
		return err
	})
	if in.Load() > 0 {
		t.Errorf("%d logins are let in still", in.Load())
	}

	wantEnded(t, session)
	e.wantLogin(t, beside, true)
	e.must(1, "POST", "sys/leases/revoke", `{"lease_id":"`+beside.id+`","sync":true}`)
}

// disabled disables the mount. All its logins are gone before the mount is.
func disabled(t *testing.T, e *engine) {
	all := e.fill(t, 5, "app", func() time.Duration { return 0 })
	session := e.open(t, all[0])
	e.must(3, "DELETE", "sys/mounts/"+e.path, "")
	harness.Eventually(t, "the mount is gone", func() bool {
		r := e.send(1, "GET", "sys/mounts/"+e.path, "")
		return r.known() && r.status != http.StatusOK
	})
	for _, c := range all {
		e.wantLogin(t, c, false)
	}
	wantEnded(t, session)
	if left := e.inventory(t, "app"); len(left) > 0 {
		t.Errorf("left at the server: %v", left)
	}
}
