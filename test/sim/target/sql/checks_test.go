package sql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// addTenants adds connections to the mount's server, each with a role of its name, and returns the names.
func (m *watched) addTenants(n int, settings map[string]any) (names []string) {
	for i := range n {
		name := fmt.Sprint("tenant", i)
		m.write("config/"+name, with(m.s.model.Connection(), settings))
		m.write("roles/"+name, with(sql.Role(1), map[string]any{"db_name": name, "default_ttl": "10h"}))
		names = append(names, name)
	}
	return names
}

// checksDuring returns how often a server is asked for its run.
func (m *watched) checksDuring(d time.Duration) (n int) {
	for _, c := range m.callsDuring(func() { m.pass(d) }) {
		if c.What == "run" {
			n++
		}
	}
	return n
}

func TestNewConnectionsWithoutLeasesCostNothing(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.addTenants(20, nil)
		m.pass(time.Second) // a round may meet a connection before it knows that it is new
		m.passInSilence(time.Minute)

		m.reconcile(false)
		m.passInSilence(time.Minute)
	})
}

func TestChecksStopTenMinutesAfterTheLastWrite(t *testing.T) {
	for name, write := range map[string]func(*watched){
		"a revocation": func(m *watched) { m.revoke(m.issue()) },
		"rotate-root":  func(m *watched) { m.write("rotate-root/main", nil) },
		"a rotation of a role that is then paused": func(m *watched) {
			m.write("static-roles/static", map[string]any{"db_name": "main", "username": static.Name, "rotation_period": "1h", "paused": true})
		},
		"an election": (*watched).newLeader,
	} {

		t.Run(name, func(t *testing.T) {
			withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
				m := newWatched(t, s)
				write(m)

				m.pass(9 * time.Minute)
				if n := s.model.Connections(); n > 0 {
					t.Errorf("%d connections are open between two checks", n)
				}
				if n := m.checksDuring(time.Minute); n != 6 {
					t.Errorf("got %d checks in the tenth minute, want 6", n)
				}

				m.pass(30 * time.Second)
				m.passInSilence(10 * time.Minute)
			})
		})
	}
}

func TestChecksGoOnUntilOneSucceeds(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.loseRevocation()
		s.model.Stop(node, false)
		m.pass(untilQuiet)
		s.model.Start(node)
		m.pass(aCheck)
		m.wantProblem(runFix)

		m.passInSilence(2 * time.Minute)
		m.wantProblem(runFix)
		m.reconcile(true)
		m.wantProblem()
	})
}

func TestAFreezeSendsNothingAndAThawIsFollowedByACheck(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.createStatic()
		m.write("static-roles/static", map[string]any{"paused": true})
		m.write("config/main", map[string]any{"replicas": s.model.ReplicaAddr()})
		m.issue()
		revoked := m.issue()
		m.pass(aCheck)
		m.revoke(revoked)

		m.freeze()
		m.passInSilence(time.Second)
		s.model.FailOverLosing(10 * time.Second)
		m.passInSilence(2 * time.Minute)
		m.newLeader()
		m.passInSilence(time.Minute)

		m.issue()
		m.passInSilence(aCheck)

		m.thaw()
		m.pass(aCheck)
		m.wantFound(revoked)
	})
}

func TestAfterAThawAConnectionWithoutLeasesGetsOneCheckThatSucceeds(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.freeze()
		m.pass(time.Second)
		s.model.Stop(node, false)
		m.thaw()
		m.pass(time.Minute)
		s.model.Start(node)
		if n := m.checksDuring(time.Minute); n != 1 {
			t.Errorf("got %d checks, want 1", n)
		}
	})
}

func TestAServerThatIsDownIsNotProbedInAFreeze(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		s.model.Stop(node, false)
		for range 5 {
			_, _ = m.Lessor.Issue(t.Context(), m.Request(m.mount.mount, backend.Read, "creds/app"))
		}
		isDown := func() bool {
			down, _ := m.Calls.Down(m.mount.mount)
			return down != nil
		}
		if !isDown() {
			t.Fatal("the server does not count as down")
		}

		m.freeze()
		m.pass(time.Second)
		s.model.Start(node)
		m.passInSilence(2 * time.Minute)
		m.thaw()
		if m.pass(time.Minute); isDown() {
			t.Error("after the thaw, the server still counts as down")
		}
	})
}

func TestAtMostFourSessionsAreKeptAtAHostAndOnlyForLeases(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		var leases []leased
		for _, role := range m.addTenants(7, map[string]any{"max_connection_idle_time": "30s"}) {
			leases = append(leases, m.issueOf(role))
		}
		wantKept := func(want int) {
			t.Helper()
			m.pass(time.Minute)
			if got := s.model.Connections(); got != want {
				t.Errorf("with %d leases, %d connections are open, want %d", len(leases), got, want)
			}
		}

		wantKept(4)
		for len(leases) > 0 {
			m.revoke(leases[0])
			leases = leases[1:]
			wantKept(min(len(leases), 4))
		}
	})
}

func TestConnectionsThatCannotLogInLeaveTheKeptSessionsToOthers(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		names := m.addTenants(4, nil)
		for _, role := range names {
			m.issueOf(role)
		}
		m.pass(aCheck)
		for _, name := range names {
			m.write("config/"+name, map[string]any{"password": "wrong", "verify_connection": false})
		}

		m.write("config/main", map[string]any{"max_connection_idle_time": "30s"})
		m.issue()
		m.pass(2 * time.Minute)
		if n := s.model.Connections(); n != 1 {
			t.Errorf("%d sessions are kept, want 1 for the only connection that works", n)
		}
	})
}

