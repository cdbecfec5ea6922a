package sql_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// changeInPause pauses the static role, replaces its password at the server, and returns the problem that this raises.
func (m repaired) changeInPause(s *simulated) error {
	m.handle(backend.Write, "static-roles/static", map[string]any{"paused": true})
	s.model.SetPassword(static.Name, "set-by-its-owner")
	_, err := m.Router.Jobs()[2].Run(m.t.Context(), m.mount.mount, func() error { return nil })
	return err
}

func TestWritingTheSamePasswordKeepsARoleEnforced(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		m.createStatic()
		password := m.staticPassword()
		if m.changeInPause(s) == nil {
			t.Fatal("the refusal is not reported")
		}
		m.lose(func() {
			s.model.SetPassword(static.Name, password)
			m.handle(backend.Write, "static-roles/static", map[string]any{"password": password, "paused": false})
		})
		must(t, m.repair())
		s.wantLogin(static.Name, password, true)
	})
}

func TestNoRefusalIsStoredBelowItsFeatureLevel(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		engine := database.New(database.Options{Dialer: s.dialer, Dialects: sql.Dialects()})
		defer engine.Close()
		w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}, FeatureLevel: feature.FinishedCalls})
		m := repaired{&mount{w, t, w.Enable("sql", "database", lease.MountConfig{})}, s}
		m.handle(backend.Write, "config/main", s.model.Connection())
		m.createStatic()
		must(t, m.changeInPause(s))
	})
}

func TestARestartChangesNoAccountOfAPausedRole(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour, Users: []sql.User{static, {Name: "b", Password: "b"}}})
		defer other.Close()
		m := newRepaired(t, s)
		m.handle(backend.Write, "config/other", other.Connection())
		m.handle(backend.Write, "static-roles/static", map[string]any{
			"db_name": "other", "usernames": static.Name + ",b", "rotation_period": "1h", "overlap": "1m",
		})
		m.lead()
		m.pass(80)
		m.handle(backend.Write, "static-roles/static", map[string]any{"paused": true})
		other.SetPassword(static.Name, "set-by-its-owner")
		m.pass(30)
		if !other.LogIn("other", static.Name, "set-by-its-owner") {
			t.Fatal("the password does not work before the restart")
		}
		other.FailOver()
		m.pass(30)
		if !other.LogIn("other", static.Name, "set-by-its-owner") {
			t.Error("a password that was set by hand in the pause was replaced")
		}
	})
}

func TestAPausedRoleWhosePasswordWasWrittenEarlyIsStillTried(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		m.handle(backend.Write, "static-roles/static", map[string]any{
			"db_name": "main", "username": static.Name, "rotation_period": "1h", "skip_import_rotation": true, "password": "set-next",
		})
		s.model.SetPassword(static.Name, "set-next")
		m.handle(backend.Write, "static-roles/static", map[string]any{"password": "set-next"})
		if m.changeInPause(s) == nil {
			t.Error("the refusal is not reported")
		}
	})
}

func TestAPasswordThatWasRefusedInAPauseIsNotSetAgain(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		m.createStatic()
		leaked := m.staticPassword()
		if m.changeInPause(s) == nil {
			t.Fatal("the refusal is not reported")
		}
		for _, paused := range []bool{true, false, false} {
			m.handle(backend.Write, "static-roles/static", map[string]any{"paused": paused})
			s.model.FailOver()
			must(t, m.repair())
			s.wantLogin(static.Name, leaked, false)
		}
	})
}

func TestAPausedTakeoverWithAWrongPasswordIsReportedIfTheServerSaysSo(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		m.handle(backend.Write, "static-roles/static", map[string]any{
			"db_name": "main", "username": static.Name, "rotation_period": "1h", "skip_import_rotation": true, "password": "outdated",
		})
		if problem := m.changeInPause(s); (problem != nil) != (s.flavour == sql.Postgres) {
			t.Errorf("got the problem %v, want one only at PostgreSQL", problem)
		}
	})
}
