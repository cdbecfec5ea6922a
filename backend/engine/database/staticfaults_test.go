//go:build integration

package database_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// hashicorp/vault#31918
func TestTheTTLStaysZeroUntilThePasswordHasChanged(t *testing.T) {
	s := newStatics(t, "postgres")
	first := s.create(fields{"rotation_period": nil, "rotation_schedule": "0 * * * *"})
	s.proxy.Plant(dbtest.Fault{At: []string{"BEGIN"}})
	for range 3 { // a day in all
		s.Clock.Advance(8 * time.Hour)
		wantError(t, s.work(), lease.Upstream)
		got := s.creds()
		s.wantSame(got, first)
		if got.ttl != 0 {
			t.Errorf("got the ttl %v while the rotation is overdue", got.ttl)
		}
	}
	s.wantWorks(first, true)
	s.proxy.Heal()
	second := s.after(0)
	s.wantReplaced(second, first)
	if second.ttl == 0 {
		t.Error("the dates that were missed are made up for")
	}
}

// hashicorp/vault#29537
func TestANewLeaderDoesNotRotateAnAccountThatWasTakenOver(t *testing.T) {
	s := newStatics(t, "postgres")
	wantPart(t, s.create(fields{"skip_import_rotation": true}).warnings, "without its password")
	s.Clock.Advance(59 * time.Minute)
	s.engine = newEngine(t)
	must(t, s.work())
	s.wantWorks(shown{username: s.a, password: firstPassword}, true)
	s.after(time.Minute)
}

// hashicorp/vault#12563
func TestFailedAttemptsCauseNoEarlyRotationLater(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(nil)
	s.proxy.Plant(dbtest.Fault{At: []string{"ALTER ROLE"}})
	for range 3 {
		wantError(t, s.try("rotate-role/app", nil), lease.Upstream)
	}
	s.proxy.Heal()
	s.write("rotate-role/app", nil)
	current := s.creds()
	s.engine = newEngine(t)
	s.wantSame(s.after(59*time.Minute), current)
}

// hashicorp/vault#28989
func TestOnlyARefusalMakesAnotherPasswordBeDrawn(t *testing.T) {
	s := newStatics(t, "postgres")
	// The function sees each password first. A sequence keeps its value when the transaction fails.
	s.srv.Exec(t, "CREATE SEQUENCE seen_"+s.a+" MINVALUE -2147483648", "CREATE SEQUENCE refused_"+s.a, fmt.Sprintf(
		`CREATE FUNCTION judge_%[1]s(p text) RETURNS void SECURITY DEFINER LANGUAGE plpgsql AS $$ BEGIN
		IF nextval('refused_%[1]s') = 1 THEN PERFORM setval('seen_%[1]s', hashtext(p)); END IF;
		IF (SELECT last_value FROM seen_%[1]s) = hashtext(p) THEN RAISE 'too weak'; END IF; END $$`, s.a))
	first := s.create(nil)
	s.write("static-roles/app",
		fields{"rotation_statements": "SELECT judge_" + s.a + `('{{password}}'); ALTER ROLE "{{name}}" PASSWORD '{{password}}'`})
	s.Clock.Advance(time.Hour)
	wantError(t, s.work(), lease.Upstream, "P0001")
	s.wantWorks(first, true)

	s.proxy.Plant(dbtest.Fault{At: []string{"ALTER ROLE"}, After: true})
	wantError(t, s.work(), lease.Upstream)
	s.proxy.Heal()
	pending := s.pendingPassword()
	if got := s.after(0); got.password != pending {
		t.Error("the password was not kept while its outcome was unknown")
	}
}

func (s *statics) pendingPassword() string {
	data, _, err := s.round().Store.Get("static-roles/app")
	must(s.t, err)
	_, pending, _ := strings.Cut(string(data), `"pending":`)
	_, pending, _ = strings.Cut(pending, `"password":"`)
	password, _, _ := strings.Cut(pending, `"`)
	return password
}

// hashicorp/vault#6042: the leader dies at each entry of a rotation and of the end of its overlap, which is in the log or not.
func TestNoPasswordIsLostWhereverTheLeaderDies(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		outcomes := []lessortest.Outcome{lessortest.LoseBefore, lessortest.LoseAfter}
		if s.kind == "postgres" { // its logins are costly
			outcomes = outcomes[:1]
		}

		for _, overlap := range []fields{nil, s.pair()} {
			s.create(overlap)
			s.after(10 * time.Minute)

			for entry := range 4 {
				for _, outcome := range outcomes {
					old := s.creds()
					s.Proposer.CrashAt(entry, outcome)
					s.Clock.Advance(time.Hour)
					s.work()
					if overlap != nil {
						s.wantWorks(s.creds(), true)
						s.wantWorks(old, true)
					}

					s.Clock.Advance(10 * time.Minute)
					s.work()

					s.Proposer.Elect()
					s.after(0)
					s.after(10 * time.Minute)
					s.wantWorks(old, false)
				}
			}

			s.do(backend.Delete, "static-roles/app", nil)
		}
	})
}

