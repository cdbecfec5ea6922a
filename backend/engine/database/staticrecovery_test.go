//go:build integration

package database_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// loseAnswer makes a write fail after the server has got the new password.
func (s *statics) loseAnswer(path string, params fields) {
	s.t.Helper()
	s.proxy.Plant(dbtest.Fault{At: []string{"ALTER "}, After: true})
	wantError(s.t, s.try(path, params), lease.Upstream)
	s.proxy.Heal()
}

func TestALeakedPasswordThatAFailoverBringsBackEndsAgain(t *testing.T) {
	s := newStatics(t, "mariadb")
	leaked := s.create(s.pair())
	s.write("rotate-role/app", fields{"skip_overlap": true})
	held := s.creds()
	s.setByHand(held.username, firstPassword)
	s.setByHand(leaked.username, leaked.password)
	s.wantSame(s.after(time.Minute), held)
	s.wantWorks(leaked, false)
}

func TestARotationAfterALeakUsesNoPasswordThatWasStoredBefore(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(nil)
	s.loseAnswer("rotate-role/app", nil)
	leaked := shown{username: s.a, password: s.pendingPassword()}
	s.write("rotate-role/app", fields{"skip_overlap": true})
	s.wantReplaced(s.after(0), leaked)
}

func TestAFirstRotationGoesOnAfterARefusal(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.loseAnswer("static-roles/app", s.role(fields{"rotation_period": 0}))
	s.setByHand(s.a, firstPassword)
	s.write("static-roles/app", fields{"rotation_statements": "SELECT nothing('{{password}}')"})
	wantError(t, s.work(), lease.Upstream)
	s.write("static-roles/app", fields{"rotation_statements": ""})
	s.after(0)
}

func TestTheOnlyAccountKeepsItsPasswordWhileItMayNotLogIn(t *testing.T) {
	s := newStatics(t, "postgres")
	held := s.create(nil)
	s.srv.Exec(t, "ALTER ROLE "+s.a+" NOLOGIN")
	s.Clock.Advance(time.Minute)
	wantError(t, s.work(), lease.Upstream, "must be allowed to log in")
	s.srv.Exec(t, "ALTER ROLE "+s.a+" LOGIN")
	s.wantSame(s.after(0), held)
}

func TestDeletingARoleInARotationWarns(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(nil)
	s.loseAnswer("rotate-role/app", nil)
	resp, err := s.do(backend.Delete, "static-roles/app", nil)
	must(t, err)
	if resp == nil {
		t.Fatal("got no warning")
	}
	wantPart(t, strings.Join(append(resp.Warnings, resp.Advice...), "\n"), "a password that nobody knows")
}

// After a leak, the operator changes the password by hand. On Redis, only a pause keeps Leasehold from setting it again.
func TestTheEndOfAnOverlapDoesNotBringBackAReplacedPassword(t *testing.T) {
	for name, tc := range map[string]struct {
		kind   string
		paused bool
	}{
		"MySQL 8":         {"mysql8", false},
		"MySQL 8, paused": {"mysql8", true},
		"Redis, paused":   {"redis", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, tc.kind)
			s.create(fields{"overlap": "10m"})
			leaked, byHand := s.after(time.Minute), shown{username: s.a, password: "set-after-the-leak"}

			s.write("static-roles/app", fields{"paused": tc.paused})
			s.setByHand(s.a, byHand.password)
			s.Clock.Advance(10 * time.Minute)
			must(t, s.work())

			s.wantWorks(leaked, false)
			s.wantWorks(shown{username: s.a, password: firstPassword}, false)
			s.wantWorks(byHand, true)
		})
	}
}

func TestAnOverlapEndsAlthoughAFailoverHasMadeTheOldPasswordThePrimaryOne(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.create(fields{"overlap": "10m"})
	old := s.after(10 * time.Minute)
	s.after(time.Hour)
	held := s.after(time.Minute)
	s.setByHand(s.a, old.password)
	s.wantSame(s.after(10*time.Minute), held)
	s.wantWorks(old, false)
}

