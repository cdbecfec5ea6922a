package sql_test

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/periodic"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// repaired is a mount with the role app, whose server is known.
type repaired struct {
	*mount
	s *simulated
}

func newRepaired(t *testing.T, s *simulated) repaired {
	m := repaired{newMount(t, s), s}
	m.handle(backend.Write, "config/main", map[string]any{"plain_usernames": true})
	m.handle(backend.Write, "roles/app", with(sql.Role(1), map[string]any{"db_name": "main", "default_ttl": "1h"}))
	must(t, m.repair())
	must(t, m.repair())
	return m
}

// repair runs a round a minute later, on a leader that has just started.
func (m repaired) repair() error { return m.repairWith(nil) }

func (m repaired) repairWith(log *slog.Logger) error {
	m.Clock.Advance(time.Minute)
	engine := database.New(database.Options{Dialer: m.s.dialer, Dialects: sql.Dialects()})
	defer engine.Close()
	next := *m.World
	next.Backends = backend.NewRegistry(engine)
	jobs := next.NewCore(log).Router.Jobs()
	job := jobs[slices.IndexFunc(jobs, func(j *periodic.Job) bool { return j.Name == "repair after a failover" })]
	_, err := job.Run(m.t.Context(), m.mount.mount, func() error { return nil })
	return err
}

// lose makes changes that a failover then takes back.
func (m repaired) lose(changes func()) {
	time.Sleep(time.Minute)
	changes()
	m.s.model.FailOverLosing(30 * time.Second)
}

type leased struct{ id, user, password string }

func (m repaired) issue() leased {
	issued, err := m.Lessor.Issue(m.t.Context(), m.Request(m.mount.mount, backend.Read, "creds/app"))
	must(m.t, err)
	return leased{issued.Lease.ID, issued.Data["username"].(string), issued.Data["password"].(string)}
}

func (m repaired) revoke(l leased) {
	_, err := m.Lessor.Revoke(m.t.Context(), "", l.id, false)
	must(m.t, err)
	m.Settle()
}

func (m repaired) createStatic() {
	m.handle(backend.Write, "static-roles/static", map[string]any{"db_name": "main", "username": static.Name, "rotation_period": "1h"})
}

func (m repaired) staticPassword() string {
	return m.handle(backend.Read, "static-creds/static", nil)["password"].(string)
}

func TestAfterAFailoverAFreezeGetsExpiriesAndPasswordsBack(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		renewed, revoked, untouched := m.issue(), m.issue(), m.issue()
		var until time.Time
		m.lose(func() {
			_, _, err := m.Lessor.Renew(t.Context(), replica.Progress{}, "", renewed.id, 2*time.Hour)
			must(t, err)
			until = s.account(renewed.user).Until
			m.revoke(revoked)
			m.createStatic()
		})
		s.env.Gate.Inject(target.Fault{Before: func(c target.Call) {
			if strings.Contains(c.What, untouched.user) {
				t.Errorf("a login that has lost nothing gets the call %q", c.What)
			}
		}})
		must(t, m.Mounts.Freeze(t.Context(), "", "sql/", "a test", time.Hour))
		must(t, m.repair())
		must(t, m.repair())
		if got := s.account(renewed.user).Until; !got.Equal(until) {
			t.Errorf("the login expires at %s, want %s", got, until)
		}
		s.wantLogin(revoked.user, revoked.password, true)
		s.wantLogin(static.Name, m.staticPassword(), true)

		must(t, m.Mounts.Thaw(t.Context(), "", "sql/"))
		must(t, m.repair())
		s.wantLogin(revoked.user, revoked.password, false)
		s.wantLogin(static.Name, static.Password, false)
		s.wantLogin(static.Name, m.staticPassword(), true)
	})
}

