package sql_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

func TestALoginThatIsBackAtPostgresIsDisabledAndOnlyAnOperatorDropsIt(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		living, irrevocable := m.issue(), m.issue()
		m.pass(2 * time.Minute)
		m.makeIrrevocable(irrevocable)
		back := m.loseRevocation()

		m.pass(aCheck)
		s.wantLogin(back.user, back.password, false)
		s.wantLogin(irrevocable.user, irrevocable.password, false)
		s.wantLogin(living.user, living.password, true)
		m.wantProblem()

		m.pass(2 * time.Minute)
		m.passWithoutWrites(2 * time.Minute)
		wantDifferences(t, m.reconcile(true), "ended_login "+back.user+" fixed")
	})
}

// An operator who lists the differences during the freeze, as the manual says, must neither cause the lock-out nor prevent it.
func TestAFreezeDelaysTheLockOutAfterAFailover(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back := m.loseRevocation()
		m.freeze()
		for range 2 {
			m.passWithoutWrites(2 * time.Minute)
			wantDifferences(t, m.reconcile(false), "ended_login "+back.user)
		}
		s.wantLogin(back.user, back.password, true)

		m.thaw()
		m.pass(aCheck)
		s.wantLogin(back.user, back.password, false)
	})
}

func TestAHoldDelaysTheLockOutAfterAFailover(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back := m.loseRevocation()
		m.restoreAndHold(func() {})
		m.passWithoutWrites(2 * time.Minute)
		s.wantLogin(back.user, back.password, true)

		must(t, m.Lessor.ReleaseHold(t.Context(), ""))
		m.pass(aCheck)
		s.wantLogin(back.user, back.password, false)
	})
}

func TestALockOutAfterAFailoverIsRepeatedUntilItSucceeds(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back := m.loseRevocation()
		heal := s.env.Gate.Inject(target.Fault{WritesOnly: true, Outcome: target.Refused})
		m.pass(3 * time.Minute)
		m.wantProblem(runFix)

		heal()
		m.newLeader()
		m.pass(aCheck)
		s.wantLogin(back.user, back.password, false)
		m.wantProblem()
	})
}

func TestADeposedLeaderLocksNobodyOutAfterAFailover(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.loseRevocation()
		m.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
		m.passWithoutWrites(2 * time.Minute)
	})
}