func TestAPasswordWhoseAnswerIsLostIsShownOnceTheServerIsBack(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		s := newStatics(t, kind)
		s.proxy.Plant(dbtest.Fault{At: []string{"ALTER "}, After: true})
		wantError(t, s.try("static-roles/app", s.role(nil)), lease.Upstream, "the role is kept")
		s.proxy.Heal()
		first := s.after(0)

		s.proxy.Plant(dbtest.Fault{At: []string{"ALTER "}, After: true})
		wantError(t, s.try("rotate-role/app", nil), lease.Upstream)
		s.write("static-roles/app", fields{"paused": true})
		got := s.creds()
		if got.ttl != 0 {
			t.Errorf("a password that may be outdated has the ttl %v, want 0", got.ttl)
		}
		if got.warnings == "" {
			t.Error("a password that may be outdated has no warning")
		}
		s.proxy.Heal()
		s.wantReplaced(s.after(24*time.Hour), first)
	})
}

// stallingStore calls stall after its first write.
type stallingStore struct {
	backend.Store
	stall func()
}

func (s *stallingStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	err := s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
	if stall := s.stall; stall != nil {
		s.stall = nil
		stall()
	}
	return err
}

// A leader freezes between its commit and its statement. Its successor waits until the server has ended that session.
func TestADeposedLeaderCannotSetAnOlderPassword(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		s := newStatics(t, kind)
		s.create(nil)
		s.Clock.Advance(time.Hour)
		deposed := s.round()
		deposed.Store = &stallingStore{deposed.Store, func() {
			done := make(chan error)
			go func() { done <- s.work() }()
			s.endLockHolderOnceAnotherWaits()
			must(t, <-done)
			s.write("rotate-role/app", nil)
		}}
		if err := s.workAs(newEngine(t), deposed); err == nil {
			t.Error("the deposed leader has completed its rotation")
		}
		s.wantWorks(s.creds(), true)
	})
}

// endLockHolderOnceAnotherWaits does what the server would do after ten seconds.
func (s *statics) endLockHolderOnceAnotherWaits() {
	query := "SELECT unnest(pg_blocking_pids(pid)) FROM pg_stat_activity WHERE wait_event = 'advisory'"
	end := "SELECT pg_terminate_backend(%s)"
	if s.kind == "mariadb" {
		query = "SELECT IS_USED_LOCK(REGEXP_SUBSTR(INFO, 'leasehold-[0-9a-f]+')) FROM information_schema.PROCESSLIST " +
			"WHERE STATE = 'User lock'"
		end = "KILL %s"
	}
	for begun := time.Now(); time.Since(begun) < lessortest.Patience; time.Sleep(5 * time.Millisecond) {
		if found := s.srv.Column(s.t, query); len(found) > 0 {
			s.srv.Exec(s.t, fmt.Sprintf(end, found[0]))
			return
		}
	}
	s.t.Error("the next leader does not wait for the account's lock")
}

// hashicorp/vault#21857
func TestAnAccountHasOneStaticRoleAndIsNoConnectionsOwn(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		own := s.connection(nil)["username"]
		wantError(t, s.try("static-roles/app", s.role(fields{"username": own})), lease.Invalid, "db/config/main")
		current := s.create(s.pair())
		wantError(t, s.try("static-roles/second", s.role(nil)), lease.Invalid, "db/static-roles/app")
		asStatic := fields{"username": current.username, "password": current.password, "verify_connection": false}
		wantError(t, s.try("config/main", asStatic), lease.Invalid, "db/static-roles/app")

		s.mount = s.Enable("other", "database", lease.MountConfig{})
		elsewhere := s.connection(nil)
		if s.srv != nil {
			elsewhere["connection_url"] = s.srv.URL(s.srv.Addr) // another address of the server
		} else {
			elsewhere["nodes"] = s.nodes[1].Addr
		}
		s.write("config/main", elsewhere)
		wantError(t, s.try("static-roles/app", s.role(fields{"username": s.b})), lease.Invalid, "db/static-roles/app")
		wantError(t, s.try("config/second", s.connection(asStatic)), lease.Invalid, "db/static-roles/app")
		s.wantWorks(current, true)
	})
}

func TestOfConcurrentRolesForOneAccountOneIsCreated(t *testing.T) {
	s := newStatics(t, "postgres")
	errs := make(chan error)
	for i := range 4 {
		go func() { errs <- s.try(fmt.Sprint("static-roles/app", i), s.role(nil)) }()
	}
	created := 0
	for range 4 {
		if <-errs == nil {
			created++
		}
	}
	if created != 1 {
		t.Errorf("%d roles were created", created)
	}
}

