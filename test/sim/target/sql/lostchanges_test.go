package sql_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

const runFix = "Finish any restore or replay first, then run: leasehold lease reconcile -fix sql/"

func TestALostRevocationIsReportedUntilAnOperatorFixesIt(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		living := m.issue()
		back := m.loseRevocation()
		m.passWithoutWrites(2 * time.Minute)
		m.wantProblem("logins of ended leases work at config/main", runFix)

		s.model.Stop(node, false) // so that the next leader has only what is stored
		m.newLeader()
		m.pass(time.Second)
		m.wantProblem(runFix)
		s.model.Start(node)

		report := m.reconcile(false)
		wantDifferences(t, report, "ended_login "+back.user)
		s.wantLogin(back.user, back.password, true)
		m.wantProblem(runFix)

		report = m.reconcile(true)
		wantDifferences(t, report, "ended_login "+back.user+" fixed")
		if report.Items != 2 {
			t.Errorf("got %d items, want two", report.Items)
		}
		if report.Orphaned != 1 {
			t.Errorf("got %d orphans, want one", report.Orphaned)
		}
		if report.Destroyed != 1 {
			t.Errorf("got %d destroyed, want one", report.Destroyed)
		}
		if report.Young != 0 {
			t.Errorf("got %d young ones, want none", report.Young)
		}
		m.wantProblem()
		s.wantLogin(back.user, back.password, false)
		s.wantLogin(living.user, living.password, true)
	})
}

func TestAProblemEndsWhenACheckFindsNothingToFix(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back := m.loseRevocation()
		m.pass(2 * time.Minute)
		m.wantProblem(runFix)

		s.model.Disable(back.user)
		m.pass(aCheck)
		m.wantProblem()
	})
}

func TestADisabledLoginIsAProblemWhileItHasASession(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back := m.loseRevocation()
		s.wantLogin(back.user, back.password, true)
		s.model.Disable(back.user)
		m.pass(aCheck)
		m.wantProblem(runFix)
	})
}

func TestARestartThatLosesNothingCausesNeitherAWriteNorAProblem(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.renew(m.issue(), 2*time.Hour)
		m.revoke(m.issue())
		m.write("rotate-root/main", nil)
		m.createStatic()

		m.restart()
		m.passWithoutWrites(2 * time.Minute)
		m.wantProblem()
		must(t, m.Periodic.Failing())
		wantDifferences(t, m.reconcile(true))
	})
}

// A revocation between the listing of the logins and the reading of the leases looks like one that was lost.
func TestARevocationDuringACheckIsNoDifference(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.write("config/main", map[string]any{"plain_usernames": false}) // so that the first page has the login
		l := m.issue()
		m.pass(aCheck)

		isListing := func(c target.Call) bool { return strings.HasPrefix(c.What, "list ") }
		resume := s.env.Gate.Inject(target.Fault{Only: isListing, Skip: 1, Times: 1, Hang: true})
		m.restart()
		m.pass(11 * time.Second)
		m.revoke(l)
		resume()
		for range aCheck / time.Second {
			m.pass(time.Second)
			m.wantProblem()
		}
	})
}

func TestOnlyAnExpiryThatHasNotPassedIsLengthened(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		renewed, blocked, disabled := m.issue(), m.issue(), m.issue()
		s.model.SetExpiry(blocked.user, time.Now())
		s.model.SetExpiry(disabled.user, time.Now())
		s.model.Disable(disabled.user)
		var until time.Time
		m.lose(func() {
			m.renew(renewed, 2*time.Hour)
			until = s.account(renewed.user).Until
		})
		m.passWithoutWrites(aCheck)
		m.wantProblem("will expire before their leases", runFix, "each needs lease renew or lease revoke")

		report := m.reconcile(true)
		wantDifferences(t, report, "early_expiry "+renewed.user+" fixed", "passed_expiry "+blocked.user)
		if got := s.account(renewed.user).Until; !got.Equal(until) {
			t.Errorf("the login expires at %s, want %s", got, until)
		}
		s.wantLogin(blocked.user, blocked.password, false)
		for _, d := range report.Differences {
			got, want := strings.Join(d.Commands, ", "), "leasehold lease renew "+blocked.id+", leasehold lease revoke "+blocked.id
			if d.Kind == backend.PassedExpiry && got != want {
				t.Errorf("got the commands %q, want %q", got, want)
			}
		}
		m.wantProblem("each needs lease renew or lease revoke")

		m.renew(blocked, time.Hour)
		m.pass(aCheck)
		m.wantProblem()
		s.wantLogin(blocked.user, blocked.password, true)
	})
}

