package sql_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// lead runs the leader's periodic work until the test ends.
func (m repaired) lead() {
	done := make(chan error)
	go func() { done <- m.Periodic.Run(m.t.Context()) }()
	m.t.Cleanup(func() { must(m.t, <-done) })
}

func (m repaired) pass(seconds int) {
	for range seconds {
		m.Clock.Advance(time.Second)
		time.Sleep(time.Second)
		synctest.Wait()
	}
}

// skip is pass in longer steps.
func (m repaired) skip(d time.Duration) {
	const step = 30 * time.Second
	for range d / step {
		m.Clock.Advance(step)
		time.Sleep(step)
		synctest.Wait()
	}
}

// loseRevocation returns a login that a failover has brought back.
func (m repaired) loseRevocation() leased {
	l := m.issue()
	m.lose(func() { m.revoke(l) })
	return l
}

func TestNothingIsStoredForRepairsAtTheReleasedLevel(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		engine := database.New(database.Options{Dialer: s.dialer, Dialects: sql.Dialects()})
		defer engine.Close()
		w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}, FeatureLevel: feature.FailoverRepairs - 1})
		m := repaired{&mount{w, t, w.Enable("sql", "database", lease.MountConfig{})}, s}
		m.handle(backend.Write, "config/main", s.model.Connection())
		m.createStatic()
		must(t, m.repair())
		if keys, err := w.Barrier.Store(m.mount.mount.ID).List("failover/"); err != nil || len(keys) > 0 {
			t.Errorf("got the keys %q and %v below failover/, want none", keys, err)
		}
	})
}

func TestARepairThatCannotLogInRaisesAProblem(t *testing.T) {
	for name, remedy := range map[string]func(repaired){
		"until a reset":        func(m repaired) { m.handle(backend.Write, "reset/main", nil) },
		"until a call logs in": func(m repaired) { m.issue() },
	} {
		t.Run(name, func(t *testing.T) {
			eachFlavour(t, func(t *testing.T, s *simulated) {
				m := newRepaired(t, s)
				l := m.loseRevocation()
				s.model.SetPassword(sql.OwnAccount, "unknown")
				m.lead()
				m.pass(100)
				if problem := fmt.Sprint(m.Periodic.Failing()); !strings.Contains(problem, "sql/reset/main") {
					t.Errorf("got the problem %q, want one with the remedy", problem)
				}
				s.model.ResetOwnAccount()
				remedy(m)
				m.pass(20)
				must(t, m.Periodic.Failing())
				s.wantLogin(l.user, l.password, false)
			})
		})
	}
}

func TestALostRootRotationDoesNotStopTheRepair(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		l := m.issue()
		m.lose(func() {
			m.revoke(l)
			m.handle(backend.Write, "rotate-root/main", nil)
		})
		var log strings.Builder
		must(t, m.repairWith(slog.New(slog.NewTextHandler(&log, nil))))
		for _, want := range []string{"write rotate-root again", l.id} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log %q lacks %q", log.String(), want)
			}
		}
		s.wantLogin(l.user, l.password, false)
	})
}

func TestADeposedLeaderEndsNoLoginAgain(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		l := m.loseRevocation()
		must(t, m.Mounts.Freeze(t.Context(), "", "sql/", "so that only the drop is left", 0))
		must(t, m.repair())
		must(t, m.Mounts.Thaw(t.Context(), "", "sql/"))
		m.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
		if m.repair() == nil {
			t.Error("the round reports no error")
		}
		s.wantLogin(l.user, l.password, true)
	})
}

func TestANewClusterEndsNoLoginsOfAnother(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		living, revoked := m.issue(), m.loseRevocation()
		newRepaired(t, s)
		s.wantLogin(living.user, living.password, true)
		s.wantLogin(revoked.user, revoked.password, true)
	})
}

func TestAfterAFailoverAPausedJobKeepsItsLogins(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		l := m.issue()
		revoked, err := m.Lessor.RevokePrefix(t.Context(), "", "sql/creds", lessor.PrefixOptions{})
		must(t, err)
		_, err = m.Lessor.PaceJob(t.Context(), "", revoked.Job, lessor.Pace{Paused: new(true)})
		must(t, err)
		m.Settle()
		s.model.FailOver()
		must(t, m.repair())
		s.wantLogin(l.user, l.password, true)
	})
}

func TestAfterAFailoverLoginsBeyondTheFirstPageAreEnded(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		var last leased
		for range 501 {
			if l := m.issue(); l.user > last.user {
				last = l
			}
		}
		m.lose(func() { m.revoke(last) })
		must(t, m.repair())
		s.wantLogin(last.user, last.password, false)
	})
}

func TestAConnectionThatHangsDelaysNoRepairOfAnother(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour, Users: []sql.User{static}})
		defer other.Close()
		m := newRepaired(t, s)
		l := m.issue()
		m.handle(backend.Write, "config/other", other.Connection())
		m.handle(backend.Write, "static-roles/static", map[string]any{"db_name": "other", "username": static.Name, "rotation_period": "1h"})
		other.FailOverLosing(time.Minute)
		defer s.env.Gate.Inject(target.Fault{Hosts: other.Hosts(), WritesOnly: true, Hang: true})()
		m.lead()
		m.pass(2)
		m.revoke(l)
		s.model.FailOverLosing(time.Second)
		s.wantLogin(l.user, l.password, true)
		m.pass(12)
		s.wantLogin(l.user, l.password, false)
	})
}

func TestRepairsGoOnAfterOneRefusedLogin(t *testing.T) {
	for name, then := range map[string]func(repaired){
		"within an hour": func(m repaired) { m.skip(time.Hour) },
		"after a check":  func(m repaired) { m.handle(backend.Write, "check/main", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			eachFlavour(t, func(t *testing.T, s *simulated) {
				m := newRepaired(t, s)
				l := m.loseRevocation()
				s.model.SetPassword(sql.OwnAccount, "unknown")
				m.lead()
				m.pass(11)
				s.model.ResetOwnAccount()
				then(m)
				m.pass(120)
				s.wantLogin(l.user, l.password, false)
				must(t, m.Periodic.Failing())
			})
		})
	}
}

func TestAWrongPasswordOfTheConnectionIsSeldomTried(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newRepaired(t, s)
		for range 3 { // each leaves a password to try
			m.handle(backend.Write, "rotate-root/main", nil)
		}
		s.model.SetPassword(sql.OwnAccount, "unknown")
		before := s.model.RefusedLogins()
		m.lead()
		m.skip(6 * time.Hour)
		want := map[sql.Flavour]int{sql.Postgres: 4 * 4, sql.MySQL: 4}[s.flavour]
		if got := s.model.RefusedLogins() - before; got != want {
			t.Errorf("%d logins were refused, want %d", got, want)
		}
	})
}

func TestTheCheckAfterARotationChangesNoForeignAccount(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour, Users: []sql.User{static}})
		defer other.Close()
		m := newRepaired(t, s)
		m.createStatic()
		m.handle(backend.Write, "config/main", other.Connection())
		m.lead()
		m.pass(90)
		if !other.LogIn("other", static.Name, static.Password) {
			t.Error("the account at the other server was changed")
		}
	})
}