func TestAfterARestoreThePasswordIsTriedAndReplacedIfItFails(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		stored := s.create(nil)
		for _, outdated := range []bool{false, true} {
			if outdated {
				s.setByHand(s.a, "from-the-lost-history")
			}

			s.RestoreElsewhere(t, false)
			wantPart(t, s.creds().warnings, "before a restore")
			if ttl := s.creds().ttl; ttl > 5*time.Second {
				t.Errorf("a client would keep a password that the release may replace for %s", ttl)
			}

			wantError(t, s.try("rotate-role/app", nil), lease.Conflict, "hold")
			wantError(t, s.try("static-roles/second", s.role(fields{"username": s.b})), lease.Conflict, "hold")

			must(t, s.Lessor.ReleaseHold(t.Context(), ""))
			if s.kind == "redis" {
				must(t, s.checkNodes())
				s.wantWorks(stored, !outdated)
			}
			got := s.after(0)
			if (got.password != stored.password) != outdated {
				t.Errorf("outdated: %v: the password was replaced: %v, want %v", outdated, got.password != stored.password, outdated)
			}
			if got.warnings != "" {
				t.Errorf("outdated: %v: warnings = %q, want none", outdated, got.warnings)
			}
		}
	})
}

func TestNothingIsRotatedOnRequestInAFreezeOrADrill(t *testing.T) {
	s := newStatics(t, "postgres")
	current := s.create(nil)
	must(t, s.Mounts.Freeze(t.Context(), "", "db", "maintenance", time.Minute))
	s.State.Read(func(v *fsm.View) { s.mount = v.Mount(s.mount.ID) })
	wantError(t, s.try("rotate-role/app", nil), lease.Conflict, "frozen")
	s.Clock.Advance(2 * time.Minute)
	s.RestoreElsewhere(t, true)
	if err := s.try("rotate-role/app", nil); err == nil {
		t.Error("a drill has rotated")
	}
	s.wantWorks(current, true)
}

// checkNodes runs the task that tries the passwords at Redis nodes.
func (s *statics) checkNodes() error {
	_, err := s.Router.Jobs()[1].Run(s.t.Context(), s.mount, func() error { return nil })
	return err
}

func TestARedisNodeThatRestartsOrIsNewGetsThePasswords(t *testing.T) {
	s := newStatics(t, "redis")
	s.create(s.pair())
	s.after(10 * time.Minute)
	former := s.creds()
	current := s.after(time.Hour)

	fromFile := func(n *dbtest.Redis) {
		for _, name := range []string{s.a, s.b} {
			n.Do("ACL", "SETUSER", name, "on", ">"+firstPassword, "+ping")
		}
	}

	s.nodes[1].Restart()
	if err := s.checkNodes(); err == nil {
		t.Error("a node lacks the user: got no error")
	} else if len(s.nodes[1].Users(s.a)) > 0 {
		t.Errorf("a node lacks the user: it now has the users %q, want no user without rules", s.nodes[1].Users(s.a))
	}

	fromFile(s.nodes[1])
	s.nodes = append(s.nodes, dbtest.StartRedis(t))
	fromFile(s.nodes[2])
	s.write("config/main", fields{"nodes": dbtest.Addrs(s.nodes...), "force": true})

	must(t, s.checkNodes())
	s.wantWorks(current, true)
	s.wantWorks(former, true)
	s.wantWorks(shown{username: s.a, password: firstPassword}, false)
	s.wantWorks(shown{username: s.b, password: firstPassword}, false)
}

func TestARotationWaitsForEveryRedisNode(t *testing.T) {
	s := newStatics(t, "redis")
	s.write("config/main", fields{"persistence": "rewrite"})
	first := s.create(nil)
	s.nodes[1].Kill()
	s.Clock.Advance(time.Hour)
	wantError(t, s.work(), lease.Upstream, s.nodes[1].Addr)
	s.nodes[1].Start()
	s.wantWorks(first, true)
	s.wantReplaced(s.after(0), first)
	s.wantWorks(first, false)
}

func TestTheFormerAccountsSessionsEndAtReplicas(t *testing.T) {
	s := newStatics(t, "postgres")
	standby := dbtest.StartPostgresStandby(t, s.srv)
	s.write("config/main", fields{"replicas": standby.Addr})
	s.create(s.pair())
	session, err := standby.Login(t.Context(), s.a, firstPassword)
	must(t, err)
	defer session.Close()
	s.Clock.Advance(10 * time.Minute)
	for begun := time.Now(); s.work() != nil && time.Since(begun) < lessortest.Patience; { // the standby may lag
	}
	if _, err := session.ExecContext(t.Context(), "SELECT 1"); err == nil {
		t.Error("the session at the standby is still open")
	}
}
