package sql_test

import (
	"maps"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

func TestTheEngineIssuesRenewsAndRevokes(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newMount(t, s)
		m.handle(backend.Write, "roles/app", with(sql.Role(2), map[string]any{"db_name": "main", "default_ttl": "1h"}))

		issued, err := m.Lessor.Issue(t.Context(), m.Request(m.mount, backend.Read, "creds/app"))
		must(t, err)
		user, password := issued.Data["username"].(string), issued.Data["password"].(string)
		s.wantLogin(user, password, true)

		first := s.account(user)
		if first.Rights != sql.Rights(2) {
			t.Errorf("the ledger has the rights %q, want %q", first.Rights, sql.Rights(2))
		}
		if first.Sessions != 1 {
			t.Errorf("the ledger has %d sessions, want one", first.Sessions)
		}
		if first.Until.IsZero() != (s.flavour == sql.MySQL) {
			t.Errorf("the ledger has the expiry %v, want one only on PostgreSQL", first.Until)
		}

		m.Clock.Advance(time.Minute)
		_, _, err = m.Lessor.Renew(t.Context(), replica.Progress{}, "", issued.Lease.ID, time.Hour)
		must(t, err)
		if got := s.account(user).Until.Sub(first.Until); s.flavour == sql.Postgres && got != time.Minute {
			t.Errorf("the renewal has moved the expiry by %s, want a minute", got)
		}

		_, err = m.Proposer.Propose(t.Context(), &command.Revoke{Ids: []string{issued.Lease.ID}, Cause: string(lease.CauseRevoked)})
		must(t, err)
		m.Clock.Advance(time.Minute)
		m.Settle()
		s.wantLogin(user, password, false)

		last := s.lastChange(user)
		if !last.Gone {
			t.Errorf("the login's last change is %+v, want its deletion", last)
		}
		if last.Sessions > 0 {
			t.Errorf("the login's last change leaves %d sessions, want none", last.Sessions)
		}
		if last.By.From != s.env.Net.Host("leasehold").IP().String() {
			t.Errorf("the login's last change came from %q, want Leasehold's address", last.By.From)
		}
	})
}

func TestTheEngineRotatesItsOwnAccountAndAStaticRole(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newMount(t, s)
		m.handle(backend.Write, "rotate-root/main", nil)
		s.wantLogin(sql.OwnAccount, sql.InitialPassword, false)
		s.model.FailOver()

		role := map[string]any{"db_name": "main", "username": static.Name, "rotation_period": "1h"}
		m.handle(backend.Write, "static-roles/static", with(sql.StaticRole(), role))
		former := m.handle(backend.Read, "static-creds/static", nil)["password"].(string)
		m.handle(backend.Write, "rotate-role/static", nil)
		s.wantLogin(static.Name, static.Password, false)
		s.wantLogin(static.Name, former, false)
		s.wantLogin(static.Name, m.handle(backend.Read, "static-creds/static", nil)["password"].(string), true)
		if got := s.account(static.Name).Rights; got != sql.StaticRights {
			t.Errorf("the account has the rights %q, want %q", got, sql.StaticRights)
		}

		s.model.ResetOwnAccount()
		m.handle(backend.Write, "config/main", s.model.Connection())
	})
}

// mount is a database mount of a leader on the model's network, with the connection main.
type mount struct {
	*lessortest.World
	t     *testing.T
	mount *lease.Mount
}

func newMount(t *testing.T, s *simulated) *mount {
	engine := database.New(database.Options{Dialer: s.dialer, Dialects: sql.Dialects()})
	t.Cleanup(func() { engine.Close() })
	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
	m := &mount{w, t, w.Enable("sql", "database", lease.MountConfig{})}
	m.handle(backend.Write, "config/main", s.model.Connection())
	return m
}

func (m *mount) handle(op backend.Operation, path string, params map[string]any) map[string]any {
	m.t.Helper()
	req := m.Request(m.mount, op, path)
	req.Params = params
	resp, err := m.Router.Handle(m.t.Context(), req)
	if err != nil {
		m.t.Fatalf("%s: %v", path, err)
	}
	if resp == nil {
		return nil
	}
	return resp.Data
}

func with(fields, more map[string]any) map[string]any {
	maps.Copy(fields, more)
	return fields
}
