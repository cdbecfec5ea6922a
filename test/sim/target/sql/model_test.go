package sql_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

func TestADropWaitsForAnAbandonedCreation(t *testing.T) {
	eachFlavour(t, func(t *testing.T, m *simulated) {
		s := m.subject()
		srv, l := s.open(), s.login("a")
		time.AfterFunc(5*time.Second, m.env.Gate.Inject(target.Fault{WritesOnly: true, Times: 1, Hang: true}))
		if _, err := srv.Create(s.briefly(), l); err == nil {
			t.Fatal("a creation that hangs has succeeded")
		}

		must(t, srv.Drop(t.Context(), l))
		time.Sleep(time.Minute)
		last := m.lastChange(l.Name)
		if !last.Gone {
			t.Errorf("the login's last change is %+v, want its deletion", last)
		}
		if last.By.From == "" {
			t.Errorf("the login's last change is %+v, want one that a client has made", last)
		}
	})
}

func TestFaultsOfACreation(t *testing.T) {
	eachFlavour(t, func(t *testing.T, m *simulated) {
		s := m.subject()
		srv, l := s.open(), s.login("a")
		m.env.Gate.Inject(target.Fault{WritesOnly: true, Times: 1, Outcome: target.Refused})
		_, err := srv.Create(t.Context(), l)
		s.wantClass(err, dialect.ErrorClass{Temporary: true})
		m.wantLogin(l.Name, l.Secret, false)

		m.env.Gate.Inject(target.Fault{WritesOnly: true, Times: 1, Outcome: target.Lost})
		switch _, err = srv.Create(t.Context(), l); {
		case err == nil:
			t.Error("a creation whose response is lost has succeeded")
		case s.dialect.Classify(err).Code != "":
			t.Errorf("got %v, want an error without a code, which leaves the outcome open", err)
		case errors.As(err, new(*dialect.Unsent)):
			t.Errorf("got %v, which says that nothing was sent, want the outcome left open", err)
		}
		m.wantLogin(l.Name, l.Secret, true)
		if got := m.account(l.Name).Rights; (got == sql.Rights(1)) != s.postgres {
			t.Errorf("the login has the rights %q, want none on MySQL and all on PostgreSQL", got)
		}

		s.create(srv, l)
		if got := m.account(l.Name).Rights; got != sql.Rights(1) {
			t.Errorf("after a retry the login has the rights %q, want %q", got, sql.Rights(1))
		}

		for _, call := range m.env.Gate.Calls() {
			if strings.Contains(call.What, l.Secret) {
				t.Errorf("the call %q shows the login's password", call.What)
			}
			if strings.Contains(call.What, sql.InitialPassword) {
				t.Errorf("the call %q shows Leasehold's own password", call.What)
			}
		}
	})
}

func TestADropClosesTheLoginFirst(t *testing.T) {
	eachFlavour(t, func(t *testing.T, m *simulated) {
		s := m.subject()
		srv, l := s.open(), s.login("a")
		s.create(srv, l)
		m.wantLogin(l.Name, l.Secret, true)

		for passed, sessions := range []int{1, 0} {
			stop := m.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: passed + 1, Outcome: target.Dropped})
			if srv.Drop(t.Context(), l) == nil {
				t.Fatalf("a drop that is interrupted after %d writes has succeeded", passed+1)
			}
			if m.lastChange(l.Name).Gone {
				t.Fatalf("a drop that is interrupted after %d writes has removed the login", passed+1)
			}
			stop()
			m.wantLogin(l.Name, l.Secret, false)
			s.wantSessions(l.Name, sessions)
		}
	})
}

func TestAFrozenCallerLosesTheLockOfAnAccount(t *testing.T) {
	eachFlavour(t, func(t *testing.T, m *simulated) {
		s := m.subject()
		late := s.change("late", "")
		late.Commit = func() error {
			begun := time.Now()
			must(t, s.open().SetPassword(t.Context(), s.change("new", "")))
			if waited := time.Since(begun); waited != sqldb.IdleLockTimeout {
				t.Errorf("the next change has waited %s, want %s", waited, sqldb.IdleLockTimeout)
			}
			return nil
		}
		if s.open().SetPassword(t.Context(), late) == nil {
			t.Error("the late change has succeeded")
		}
		m.wantLogin(static.Name, "new", true)
	})
}

func TestASilentCallerLosesTheLockOfRotateRoot(t *testing.T) {
	eachFlavour(t, func(t *testing.T, m *simulated) {
		s := m.subject()
		silent, _ := s.session(sql.InitialPassword)
		next, _ := s.session(sql.InitialPassword)
		_, _, err := silent.Change(t.Context(), nil, "first")
		must(t, err)
		time.Sleep(time.Minute)
		_, _, err = next.Change(t.Context(), nil, "second")
		must(t, err)
		m.wantLogin(sql.OwnAccount, "second", true)
	})
}

func TestAFailoverLosesRecentChanges(t *testing.T) {
	eachFlavour(t, func(t *testing.T, m *simulated) {
		s := m.subject()
		srv, old, recent := s.open(), s.login("old"), s.login("recent")
		s.create(srv, old)
		m.model.SetPassword(static.Name, "kept")
		time.Sleep(time.Minute)
		s.create(srv, recent)
		must(t, srv.Drop(t.Context(), old))
		must(t, srv.SetPassword(t.Context(), s.change("lost", "")))
		m.wantLogin(static.Name, "lost", true)
		session, _ := s.session(sql.InitialPassword)

		before := len(m.env.Ledger.Changes())
		if !m.model.FailOverLosing(time.Second) {
			t.Fatal("a running server does not fail over")
		}
		if lost := m.env.Ledger.Changes()[before:]; slices.ContainsFunc(lost, func(c target.Change) bool { return c.By.From != "" }) {
			t.Errorf("got the changes %+v, want none by a caller", lost)
		}
		if _, err := session.Identify(t.Context()); err == nil {
			t.Error("a connection has survived")
		}
		s.wantSessions(static.Name, 0)
		m.wantLogin(static.Name, "kept", true)
		m.wantLogin(old.Name, old.Secret, true)
		m.wantLogin(recent.Name, recent.Secret, false)

		must(t, srv.SetPassword(t.Context(), s.change("replicated", "")))
		m.model.FailOver()
		m.wantLogin(static.Name, "replicated", true)

		m.model.Stop(node, true)
		if m.model.FailOver() {
			t.Error("a stopped server fails over")
		}
		if m.model.LogIn(node, static.Name, "replicated") {
			t.Error("a stopped server accepts a login")
		}
		if srv.Ping(s.briefly()) == nil {
			t.Error("a stopped server responds to a ping")
		}
	})
}