func TestAnEndedLoginThatHasExpiredIsNoProblemButIsEndedOnRequest(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back := m.loseRevocation()
		s.model.SetExpiry(back.user, time.Now())
		m.pass(aCheck)
		m.wantProblem()
		wantDifferences(t, m.reconcile(true), "ended_login "+back.user+" fixed")
	})
}

func TestAScheduledComparisonRepairsNoLostChange(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		renewed, revoked := m.issue(), m.issue()
		m.lose(func() {
			m.renew(renewed, 2*time.Hour)
			m.revoke(revoked)
		})
		calls := m.callsDuring(func() {
			_, err := m.Reconciler.Job().Run(t.Context(), m.mount.mount, func() error { return nil })
			must(t, err)
		})
		for _, c := range calls {
			if c.Writes {
				t.Errorf("it has sent %q", c.What)
			}
		}
	})
}

func TestForcedLeasesOtherOrphansAndRestoredLeasesAreNoDifferences(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		back, forced := m.issue(), m.issue()
		var snapshot bytes.Buffer
		must(t, m.State.Snapshot().Pack(&snapshot))
		lost, revoked := m.issue(), m.issue()
		m.lose(func() {
			m.revoke(back)
			m.revoke(revoked)
			_, err := m.Proposer.Propose(t.Context(), &command.StageRestore{Restore: "r", Epoch: m.Proposer.Term(), Data: snapshot.Bytes()})
			must(t, err)
			_, err = m.Proposer.Propose(t.Context(), &command.CommitRestore{Restore: "r", Epoch: m.Proposer.Term(), Parts: 1})
			must(t, err)
			must(t, m.Lessor.ReleaseHold(t.Context(), ""))
			defer m.Lead()()
			_, err = m.Lessor.RevokePrefix(t.Context(), "", forced.id, lessor.PrefixOptions{Force: true, Sync: true})
			must(t, err)
		})

		wantDifferences(t, m.reconcile(true), "ended_login "+revoked.user+" fixed")
		for _, l := range []leased{back, forced, lost, revoked} {
			s.wantLogin(l.user, l.password, l != revoked)
		}
	})
}

func TestTheNextFixFinishesADrop(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		l := m.loseRevocation()
		s.env.Gate.Inject(target.Fault{WritesOnly: true, Skip: 2, Times: 1, Outcome: target.Refused}) // it is disabled by then
		report := m.reconcile(true)
		if report.Failed != 1 {
			t.Fatalf("got %+v, want one failure", report)
		}
		if report.Differences[0].Err == nil {
			t.Fatalf("got the difference %+v, want its error", report.Differences[0])
		}

		m.newLeader()
		wantDifferences(t, m.reconcile(true), "ended_login "+l.user+" fixed")
		if !s.lastChange(l.user).Gone {
			t.Error("the login still exists")
		}
	})
}

