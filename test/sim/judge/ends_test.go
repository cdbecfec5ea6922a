package judge_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
)

// Each history breaks a promise, with and without a circumstance that does not move the end of the lease.
func TestTheEndOfALeaseIsJudged(t *testing.T) {
	// keep renews every 8 s, far beyond the time in which an attempt may arrive late. The credential is destroyed in a term.
	keep := func(r run) {
		for t := 10.0; t < 70; t += 8 {
			r.Credentials[0].Terms = append(r.Credentials[0].Terms, judge.Term{Call: call(t), TTL: 15 * time.Second})
		}
		r.change(68, "u")
	}

	tests := []struct {
		name string
		rule judge.Rule
		play func(r run, circumstance bool)
	}{
		{"it dies in an acknowledged term, long after an issuance that was retried", judge.Works, func(r run, retried bool) {
			r.lease(1, "u")
			if c := r.Credentials[0]; retried {
				c.Issue.Settled += 35 * time.Second
				c.Terms[0].Call = c.Issue
			}
			keep(r)
		}},
		{"it dies in an acknowledged term, long after a renewal that was retried", judge.Works, func(r run, retried bool) {
			r.lease(1, "u")
			keep(r)
			if retried {
				r.Credentials[0].Terms[1].Settled += 35 * time.Second
			}
		}},
		{"it outlives its token, which was revoked during the issuance", judge.Dead, func(r run, during bool) {
			r.lease(1, "u")
			c := r.Credentials[0]
			c.Token, c.Terms[0].TTL = "t", 20*time.Minute
			revoked := choose(during, 1.05, 2)
			r.set(0, judge.TokenKey("t"), "policy")
			r.set(revoked, judge.TokenKey("t"), "")
			covers := func(c *judge.Credential) bool { return c.Token == "t" }
			r.Endings = append(r.Endings, judge.Ending{Call: call(revoked), OfToken: true, Covers: covers})
		}},
		{"it outlives its token, which has expired", judge.Dead, func(r run, expired bool) {
			r.lease(1, "u")
			c := r.Credentials[0]
			c.Token, c.Terms[0].TTL = "t", 20*time.Minute
			end := call(6)
			if expired { // as outliveToken records it
				end.Settled, end.Outcome = judge.Never, judge.Unknown
				r.TokenUses = append(r.TokenUses, judge.TokenUse{Call: c.Issue, Token: "t", Created: call(0), TTL: 6 * time.Second})
			}
			r.Endings = append(r.Endings, judge.Ending{Call: end, Covers: func(c *judge.Credential) bool { return c.Token == "t" }})
		}},
		{"it lives for 14 s after its end, which a renewal has brought forward", judge.Dead, func(r run, renewed bool) {
			r.lease(1, "u")
			if c := r.Credentials[0]; renewed {
				c.Terms = append(c.Terms, judge.Term{Call: call(2), TTL: 6 * time.Second})
			} else {
				c.Terms[0].TTL = 7 * time.Second
			}
			r.change(22, "u")
		}},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			for _, circumstance := range []bool{false, true} {
				r := newRun()
				test.play(r, circumstance)

				v := judge.Check(r.History)
				if !slices.ContainsFunc(v.Violations, func(v judge.Violation) bool { return v.Rule == test.rule }) {
					t.Errorf("with the circumstance: %v: got %v, want a violation of %s", circumstance, v, test.rule)
				}
			}
		})
	}
}
