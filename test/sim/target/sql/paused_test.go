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
