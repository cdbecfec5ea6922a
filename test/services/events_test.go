//go:build system

package services

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

var (
	full  = flag.Bool("full", false, "run the full form, with an outage of two minutes, and require a new credential within 2 s")
	agent = flag.String("agent", "", "the program of OpenBao or Vault, whose agent serves a second pair of services")
)

const day = 24 * time.Hour

// pick returns a duration of the short or of the full form.
func pick(short, long time.Duration) time.Duration {
	if *full {
		return long
	}
	return short
}

// startServices starts the service in Python and that in Java, once for "run" and once for the agent, if there is one.
func (s *site) startServices(name string, l limits) (all []*service) {
	s.t.Helper()
	keepers := []string{byRun}
	if *agent != "" {
		keepers = append(keepers, byAgent)
	}

	for _, keeper := range keepers {
		all = append(all, s.startService(name, keeper, "python", l), s.startService(name, keeper, "java", l))
	}
	return all
}

// count logs a row of the table: the requests that have failed during an event. Unless mayFail, those under "run" must be none.
func count(t *testing.T, event string, all []*service, mayFail bool) {
	t.Helper()
	var cells []string
	for _, v := range all {
		failures := v.takeFailures()
		cells = append(cells, fmt.Sprintf("%s, %s: %d", v.keeper, v.language, len(failures)))

		if v.keeper == byRun && !mayFail && len(failures) > 0 {
			t.Errorf("%s: %d requests to %s have failed, want none. The first: %s\n%s", event, len(failures), v.role, failures[0], v.log())
		}
	}
	t.Logf("%s | %s", event, strings.Join(cells, " | "))
}

func TestServicesOutliveTheirLeasesAndLogins(t *testing.T) {
	t.Parallel()
	s := newSite(t, "71")
	life := pick(2*overlap, 2*time.Minute)
	atLeaseMax := s.startServices("lease", limits{ttl: 30 * time.Second, leaseMax: life, tokenMax: day})
	atTokenMax := s.startServices("login", limits{ttl: 30 * time.Second, leaseMax: day, tokenMax: life})

	// By then the first user of each service has reached its limit, and in the full form the second too.
	time.Sleep(pick(life, 2*life) + 5*time.Second)

	for event, all := range map[string][]*service{"the lease's maximum": atLeaseMax, "the login's maximum": atTokenMax} {
		for _, v := range all {
			v.stop()
			if users := v.usersSoFar(); len(users) < 2 {
				t.Errorf("%s was served by %q, want more than one user\n%s", v.role, users, v.log())
			}
		}
		count(t, event, all, false)
	}

	// The agent leaves its users to expire.
	if left := s.postgres.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); *agent == "" && len(left) > 0 {
		t.Errorf("the users %q are left, want none", left)
	}
}

func TestServicesOutliveFailuresAndARevocation(t *testing.T) {
	t.Parallel()
	s := newSite(t, "72")
	leader, err := s.Leader()
	if err != nil {
		t.Fatal(err)
	}
	s.survivor = (leader + 1) % 3
	other := (leader + 2) % 3

	ttl := pick(80*time.Second, 5*time.Minute)
	all := s.startServices("steady", limits{ttl: ttl, leaseMax: day, tokenMax: day})
	started := time.Now()

	s.script("kill", leader)
	time.Sleep(5 * time.Second)
	count(t, "a kill of the leader", all, false)

	// The outage covers the first renewals: those of "run" at two fifths of the TTL, and in the full form the agent's at two thirds.
	time.Sleep(time.Until(started.Add(pick(0, ttl/3))))
	s.script("kill", other)
	time.Sleep(pick(0, 2*time.Minute))
	for _, v := range all {
		harness.Eventually(t, "a failed renewal of "+v.role, func() bool { return v.keeper != byRun || v.outageNotes() > 0 })
	}
	time.Sleep(pick(5*time.Second, 0)) // for further attempts, which must not be reported
	s.script("start", other)
	s.script("start", leader)

	// A user that has not been renewed since the outage would expire by then.
	time.Sleep(time.Until(started.Add(ttl + 5*time.Second)))
	count(t, "no majority", all, false)

	for _, v := range all {
		if notes := v.outageNotes(); v.keeper == byRun && notes != 1 {
			t.Errorf("%s has reported the outage %d times, want once:\n%s", v.role, notes, v.log())
		}
	}

	s.revokeAll(all, ttl)
	count(t, "an emergency revocation", all, true)
}

// revokeAll revokes the user of each service, and waits until another serves its requests.
func (s *site) revokeAll(all []*service, ttl time.Duration) {
	var waits sync.WaitGroup
	for _, v := range all {
		old, users := v.credential(), len(v.usersSoFar())
		begin := time.Now()
		s.must("lease", "revoke", "-prefix", "postgresql/creds/"+v.role)

		waits.Go(func() {
			// The agent notices only at its next renewal.
			for v.credential() == old && time.Since(begin) < ttl {
				time.Sleep(10 * time.Millisecond)
			}

			took := time.Since(begin)
			s.t.Logf("%s, %s: a new credential after %.1f s", v.keeper, v.language, took.Seconds())
			if *full && v.keeper == byRun && took > 2*time.Second {
				s.t.Errorf("%s had a new credential after %v, want 2 s at most", v.role, took)
			}

			if !harness.Poll(func() bool { return len(v.usersSoFar()) > users }) {
				s.t.Errorf("%s is served by no new user\n%s", v.role, v.log())
			}
		})
	}

	waits.Wait()
	for _, v := range all {
		v.stop()
	}
}
