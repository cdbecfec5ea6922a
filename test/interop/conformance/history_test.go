package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// record is what is known about one lease from the acknowledged calls and from those of unknown outcome. It has no times, because
// the test's clock and log time drift apart when a leader stalls. Instead, the calls ask for different TTLs.
type record struct {
	id       string
	short    bool            // it expires during the test
	ttl      time.Duration   // the TTL of the last acknowledged issue or renewal
	maybe    []time.Duration // the TTLs of the renewals of unknown outcome
	revoking bool            // a revocation was sent, whether acknowledged or not
	revoked  bool            // a revocation was acknowledged
}

// seen is the result of a lookup.
type seen struct {
	alive bool
	ttl   time.Duration // for an active lease, the time from its last renewal, or else its issue, to its end
}

// judge compares the result of a lookup with the lease's record. It returns what is wrong, or "". The failover test relies on it
// for all leases, so it has its own test.
func judge(r record, s seen) string {
	switch {
	case s.alive && r.revoked:
		return "alive after an acknowledged revoke"
	case !s.alive && !r.revoking && !r.short:
		return "lost or ended early"
	case s.alive && s.ttl != r.ttl && !slices.Contains(r.maybe, s.ttl):
		return fmt.Sprintf("its TTL is %v, and the last acknowledged call asked for %v", s.ttl, r.ttl)
	}
	return ""
}

// TestTheJudgeFindsPlantedBugs gives judge a lookup for each bug that the failover test must find, and some that are correct.
func TestTheJudgeFindsPlantedBugs(t *testing.T) {
	live := record{ttl: time.Hour}
	short := record{ttl: time.Second, short: true}
	revoked := record{ttl: time.Hour, revoking: true, revoked: true}
	maybeRevoked := record{ttl: time.Hour, revoking: true}
	maybeRenewed := record{ttl: time.Hour, maybe: []time.Duration{2 * time.Hour}}
	active := func(ttl time.Duration) seen { return seen{alive: true, ttl: ttl} }

	cases := []struct {
		says string
		r    record
		s    seen
		want string // the beginning of the verdict
	}{
		{"a live lease", live, active(time.Hour), ""},
		{"a lost lease", live, seen{}, "lost or ended early"},
		{"an end in time", short, seen{}, ""},
		{"a short lease that lives on", short, active(time.Hour), "its TTL is 1h"},
		{"a lost renewal", live, active(time.Minute), "its TTL is 1m"},
		{"a renewal that nobody asked for", live, active(2 * time.Hour), "its TTL is 2h"},
		{"a revoked lease", revoked, seen{}, ""},
		{"a revoke undone", revoked, active(time.Hour), "alive after an acknowledged revoke"},
		{"a revoke of unknown outcome that happened", maybeRevoked, seen{}, ""},
		{"one that did not", maybeRevoked, active(time.Hour), ""},
		{"a renewal of unknown outcome that happened", maybeRenewed, active(2 * time.Hour), ""},
		{"one that did not", maybeRenewed, active(time.Hour), ""},
		{"a lost renewal before it", maybeRenewed, active(time.Minute), "its TTL is 1m"},
	}

	for _, c := range cases {
		got := judge(c.r, c.s)
		if c.want == "" && got != "" {
			t.Errorf("%s: the verdict is %q, want none", c.says, got)
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: the verdict is %q, want %q", c.says, got, c.want)
		}
	}

	if diverged([]string{"a", "a", "a"}) {
		t.Error("replicas that agree are seen as diverged")
	}
	if !diverged([]string{"a", "a", "b"}) {
		t.Error("a replica that differs is not seen")
	}
}

// diverged reports whether the nodes' state hashes, all taken at the same index, differ.
func diverged(hashes []string) bool {
	return slices.ContainsFunc(hashes, func(h string) bool { return h != hashes[0] })
}
