//go:build integration

package database_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// snapshot returns a function that restores the role as it is now, and releases the hold.
func (s *statics) snapshot() (restore func()) {
	saved, _, err := s.round().Store.Get("static-roles/app")
	must(s.t, err)
	return func() {
		must(s.t, s.round().Store.Put(s.t.Context(), "static-roles/app", saved))
		s.RestoreElsewhere(s.t, false)
		must(s.t, s.Lessor.ReleaseHold(s.t.Context(), ""))
	}
}

// everyOverlap runs a test for each way in which the role app can have an overlap. Its first one has just begun.
func everyOverlap(t *testing.T, test func(t *testing.T, s *statics)) {
	for _, kind := range []string{"postgres", "mariadb", "redis"} {
		t.Run("two accounts of "+kind, func(t *testing.T) {
			s := newStatics(t, kind)
			s.create(s.pair())
			test(t, s)
		})
	}
	for _, kind := range []string{"mysql8", "redis"} {
		t.Run("one account of "+kind, func(t *testing.T) {
			s := newStatics(t, kind)
			s.create(fields{"overlap": "10m"})
			test(t, s)
		})
	}
}

// wantOverlap checks that held works for one overlap from now and no longer, and that what is shown works beyond it.
func (s *statics) wantOverlap(held shown) {
	s.t.Helper()
	first := s.after(0)
	must(s.t, s.checkNodes())
	s.wantSame(s.after(10*time.Minute-time.Second), first)
	must(s.t, s.checkNodes())
	s.wantWorks(held, true)
	s.after(time.Second)
	s.wantWorks(held, false)
	s.wantWorks(first, true)
}

func TestThePasswordThatClientsHoldGetsAnOverlapAfterARestore(t *testing.T) {
	everyOverlap(t, func(t *testing.T, s *statics) {
		for _, test := range []struct {
			name string
			// The times from a rotation to the snapshot, and from the next rotation to the restore.
			snapshot, restore time.Duration
		}{
			{"the snapshot's overlap is long over", 0, time.Minute},
			{"the stored password works, and a rotation is due", 10 * time.Minute, time.Minute},
			{"the stored password is refused", 10 * time.Minute, 10 * time.Minute},
		} {
			t.Log(test.name)
			stored := s.after(test.snapshot)
			restore := s.snapshot()
			held := s.after(time.Hour)
			s.after(test.restore)
			restore()
			s.after(0)
			if test.restore < 10*time.Minute {
				s.wantSame(s.creds(), stored)
			}
			s.wantOverlap(held)
			if test.restore >= 10*time.Minute {
				s.wantWorks(stored, false)
			}
		}

		t.Log("the stored password works, and no rotation is due")
		restore := s.snapshot()
		s.write("rotate-role/app", nil)
		held := s.creds()
		restore()
		s.wantOverlap(held)
	})
}

func TestASecondRestoreGivesAnotherOverlap(t *testing.T) {
	everyOverlap(t, func(t *testing.T, s *statics) {
		for _, newer := range []bool{false, true} {
			t.Logf("the second snapshot is from the overlap after the first restore: %v", newer)
			stored := s.after(10 * time.Minute)
			restore := s.snapshot()
			s.write("rotate-role/app", nil)
			held := s.creds()
			restore()
			s.after(0)
			s.after(5 * time.Minute)
			if newer {
				restore = s.snapshot()
			}
			restore()
			s.wantSame(s.after(0), stored)
			s.wantOverlap(held)
		}

		t.Log("the stored password is refused, and the second restore loses its replacement")
		restore := s.snapshot()
		held := s.after(time.Hour)
		s.after(10 * time.Minute)
		restore()
		lost := s.after(0)
		restore()
		s.wantReplaced(s.after(0), lost)
		must(t, s.checkNodes())
		s.after(10 * time.Minute)
		s.wantWorks(held, false)
		s.wantWorks(lost, false)
	})
}

// takeOverPair creates the role app with two accounts, and no password that it knows.
func (s *statics) takeOverPair() {
	role := s.pair()
	role["skip_import_rotation"] = true
	s.create(role)
}

func TestClientsGetAnOverlapAfterARestoreOfARoleWithoutPassword(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		s.takeOverPair()
		restore := s.snapshot()
		held := s.after(time.Hour)
		s.after(10 * time.Minute)
		restore()
		s.wantOverlap(held)
	})
}

func TestARestoredRoleWithoutPasswordKeepsBothAccountsDuringItsFirstOverlap(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		s.takeOverPair()
		restore := s.snapshot()
		held, first := s.after(time.Hour), shown{username: s.a, password: firstPassword}
		restore()
		if s.kind != "redis" { // Redis adds the new password to the old ones
			wantError(t, s.work(), lease.Upstream, "waits until")
			s.wantWorks(first, true)
			s.Clock.Advance(10 * time.Minute)
		}
		s.after(0)
		must(t, s.checkNodes())
		s.wantWorks(first, s.kind == "redis")
		s.wantOverlap(held)
		s.wantWorks(first, false)
	})
}

