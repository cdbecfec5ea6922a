package httpapi

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestOnlyALeaderThatAnswersGetsAGracePeriod is internal, because a whole server does not run in virtual time.
func TestOnlyALeaderThatAnswersGetsAGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w leaderWatch
		atSilent, cancel := w.bind(t.Context(), "silent")
		defer cancel()
		atOther, cancel := w.bind(t.Context(), "other")
		defer cancel()
		isSilent := func(id string) bool { return id == "silent" }

		for _, step := range []struct {
			leader      string
			wait        time.Duration
			silent, all bool // the requests have ended
		}{{"", 0, false, false}, {"next", 0, true, false}, {"next", leaderGrace, true, true}} {
			w.update(step.leader, isSilent)
			time.Sleep(step.wait)
			synctest.Wait()
			if (atSilent.Err() != nil) != step.silent {
				t.Errorf("%+v: got %v at the silent leader, want ended to be %t", step, atSilent.Err(), step.silent)
			}
			if (atOther.Err() != nil) != step.all {
				t.Errorf("%+v: got %v at the other leader, want ended to be %t", step, atOther.Err(), step.all)
			}
		}
	})
}
