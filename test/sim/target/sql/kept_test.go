package sql_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/reconcile"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// untilOld is long enough for an orphan to be destroyed.
const untilOld = 3 * time.Minute

// keep returns a login whose lease is gone, and that is disabled, as a role's statements may leave it.
func (m *watched) keep() leased {
	l := m.loseRevocation()
	m.s.model.Disable(l.user)
	return l
}

func (m *watched) runSchedule() {
	_, err := m.Reconciler.Job().Run(m.t.Context(), m.mount.mount, func() error { return nil })
	must(m.t, err)
}

// restoreAround runs changes, and then restores Leasehold's state from before them.
func (m *watched) restoreAround(changes func()) {
	m.restoreAndHold(changes)
	must(m.t, m.Lessor.ReleaseHold(m.t.Context(), ""))
}

// restoreAndHold is restoreAround without the release of the hold.
func (m *watched) restoreAndHold(changes func()) {
	ctx := m.t.Context()
	var snapshot bytes.Buffer
	must(m.t, m.State.Snapshot().Pack(&snapshot))
	changes()

	_, err := m.Proposer.Propose(ctx, &command.StageRestore{Restore: "r", Epoch: m.Proposer.Term(), Data: snapshot.Bytes()})
	must(m.t, err)
	_, err = m.Proposer.Propose(ctx, &command.CommitRestore{Restore: "r", Epoch: m.Proposer.Term(), Parts: 1})
	must(m.t, err)
}

func wantOnlyKept(t *testing.T, report *reconcile.Report, l leased) {
	t.Helper()
	if !slices.Equal(report.Kept, []string{l.user}) {
		t.Errorf("kept are %q, want only %s", report.Kept, l.user)
	}
	if report.Orphaned != 0 {
		t.Errorf("got %d orphans, want none", report.Orphaned)
	}
	if len(report.Differences) > 0 {
		t.Errorf("got the differences %+v, want none", report.Differences)
	}
}

func TestAKeptLoginIsLeftAloneAlsoOnceTheHistoryHasForgottenIt(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		_, err := m.Proposer.Propose(t.Context(), &command.KeepHistory{Duration: int64(time.Minute), Bytes: 1 << 20})
		must(t, err)
		l := m.keep()

		for range 4 {
			for _, c := range m.callsDuring(func() {
				wantOnlyKept(t, m.reconcile(true), l)
				m.runSchedule()
			}) {
				if c.Writes {
					t.Errorf("it has sent %q", c.What)
				}
			}

			m.pass(untilOld)
			_, err = m.Proposer.Propose(t.Context(), &command.Tick{})
			must(t, err)
		}
		if ended, _ := m.Router.Round(t.Context(), m.mount.mount, nil).History([]string{l.user}); len(ended) > 0 {
			t.Error("the history still has the lease")
		}
	})
}

func TestTheDisabledLoginOfAForcedLeaseIsAnOrphan(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		l := m.issue()
		m.lose(func() {
			defer m.Lead()()
			_, err := m.Lessor.RevokePrefix(t.Context(), "", l.id, lessor.PrefixOptions{Force: true, Sync: true})
			must(t, err)
		})
		s.model.Disable(l.user)

		m.reconcile(true)
		m.pass(untilOld)
		report := m.reconcile(true)
		if report.Destroyed != 1 {
			t.Errorf("got %+v, want one login destroyed", report)
		}
		if report.KeptCount != 0 {
			t.Errorf("got %+v, want no login kept", report)
		}
		if !s.lastChange(l.user).Gone {
			t.Error("the login still exists")
		}
	})
}

func TestAnOrphanWhoseDropWasInterruptedIsNotKept(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		var l leased
		m.restoreAround(func() { l = m.issue() })
		m.runSchedule()
		m.pass(untilOld)

		s.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: 2, Times: 1, Outcome: target.Refused}) // it is disabled by then
		m.runSchedule()
		s.wantLogin(l.user, l.password, false)

		m.newLeader()
		report := m.reconcile(false)
		if report.Orphaned != 1 {
			t.Errorf("got %+v, want an orphan", report)
		}
		if report.KeptCount != 0 {
			t.Errorf("got %+v, want no login kept", report)
		}

		m.pass(untilOld)
		m.runSchedule()
		if !s.lastChange(l.user).Gone {
			t.Error("the login still exists")
		}
	})
}

func TestAKeptLoginBlocksNoRoleWithMaxHoldersAfterARestore(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		l := m.keep()
		m.write("roles/app", map[string]any{"max_holders": 1})
		m.restoreAround(func() {})

		isBlocked := func() (blocked bool) {
			m.State.Read(func(v *fsm.View) { blocked = v.MayHideHolders(m.mount.mount.ID) })
			return blocked
		}
		if !isBlocked() {
			t.Fatal("the restore has blocked nothing")
		}

		wantOnlyKept(t, m.reconcile(false), l)
		if isBlocked() {
			t.Error("the role is still blocked")
		}
	})
}

func TestALoginThatIsKeptAtOneServerDoesNotHideThatItWorksAtACopy(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		var l leased
		m.restoreAround(func() { l = m.issue() })
		s.model.Disable(l.user)

		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour, Users: []sql.User{{Name: l.user, Password: l.password}}})
		defer other.Close()
		m.write("config/second", other.Connection())

		report := m.reconcile(false)
		if report.Orphaned != 1 {
			t.Errorf("got %+v, want an orphan", report)
		}
		if report.KeptCount != 0 {
			t.Errorf("got %+v, want no login kept", report)
		}
	})
}

func TestAComparisonListsAServerOnlyAsOftenAsItMust(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		wantListings := func(when string, fix bool, want int) {
			t.Helper()

			// The step before may have started a check in the background, whose listing must not be counted.
			synctest.Wait()

			calls := m.callsDuring(func() { m.reconcile(fix) })
			queries := slices.DeleteFunc(calls, func(c target.Call) bool { return !strings.HasPrefix(c.What, "list ") })

			// Each listing asks for both spellings of the mark.
			if got := len(queries) / 2; got != want {
				t.Errorf("%s: got %d listings, want %d", when, got, want)
			}
		}

		m.issue()
		wantListings("nothing differs", true, 1)

		m.loseRevocation()
		m.pass(aCheck)
		wantListings("a difference is confirmed", false, 2)
		wantListings("its repair is confirmed too", true, 3)
	})
}