func TestAFailoverDoesNotKeepTheOldPasswordOfAPausedRole(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.create(fields{"overlap": "10m"})
	old := s.after(10 * time.Minute)
	s.write("static-roles/app", fields{"paused": true})
	s.write("rotate-role/app", nil)
	s.setByHand(s.a, old.password)
	s.wantWorks(s.after(11*time.Minute), true)
	s.wantWorks(old, false)
}

func TestTheFirstOverlapEndsWhileTheAccountIsAtItsConnectionLimit(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.create(fields{"overlap": "10m"})
	current := s.after(time.Minute)
	s.srv.Exec(t, "ALTER USER "+s.a+" WITH MAX_USER_CONNECTIONS 1")
	s.open(current)
	s.Clock.Advance(10 * time.Minute)
	_ = s.work() // the check that follows cannot log in
	s.srv.Exec(t, "ALTER USER "+s.a+" WITH MAX_USER_CONNECTIONS 0")
	s.wantWorks(current, true)
	s.wantWorks(shown{username: s.a, password: firstPassword}, false)
}

func TestAFailoverInAShortFirstOverlapKeepsTheShownPassword(t *testing.T) {
	s := newStatics(t, "mysql8")
	held := s.create(fields{"overlap": "30s", "rotation_period": "24h"})
	s.setByHand(s.a, firstPassword)
	s.after(time.Minute)
	s.wantSame(s.after(2*time.Minute), held)
	s.wantWorks(held, true)
}

// A second RETAIN CURRENT PASSWORD would leave the new password in both places.
func TestRetryingARotationThatCannotBeProvedKeepsThePasswordOfTheClients(t *testing.T) {
	for name, obstacle := range map[string]struct{ set, lift string }{
		"connection limit":   {"WITH MAX_USER_CONNECTIONS 1", "WITH MAX_USER_CONNECTIONS 9"},
		"client certificate": {"REQUIRE X509", "REQUIRE NONE"},
	} {
		for _, when := range []string{"first", "scheduled"} {
			t.Run(name+", "+when, func(t *testing.T) {
				s := newStatics(t, "mysql8")
				alter := "ALTER USER " + s.a + " "
				held := shown{username: s.a, password: firstPassword}
				if when == "scheduled" {
					s.create(fields{"overlap": "10m"})
					held = s.after(10 * time.Minute)
				}

				s.srv.Exec(t, alter+"WITH MAX_USER_CONNECTIONS 9") // so that the session counts
				s.open(held)
				s.srv.Exec(t, alter+obstacle.set)

				if when == "first" {
					_ = s.try("static-roles/app", s.role(fields{"overlap": "10m"}))
				}
				s.Clock.Advance(time.Hour)
				for range 2 {
					if s.work() == nil {
						t.Fatal("the rotation reports no error")
					}
				}

				s.srv.Exec(t, alter+obstacle.lift)
				s.wantWorks(held, true)
				s.wantWorks(s.after(0), true)
				s.wantWorks(held, true)
			})
		}
	}
}

func TestSkippingTheOverlapEndsALeakedPasswordAtTheConnectionLimit(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.create(fields{"overlap": "10m"})
	leaked := s.after(10 * time.Minute)
	s.srv.Exec(t, "ALTER USER "+s.a+" WITH MAX_USER_CONNECTIONS 1")
	s.open(leaked)
	wantPart(t, s.write("rotate-role/app", fields{"skip_overlap": true}), "could not be verified")
	s.srv.Exec(t, "ALTER USER "+s.a+" WITH MAX_USER_CONNECTIONS 0")
	s.wantWorks(leaked, false)
	s.wantWorks(s.creds(), true)
}

func TestARefusalAtTheCheckAfterARotationDoesNotEndTheOverlap(t *testing.T) {
	s := newStatics(t, "mysql8")
	s.create(fields{"overlap": "10m"})
	old := s.after(10 * time.Minute)
	current := s.after(time.Hour)
	s.srv.Exec(t, "ALTER USER "+s.a+" REQUIRE X509")
	s.Clock.Advance(time.Minute)
	if s.work() == nil {
		t.Fatal("the check reports no error")
	}
	s.srv.Exec(t, "ALTER USER "+s.a+" REQUIRE NONE")
	s.wantWorks(old, true)
	s.wantWorks(current, true)
}
