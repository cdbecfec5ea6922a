//go:build integration

package database_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// Each change at a server lies between two entries of the log. So a leader that dies before or after each entry leaves every state that
// the check after a restore can reach.
func TestALeaderDiesAtEachStepOfTheCheckAfterARestore(t *testing.T) {
	everyOverlap(t, func(t *testing.T, s *statics) {
		s.after(10 * time.Minute)
		for name, restore := range map[string]func(*statics) shown{
			"the stored password works":         restoreDuringTheNextOverlap,
			"the stored password is refused":    restoreAfterTheNextOverlap,
			"the snapshot has a rotation begun": restoreIntoARotation,
		} {
			s.dieAtEachStep(name, restore)
		}
		if strings.Contains(t.Name(), "two_accounts") {
			s.dieAtEachStep("the snapshot has no password", restoreBeforeTheFirstRotation)
		}
	})
}

// dieAtEachStep repeats a restore, which returns the password that clients hold, until the check survives it.
func (s *statics) dieAtEachStep(name string, restore func(*statics) (held shown)) {
	for entry := 0; ; entry++ {
		for _, outcome := range []lessortest.Outcome{lessortest.LoseBefore, lessortest.LoseAfter} {
			s.t.Logf("%s: the leader dies at entry %d, which is in the log: %v", name, entry, outcome == lessortest.LoseAfter)
			held := restore(s)
			s.Proposer.CrashAt(entry, outcome)
			dying := newEngine(s.t)
			died := s.workAs(dying, s.round()) != nil
			dying.Close()
			s.wantWorks(held, true)

			s.Proposer.Elect()
			s.wantOverlap(held)
			if got := s.creds().warnings; got != "" {
				s.t.Errorf("the password still has the warning %q", got)
			}
			if !died && entry == 0 {
				s.t.Fatal("the check has written nothing")
			} else if !died {
				return
			}
		}
	}
}

func restoreDuringTheNextOverlap(s *statics) (held shown) {
	restore := s.snapshot()
	s.write("rotate-role/app", nil)
	held = s.creds()
	restore()
	return held
}

func restoreAfterTheNextOverlap(s *statics) (held shown) {
	restore := s.snapshot()
	held = s.after(time.Hour)
	s.after(10 * time.Minute)
	restore()
	return held
}

func restoreIntoARotation(s *statics) (held shown) {
	s.Clock.Advance(time.Hour)
	s.Proposer.CrashAt(0, lessortest.LoseAfter)
	if s.work() == nil {
		s.t.Fatal("no rotation was interrupted")
	}
	s.Proposer.Elect()
	restore := s.snapshot()
	held = s.after(0)
	s.after(10 * time.Minute)
	restore()
	return held
}

func restoreBeforeTheFirstRotation(s *statics) (held shown) {
	_, err := s.do(backend.Delete, "static-roles/app", nil)
	must(s.t, err)
	s.takeOverPair()
	return restoreAfterTheNextOverlap(s)
}