func TestALoginThatDiffersIsListedOnceAMinuteByEachOfManyConnections(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		for _, role := range m.addTenants(9, nil) {
			m.issueOf(role)
		}
		m.loseRevocation()
		m.pass(2 * time.Minute)

		listings := 0
		for _, c := range m.callsDuring(func() { m.pass(time.Minute) }) {
			if strings.HasPrefix(c.What, "list lh-") {
				listings++
			}
		}
		if listings != 2*10 {
			t.Errorf("got %d listings in a minute, want the two of one comparison for each of 10 connections", listings)
		}
	})
}

func TestChecksTakeTurnsAtAHostAlsoAmongMounts(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.addTenants(3, nil)
		for i := range 3 {
			other := &mount{m.World, t, m.Enable(fmt.Sprint("other", i), "database", lease.MountConfig{})}
			other.handle(backend.Write, "config/main", s.model.Connection())
		}

		resume := s.env.Gate.Inject(target.Fault{Only: func(c target.Call) bool { return c.What == "run" }, Hang: true})
		m.newLeader()
		m.pass(5 * time.Second)
		if n := s.model.Connections(); n != 1 {
			t.Errorf("%d checks are in progress, want 1", n)
		}
		resume()
		if n := m.checksDuring(5 * time.Second); n != 6 {
			t.Errorf("got %d further checks, want one for each of the 6 other connections", n)
		}
	})
}

func TestAHostThatHangsDelaysNoCheckAtAnother(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour})
		defer other.Close()
		m := newWatched(t, s)
		for i := range 20 { // more than have rounds at a time
			hanging := &mount{m.World, t, m.Enable(fmt.Sprint("hanging", i), "database", lease.MountConfig{})}
			hanging.handle(backend.Write, "config/main", other.Connection())
		}
		m.write("config/other", other.Connection())
		defer s.env.Gate.Inject(target.Fault{Hosts: other.Hosts(), Hang: true})()
		m.newLeader()

		m.loseRevocation()
		m.pass(aCheck)
		m.wantProblem(runFix)
	})
}

func TestANewAddressGetsACheckAlthoughTheConnectionIsSilent(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		l := m.issue()
		lagging := s.model.Replica("lagging")
		defer lagging.Close()
		m.revoke(l)
		m.pass(untilQuiet)

		m.write("config/main", lagging.Connection())
		m.passWithoutWrites(aCheck)
		m.wantProblem(runFix)
	})
}

// The stored values are as release 0.6.0 writes them.
func TestAnUpgradeIsNoChangeOfServer(t *testing.T) {
	for _, c := range []struct {
		name, released string
		reported       bool
	}{
		{"its repair was done", `{"address":"db:5000","runs":["db 1"],"since":1,"compared":true,"retried":true,"roles_done":true}`, false},
		{"its repair was interrupted", `{"address":"db:5000","runs":["db 1"],"since":1}`, true},
		{"the server has restarted since", `{"address":"db:5000","runs":["db 0"],"since":1,"compared":true,"roles_done":true}`, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
				m := newWatched(t, s)
				m.createStatic()
				s.model.SetPassword(static.Name, "set-by-hand")
				store := m.Barrier.Store(m.mount.mount.ID)
				must(t, store.Delete(t.Context(), "looks/servers/main"))
				must(t, store.Put(t.Context(), "failover/servers/main", []byte(c.released)))

				m.newLeader()
				m.passWithoutWrites(aCheck)
				if got := m.problems(); (got != "") != c.reported {
					t.Errorf("got the problem %q, want one: %v", got, c.reported)
				}

				// A leader of that release would act on anything else below this prefix.
				keys, err := store.List("failover/")
				value, _, _ := store.Get("failover/servers/main")
				if err != nil || len(keys) != 1 {
					t.Errorf("got the keys %q and %v below failover/, want one", keys, err)
				}
				if string(value) != c.released {
					t.Errorf("got the value %s, want it unchanged: %s", value, c.released)
				}
			})
		})
	}
}

func TestACheckThatCannotLogInRaisesAProblem(t *testing.T) {
	for name, remedy := range map[string]func(*watched){
		"until a reset":         func(m *watched) { m.write("reset/main", nil) },
		"until a check":         func(m *watched) { m.write("check/main", nil) },
		"until a comparison":    func(m *watched) { m.reconcile(false) },
		"until a call logs in":  func(m *watched) { m.issue() },
		"for less than an hour": func(m *watched) { m.pass(35 * time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			eachFlavour(t, func(t *testing.T, s *simulated) {
				m := newWatched(t, s)
				back := m.loseRevocation()
				s.model.SetPassword(sql.OwnAccount, "unknown")
				m.pass(100 * time.Second)
				if problem := fmt.Sprint(m.Periodic.Failing()); !strings.Contains(problem, "leasehold write -f sql/reset/main") {
					t.Errorf("got the problem %q, want one with the remedy", problem)
				}

				s.model.ResetOwnAccount()
				remedy(m)
				m.pass(aCheck)
				must(t, m.Periodic.Failing())
				m.wantFound(back)
			})
		})
	}
}

func TestAWrongPasswordOfTheConnectionIsSeldomTried(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		for range 3 { // each leaves a password to try
			m.write("rotate-root/main", nil)
		}
		m.pass(time.Second)
		s.model.SetPassword(sql.OwnAccount, "unknown")
		before := s.model.RefusedLogins()
		m.pass(3 * time.Hour)
		want := map[sql.Flavour]int{sql.Postgres: 4 * 4, sql.MySQL: 4}[s.flavour]
		if got := s.model.RefusedLogins() - before; got != want {
			t.Errorf("%d logins were refused, want %d", got, want)
		}
	})
}
