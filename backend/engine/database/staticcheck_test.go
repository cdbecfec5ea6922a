//go:build integration

package database_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestAPasswordThatAFailoverHasLostIsSetAgain(t *testing.T) {
	for _, kind := range []string{"mariadb", "redis"} {
		t.Run(kind, func(t *testing.T) {
			s := newStatics(t, kind)
			held := s.create(s.pair())
			s.setByHand(held.username, firstPassword)
			s.Clock.Advance(time.Minute)
			must(t, s.work())
			must(t, s.checkNodes())
			s.wantSame(s.after(0), held)
			s.wantWorks(shown{username: s.a, password: firstPassword}, true)
		})
	}
}

func TestAPasswordIsReplacedIfSettingItAgainDoesNotHelp(t *testing.T) {
	s := newStatics(t, "postgres")
	held := s.create(s.pair())
	s.srv.Exec(t, "ALTER ROLE "+held.username+" NOLOGIN")
	s.wantReplaced(s.after(time.Minute), held)
}

func TestAPasswordIsTriedAgainIfItsServerFailedBeforeTheProof(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(nil)
	s.proxy.Plant(dbtest.Fault{At: []string{"user\x00" + s.a}})
	wantPart(t, s.write("rotate-role/app", nil), "could not be verified")
	s.proxy.Heal()
	s.setByHand(s.a, firstPassword)
	s.after(time.Minute)
}

func TestAnotherServerNeverGetsThePasswordOfTheFormerOne(t *testing.T) {
	s := newStatics(t, "redis")
	old := s.create(nil)
	s.nodes = []*dbtest.Redis{dbtest.StartRedis(t)}
	s.nodes[0].Do("ACL", "SETUSER", s.a, "on", "+ping")
	s.write("config/other", s.connection(nil))
	s.write("static-roles/app", fields{"db_name": "other"})
	got := s.creds()
	if got.ttl != 0 {
		t.Errorf("a password that was not tried there has the ttl %v, want 0", got.ttl)
	}
	if got.warnings == "" {
		t.Error("a password that was not tried there has no warning")
	}
	must(t, s.checkNodes())
	s.wantReplaced(s.after(0), old)
}

func TestAnOverlapEndsAtTheRedisNodesThatAnswer(t *testing.T) {
	s := newStatics(t, "redis")
	s.create(s.pair())
	s.after(10 * time.Minute)
	former := s.creds()
	current := s.after(time.Hour)
	session := s.open(former)
	s.nodes[0].Kill()
	s.Clock.Advance(10 * time.Minute)
	wantError(t, s.work(), lease.Upstream)
	if session() {
		t.Error("the former account's session is open")
	}
	s.nodes = s.nodes[1:]
	s.wantWorks(former, false)

	s.setByHand(current.username, firstPassword)
	s.checkNodes() // fails for the node that is down
	s.wantWorks(current, true)
	s.wantWorks(former, false)
}

func TestTwoAccountsNeedStatementsThatWorkForEither(t *testing.T) {
	s := newStatics(t, "postgres")
	role := s.role(s.pair())
	role["rotation_statements"] = "ALTER ROLE " + s.b + " PASSWORD '{{password}}'"
	wantError(t, s.try("static-roles/app", role), lease.Invalid, "{{name}} is missing")
}

func TestAFormerPasswordIsNotForgottenWhenARotationAfterALeakFails(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(s.pair())
	s.write("static-roles/app", fields{"rotation_statements": "SELECT nothing('{{name}}', '{{password}}')"})
	wantError(t, s.try("rotate-role/app", fields{"skip_overlap": true}), lease.Upstream)
	s.write("static-roles/app", fields{"rotation_statements": ""})
	s.after(0)
	s.wantWorks(shown{username: s.a, password: firstPassword}, false)
}

func TestAPauseThatRepeatsTheFirstPasswordLosesNoRotatedOne(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(fields{"skip_import_rotation": true, "password": firstPassword})
	rotated := s.after(time.Hour)
	s.write("static-roles/app", fields{"paused": true})
	wantError(t, s.try("static-roles/app", fields{"paused": false, "password": firstPassword}), lease.Invalid, "could not be verified")
	s.wantSame(s.after(0), rotated)
	s.setByHand(s.a, "set-in-the-pause")
	s.write("static-roles/app", fields{"password": "set-in-the-pause"})
	s.after(0)
}

func TestAPendingPasswordThatNoLongerFitsTheStatementsIsReplaced(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(nil)
	s.write("static-roles/app", fields{"credential_config": fields{"password_policy": "odd"}})
	s.Clock.Advance(time.Hour)
	round := s.round()
	round.Passwords = quoting{}
	s.proxy.Plant(dbtest.Fault{At: []string{"ALTER ROLE"}, After: true})
	wantError(t, s.workAs(s.engine, round), lease.Upstream)
	s.proxy.Heal()
	s.write("static-roles/app", fields{"credential_config": fields{},
		"rotation_statements": `DO $$ BEGIN ALTER ROLE "{{name}}" PASSWORD '{{password}}'; END $$`})
	s.after(0)
}

func TestAScheduledRootRotationWithoutItsPolicyIsReported(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.write("config/main", fields{"rotation_period": "1h", "password_policy": "gone"})
	s.Clock.Advance(time.Hour)
	var reported error
	round := s.round()
	round.Report = func(_ context.Context, r backend.Rotation) { reported = r.Err }
	wantError(t, s.engine.Spec().Rotators[0].Run(t.Context(), round, "config/main"), lease.Invalid, "does not exist")
	wantError(t, reported, lease.Invalid, "does not exist")
}

func TestAPasswordThatARestoreHasLostEndsAfterAnOverlap(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(s.pair())
	stored, lost := s.after(10*time.Minute), shown{username: s.a, password: "from-the-lost-history"}
	s.setByHand(lost.username, lost.password)
	s.RestoreElsewhere(t, false)
	must(t, s.Lessor.ReleaseHold(t.Context(), ""))
	s.after(0)
	s.wantWorks(lost, true)
	s.wantSame(s.after(10*time.Minute), stored)
	s.wantWorks(lost, false)
}