// makeIrrevocable ends a lease as if its drop had failed for good.
func (m *watched) makeIrrevocable(l leased) {
	ctx := m.t.Context()
	_, err := m.RevokeLease(ctx, "", l.id, false)
	must(m.t, err)
	claim, err := m.Proposer.Propose(ctx, &command.Claim{Epoch: m.Proposer.Term(), Ids: []string{l.id}, Timeout: int64(time.Minute)})
	must(m.t, err)
	_, err = m.Proposer.Propose(ctx, &command.Fail{
		Id: l.id, Claim: claim.Leases[0].Ending.Claim, Error: "it owns a table", RetryAfter: int64(time.Hour), Permanent: true,
	})
	must(m.t, err)
	if got := m.Lease(l.id).Status; got != lease.Irrevocable {
		m.t.Fatalf("the lease is %s", got)
	}
}

func TestTheLoginOfAnIrrevocableLeaseIsReportedUnlessItIsDisabled(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		closed, open := m.issue(), m.issue()
		m.makeIrrevocable(closed)
		m.makeIrrevocable(open)
		s.model.Disable(closed.user)
		m.lose(func() { s.model.Disable(open.user) })
		m.passWithoutWrites(aCheck)
		m.wantProblem(runFix)

		wantDifferences(t, m.reconcile(true), "irrevocable_login "+open.user+" fixed")
		s.wantLogin(open.user, open.password, false)
		m.wantProblem()
	})
}

func TestALostRootRotationIsReportedUntilTheNextOne(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.lose(func() { m.write("rotate-root/main", nil) })
		m.passWithoutWrites(aCheck)
		m.wantProblem("has lost a rotate-root", "leasehold write -f sql/rotate-root/main")
		wantDifferences(t, m.reconcile(true), "root_password "+sql.OwnAccount)

		m.write("rotate-root/main", nil)
		m.pass(time.Second)
		m.wantProblem()
		s.wantLogin(sql.OwnAccount, sql.InitialPassword, false)
	})
}

func TestADeposedLeaderEndsNoLoginAgain(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		l := m.loseRevocation()
		m.pass(2 * time.Minute)
		m.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
		wantDifferences(t, m.reconcile(true), "ended_login "+l.user)
		s.wantLogin(l.user, l.password, true)
	})
}

func TestANewClusterEndsNoLoginsOfAnother(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		living, revoked := m.issue(), m.loseRevocation()
		wantDifferences(t, newWatched(t, s).reconcile(true))
		s.wantLogin(living.user, living.password, true)
		s.wantLogin(revoked.user, revoked.password, true)
	})
}

func TestAPausedJobKeepsItsLoginsThroughAFix(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		l := m.issue()
		revoked, err := m.Lessor.RevokePrefix(t.Context(), "", "sql/creds", lessor.PrefixOptions{})
		must(t, err)
		_, err = m.Lessor.PaceJob(t.Context(), "", revoked.Job, lessor.Pace{Paused: new(true)})
		must(t, err)
		m.Settle()
		s.model.FailOver()
		m.pass(aCheck)

		m.wantProblem()
		wantDifferences(t, m.reconcile(true))
		s.wantLogin(l.user, l.password, true)
	})
}

func TestLoginsBeyondTheFirstPageAreFixed(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		var last leased
		for range 501 {
			if l := m.issue(); l.user > last.user {
				last = l
			}
		}
		m.lose(func() { m.revoke(last) })
		wantDifferences(t, m.reconcile(true), "ended_login "+last.user+" fixed")
	})
}

func TestALoginThatSeveralConnectionsSeeIsListedOnce(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.write("config/first", s.model.Connection())
		l := m.loseRevocation()

		wantDifferences(t, m.reconcile(true), "ended_login "+l.user+" fixed")
		m.wantProblem()
	})
}

