package conformance

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// outcomes counts the outcomes of the calls with one limitedUse.
type outcomes struct {
	had      int       // successes
	refused  int       // refusals because no use was left
	unknown  int       // calls that may have taken a use or not
	noEffect int       // calls that certainly took no use: the node says so or was not reached
	ended    time.Time // when the first refusal arrived
	revived  bool      // a call that was sent after that refusal succeeded
	wrong    string    // a response that must not occur
}

// verdict returns what is wrong with the outcomes of calls that continued until the first refusal, or "". The failover test
// relies on it, so it has its own test.
func (a outcomes) verdict(uses int) string {
	switch {
	case a.wrong != "":
		return a.wrong
	case a.had > uses:
		return fmt.Sprintf("it was had %d times, and has %d uses", a.had, uses)
	case a.revived:
		return "it was had after it was refused"
	case a.ended.IsZero():
		return "it never refuses"
	case a.had+a.unknown < uses:
		return fmt.Sprintf("it refuses, and was had %d times of %d, with %d calls of unknown outcome", a.had, uses, a.unknown)
	}
	return ""
}

// TestVerdictsOnRations gives verdict the outcomes of each fault that the failover test must find, and some that are correct.
func TestVerdictsOnRations(t *testing.T) {
	now := time.Unix(1800000000, 0)

	for _, c := range []struct {
		says string
		a    outcomes
		want string // part of the verdict
	}{
		{"all uses", outcomes{had: 3, refused: 2, ended: now}, ""},
		{"a use that may have been taken", outcomes{had: 2, unknown: 1, ended: now}, ""},
		{"an unknown call that took none", outcomes{had: 3, unknown: 2, ended: now}, ""},
		{"a use too many", outcomes{had: 4, ended: now}, "4 times"},
		{"a lost use", outcomes{had: 2, noEffect: 3, ended: now}, "2 times of 3, with 0"},
		{"two lost of which one may be taken", outcomes{had: 1, unknown: 1, ended: now}, "1 times of 3, with 1"},
		{"a use that came back", outcomes{had: 3, ended: now, revived: true}, "after it was refused"},
		{"no end", outcomes{had: 3}, "never refuses"},
		{"somebody else's answer", outcomes{had: 3, ended: now, wrong: "another"}, "another"},
	} {
		got := c.a.verdict(3)
		if c.want == "" && got != "" {
			t.Errorf("%s: the verdict is %q, want none", c.says, got)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: the verdict is %q, want %q", c.says, got, c.want)
		}
	}
}