func TestRotatingAPausedRoleAfterARestoreLeavesTheAccountOfClientsAlone(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(s.pair())
	s.after(10 * time.Minute)
	s.write("static-roles/app", fields{"paused": true})
	restore := s.snapshot()
	s.write("rotate-role/app", fields{"skip_overlap": true})
	held := s.creds()
	restore()
	wantError(t, s.work(), lease.Upstream, "paused")
	s.write("rotate-role/app", nil)
	s.wantOverlap(held)
}

func TestARotationThatComesBeforeTheCheckAfterARestoreWaitsForTheOverlap(t *testing.T) {
	everyOverlap(t, func(t *testing.T, s *statics) {
		s.after(10 * time.Minute)
		restore := s.snapshot()
		s.write("rotate-role/app", nil)
		held := s.creds()
		restore()
		wantError(t, s.try("rotate-role/app", nil), lease.Conflict, "clients may still use the old password")
		s.wantOverlap(held)
	})
}

// The first restore makes clients go back to the password that the second snapshot has as the former one.
func TestARestoreGivesAnOverlapToAFormerPasswordThatAnotherRestoreHasShown(t *testing.T) {
	everyOverlap(t, func(t *testing.T, s *statics) {
		held := s.after(10 * time.Minute)
		restoreOlder := s.snapshot()
		s.after(time.Hour)
		restoreNewer := s.snapshot()
		s.Clock.Advance(9 * time.Minute)
		restoreOlder()
		s.wantSame(s.after(0), held)
		restoreNewer()
		s.wantOverlap(held)
	})
}

func TestARestoreDoesNotProlongAnOverlapThatWasSkipped(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(s.pair())
	leaked := s.after(10 * time.Minute)
	s.after(time.Hour)

	// The role as skip_overlap leaves it until the former account is closed.
	saved, _, err := s.round().Store.Get("static-roles/app")
	must(t, err)
	role, err := field.ParseObject(saved)
	must(t, err)
	role["former"].(map[string]any)["until"] = role["rotated"]
	saved, err = json.Marshal(role)
	must(t, err)
	must(t, s.round().Store.Put(t.Context(), "static-roles/app", saved))

	s.snapshot()()
	s.after(0)
	s.wantWorks(leaked, false)
}

func TestAnAccountThatMayNotLogInAfterARestoreClosesNoOther(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(s.pair())
	stored := s.after(10 * time.Minute)
	restore := s.snapshot()
	held := s.after(time.Hour)
	s.srv.Exec(t, "ALTER ROLE "+stored.username+" NOLOGIN")
	restore()
	for range 2 {
		wantError(t, s.work(), lease.Upstream, "must be allowed to log in")
		s.Clock.Advance(time.Hour)
	}
	s.srv.Exec(t, "ALTER ROLE "+stored.username+" LOGIN")
	s.wantOverlap(held)
}

// No rotation is lost, but one node refuses the stored password, so its account gets a new one.
func TestARedisNodeThatRestartsAroundARestoreDoesNotEndTheOverlap(t *testing.T) {
	s := newStatics(t, "redis")
	s.nodes[1].Do("CONFIG", "REWRITE")
	s.create(s.pair())
	held := s.after(10 * time.Minute)
	restore := s.snapshot()
	s.nodes[1].Restart()
	restore()
	current := s.after(0)
	for restarts := 1; restarts <= 2; restarts++ {
		must(t, s.checkNodes())
		s.wantWorks(current, true)
		if !s.nodes[0].Accepts(held.username, held.password) {
			t.Errorf("after %d restarts of the other node, the password that clients hold is refused", restarts)
		}
		s.nodes[1].Restart()
	}
	must(t, s.checkNodes())
	s.after(10 * time.Minute)
	s.wantWorks(held, false)
}

// Nothing tells a lost rotate-role from none, and without one the other account is not Leasehold's to close yet.
func TestARestoreChangesNoAccountOfARoleThatWasOnlyTakenOver(t *testing.T) {
	s := newStatics(t, "mariadb")
	role := s.pair()
	role["skip_import_rotation"], role["password"] = true, firstPassword
	stored := s.create(role)
	restore := s.snapshot()
	s.write("rotate-role/app", nil)
	lost := s.creds()
	restore()
	s.after(0)
	s.wantSame(s.after(10*time.Minute), stored)
	s.wantWorks(lost, true)
	s.write("rotate-role/app", nil)
	s.wantWorks(lost, false)
}

// A password cannot be written during an overlap, so the role has to get a new one by itself.
func TestAPausedRoleThatIsRestoredInAnOverlapReplacesARefusedPassword(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.create(s.pair())
	s.write("static-roles/app", fields{"paused": true})
	restore := s.snapshot()
	for range 2 {
		s.after(10 * time.Minute)
		s.write("rotate-role/app", nil)
	}
	s.after(10 * time.Minute)
	restore()
	s.after(0)
}