func TestAServerThatIsDownDoesNotKeepAnotherFromBeingFixed(t *testing.T) {
	eachFlavour(t, func(t *testing.T, s *simulated) {
		other := sql.New(s.env, sql.Options{Name: "other", Flavour: s.flavour})
		defer other.Close()
		m := newWatched(t, s)
		m.write("config/down", other.Connection())
		other.Stop("other", false)
		l := m.loseRevocation()
		m.issue()

		report, err := m.Reconciler.Reconcile(t.Context(), "", "sql/", true)
		lessortest.WantError(t, err, lease.Upstream, "1 of the logins were fixed")
		switch {
		case report == nil:
			t.Fatal("got no report beside the error")
		case len(report.Failures) != 1 || report.Failures[0].Path != "config/down":
			t.Fatalf("got the failures %+v, want only config/down", report.Failures)
		case report.Unseen != 0:
			t.Fatalf("got %d unseen leases, want that of the other connection seen", report.Unseen)
		}
		wantDifferences(t, report, "ended_login "+l.user+" fixed")
		s.wantLogin(l.user, l.password, false)
		m.wantProblem()
	})
}

func TestOneConnectionThatHangsDoesNotKeepAnotherAtItsHostFromBeingFixed(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.write("config/first", s.model.Connection())
		back := m.loseRevocation()
		m.pass(aCheck)

		defer s.env.Gate.Inject(target.Fault{Only: func(c target.Call) bool { return c.What == "run" }, Times: 1, Hang: true})()
		report := m.reconcile(true)
		wantDifferences(t, report, "ended_login "+back.user+" fixed")
		if len(report.Warnings) != 1 || !strings.Contains(report.Warnings[0], `"first" was not fully compared`) {
			t.Errorf("got the warnings %q, want one for the connection that hangs", report.Warnings)
		}
	})
}

func TestChecksThatHangLeaveTimeForTheInventory(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		m.write("config/first", s.model.Connection())
		m.issue()

		defer s.env.Gate.Inject(target.Fault{Only: func(c target.Call) bool { return c.What == "run" }, Hang: true})()
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()

		report, err := m.Reconciler.Reconcile(ctx, "", "sql/", false)
		must(t, err)
		if report.Items != 1 {
			t.Errorf("got %d items, want the login", report.Items)
		}
		if len(report.Warnings) != 2 {
			t.Errorf("got the warnings %q, want one for each connection", report.Warnings)
		}
	})
}

func TestAProblemOutlastsTheHistory(t *testing.T) {
	withFlavour(t, sql.MySQL, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		_, err := m.Proposer.Propose(t.Context(), &command.KeepHistory{Duration: int64(time.Minute), Bytes: 1 << 20})
		must(t, err)
		back := m.loseRevocation()
		for range 4 {
			m.pass(2 * time.Minute)
			_, err = m.Proposer.Propose(t.Context(), &command.Tick{})
			must(t, err)
		}
		if ended, _ := m.Router.Round(t.Context(), m.mount.mount, nil).History([]string{back.user}); len(ended) > 0 {
			t.Fatal("the history still has the lease")
		}

		m.pass(aCheck)
		m.wantProblem(runFix)
		wantDifferences(t, m.reconcile(true), "ended_login "+back.user+" fixed")
		m.wantProblem()
	})
}

func TestTheCommandsForAMountInANamespaceNameIt(t *testing.T) {
	withFlavour(t, sql.Postgres, func(t *testing.T, s *simulated) {
		m := newWatched(t, s)
		_, err := m.Namespaces.Put(t.Context(), "", "team", nil)
		must(t, err)
		ns := m.NamespaceID("team/")
		m.mount.mount, err = m.Mounts.Enable(t.Context(), mounts.Request{Namespace: ns, Path: "sql", Type: "database"})
		must(t, err)
		m.write("config/main", s.model.Connection())
		m.lose(func() { m.write("rotate-root/main", nil) })
		m.pass(aCheck)

		const command = "leasehold write -namespace=team -f sql/rotate-root/main"
		m.wantProblem(command)
		m.wantProblem("team/sql/: ")
		report, err := m.Reconciler.Reconcile(t.Context(), ns, "sql/", false)
		must(t, err)
		if len(report.Differences) != 1 || report.Differences[0].Commands[0] != command {
			t.Errorf("got %+v, want the command %q", report.Differences, command)
		}
	})
}