func TestAfterAFailoverOtherOrphansAndRestoredLeasesStay(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		back, forced := m.issue(), m.issue()
		var snapshot bytes.Buffer
		must(t, m.State.Snapshot().Pack(&snapshot))
		lost, revoked := m.issue(), m.issue()
		m.lose(func() {
			m.revoke(back)
			m.revoke(revoked)
			_, err := m.Proposer.Propose(t.Context(), &command.StageRestore{Restore: "r", Epoch: m.Proposer.Term(), Data: snapshot.Bytes()})
			must(t, err)
			_, err = m.Proposer.Propose(t.Context(), &command.CommitRestore{Restore: "r", Epoch: m.Proposer.Term(), Parts: 1})
			must(t, err)
			must(t, m.Lessor.ReleaseHold(t.Context(), ""))
			defer m.Lead()()
			_, err = m.Lessor.RevokePrefix(t.Context(), "", forced.id, lessor.PrefixOptions{Force: true, Sync: true})
			must(t, err)
		})
		must(t, m.repair())
		for _, l := range []leased{back, forced, lost, revoked} {
			s.wantLogin(l.user, l.password, l != revoked)
		}
	})
}

func TestAfterAFailoverTheNextLeaderFinishesADrop(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		l := m.issue()
		m.lose(func() { m.revoke(l) })
		s.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: 2, Times: 1, Outcome: target.Refused}) // it is disabled by then
		if m.repair() == nil {
			t.Fatal("the round reports no error")
		}
		must(t, m.repair())
		if !s.lastChange(l.user).Gone {
			t.Error("the login still exists")
		}
	})
}

func TestAfterAFailoverAnIrrevocableLoginIsEndedAgain(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		l := m.issue()
		_, err := m.Lessor.Revoke(t.Context(), "", l.id, false)
		must(t, err)
		claim, err := m.Proposer.Propose(t.Context(), &command.Claim{
			Epoch: m.Proposer.Term(), Ids: []string{l.id}, Timeout: int64(time.Minute),
		})
		must(t, err)
		_, err = m.Proposer.Propose(t.Context(), &command.Fail{
			Id: l.id, Claim: claim.Leases[0].Ending.Claim, Error: "it owns a table", RetryAfter: int64(time.Hour), Permanent: true,
		})
		must(t, err)
		if got := m.Lease(l.id).Status; got != lease.Irrevocable {
			t.Fatalf("the lease is %s", got)
		}
		s.model.FailOver()
		must(t, m.repair())
		s.wantLogin(l.user, l.password, false)
	})
}

func TestAfterAFailoverAPausedRoleWaits(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		m.lose(func() {
			m.createStatic()
			m.handle(backend.Write, "static-roles/static", map[string]any{"paused": true})
		})
		must(t, m.repair())
		must(t, m.repair())
		s.wantLogin(static.Name, static.Password, true)

		m.handle(backend.Write, "static-roles/static", map[string]any{"paused": false})
		must(t, m.repair())
		s.wantLogin(static.Name, m.staticPassword(), true)
	})
}

func TestALostEndOfAnOverlapWaitsForAThawAndAResume(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour, Users: []sql.User{static, {Name: "b", Password: "b"}}})
		defer other.Close()
		m := newRepaired(t, s)
		m.handle(backend.Write, "config/other", other.Connection())
		m.handle(backend.Write, "static-roles/static", map[string]any{
			"db_name": "other", "usernames": static.Name + ",b", "rotation_period": "1h", "overlap": "1m",
		})
		m.lead()
		m.handle(backend.Write, "static-roles/static", map[string]any{"paused": true})
		m.pass(80)
		wantFormer := func(when string, want bool) {
			if got := other.LogIn("other", static.Name, static.Password); got != want {
				t.Errorf("%s, the former password works: %v", when, got)
			}
		}
		wantFormer("after the overlap", false)
		must(t, m.Mounts.Freeze(t.Context(), "", "sql/", "a test", 0))
		other.FailOverLosing(time.Minute)
		m.pass(30)
		wantFormer("in the freeze", true)
		must(t, m.Mounts.Thaw(t.Context(), "", "sql/"))
		m.pass(30)
		wantFormer("in the pause", true)
		m.handle(backend.Write, "static-roles/static", map[string]any{"paused": false})
		m.pass(30)
		wantFormer("after the resume", false)
	})
}
