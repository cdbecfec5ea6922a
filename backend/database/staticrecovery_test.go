//go:build integration

package database_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/database/dbtest"
	"github.com/leasehold/leasehold/lease"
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
	if must(t, err); resp == nil {
		t.Fatal("got no warning")
	}
	wantPart(t, strings.Join(append(resp.Warnings, resp.Advice...), "\n"), "a password that nobody knows")
}
