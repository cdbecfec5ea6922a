package mysql

import (
	"strings"
	"testing"
	"time"
)

// watchFor returns how long a revocation that begins at now waits for a session that stays unattributed.
func watchFor(w *watchlist, now time.Time, p process) time.Duration {
	for waited := time.Duration(0); ; waited += maxWatchPause {
		w.note(now.Add(waited), []process{p}, []process{p})
		if !w.mayWait(now.Add(waited), maxWatchPause, map[uint64]bool{p.id: true}) {
			return waited
		}
	}
}

// The watchlist takes the time as an argument, which a test through the engine could not choose.
func TestOneCallIsWatchedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		after time.Duration
		next  process
		want  time.Duration
	}{
		"the same statement, much later":      {time.Hour, process{id: 1, age: 2 * time.Hour}, 0},
		"the next statement of the same call": {time.Second, process{id: 1}, 0},
		"a later call of the same session":    {time.Hour, process{id: 1}, watchTimeout},
		"another session":                     {0, process{id: 2}, watchTimeout},
	} {
		var w watchlist
		now := time.Unix(1e9, 0)
		if got := watchFor(&w, now, process{id: 1}); got != watchTimeout {
			t.Errorf("the first revocation waits %s, want %s", got, watchTimeout)
		}
		if got := watchFor(&w, now.Add(watchTimeout+c.after), c.next); got != c.want {
			t.Errorf("%s: the second revocation waits %s, want %s", name, got, c.want)
		}
	}
}

func TestAStreamOfLongCallsLeavesTimeForRevocations(t *testing.T) {
	var w watchlist
	begun := time.Unix(1e9, 0)
	now, revoked := begun, uint64(0)
	for ; now.Sub(begun) < watchPeriod; revoked++ {
		now = now.Add(watchFor(&w, now, process{id: revoked}))
	}
	if want := uint64((watchPeriod - watchBudget) / briefWatchTimeout); revoked < want {
		t.Errorf("one worker finishes %d revocations in a period, want at least %d", revoked, want)
	}
	if got := watchFor(&w, now, process{id: revoked}); got != watchTimeout {
		t.Errorf("in the next period a revocation waits %s, want %s", got, watchTimeout)
	}
}

func TestAWarningNamesTheSessionsOfAllServersUpToALimit(t *testing.T) {
	const ofOne = "a session may still be open: the user of session 87 is unknown, because it may be inside a stored program. " +
		"If it is the revoked user's, run KILL 87. To avoid this, set performance_schema=ON, " +
		"and grant the connection's account SELECT ON performance_schema.threads"
	if got := combine(nil, &unattributed{id: 87}).text(); got != ofOne {
		t.Errorf("got %q, want %q", got, ofOne)
	}

	var busy []*unattributed
	for i := range uint64(maxOthersNamed + 2) {
		busy = append(busy, &unattributed{id: 100 + i})
	}
	atReplica := combine(&unattributed{id: 7, inProgram: true}, &unattributed{id: 8, inProgram: true})
	atReplica.setReplica("r:3306")

	got := combine(combine(busy...), atReplica).text()
	parts := []string{"session 7 at replica r:3306 is", ": session 8 at replica r:3306, session 100, ", "and 3 more, which SHOW"}
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("got %q, want %q in it", got, part)
		}
	}
}
