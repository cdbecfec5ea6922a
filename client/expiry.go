package client

import (
	"cmp"
	"strings"
	"time"
)

// rounding is by how much two TTLs in whole seconds must differ to mean different expiries.
const rounding = 2 * time.Second

// grant is what one response says about a lease. The server's TTL counts from some time between sent and answered.
type grant struct {
	sent, answered time.Time
	granted        time.Duration
	renewable      bool
	byToken        bool // granted is the most that the lease's token can live, which is less than the lease's own TTL
}

func grantOf(secret *Secret, sent, answered time.Time) grant {
	seconds, renewable := secret.LeaseDuration, secret.Renewable
	if secret.Auth != nil {
		seconds, renewable = secret.Auth.LeaseDuration, secret.Auth.Renewable
	}
	g := grant{sent: sent, answered: answered, granted: time.Duration(seconds) * time.Second, renewable: renewable}
	if ttl, found := tokenTTLOf(secret); found {
		g.granted, g.byToken = min(g.granted, max(ttl, time.Millisecond)), true // zero would mean that it never expires
	}
	g.renewable = g.renewable && g.granted >= time.Second
	return g
}

// tokenTTLOf returns how long the token of a lease can live at most, if the lease ends with it. Older servers only warn of that.
func tokenTTLOf(secret *Secret) (ttl time.Duration, found bool) {
	if secret.TokenTTL != nil {
		return time.Duration(*secret.TokenTTL) * time.Second, true
	}
	for _, w := range secret.Warnings {
		if _, text, ok := strings.Cut(w, "token, which cannot live longer than "); ok {
			ttl, err := time.ParseDuration(strings.Trim(text, `"`))
			return ttl, err == nil
		}
	}
	return 0, false
}

// forever stands for the TTL of something that never expires, such as a root token.
const forever = 100 * 365 * 24 * time.Hour

// end is the earliest time at which the lease may expire.
func (g grant) end() time.Time { return g.sent.Add(g.granted) }

func (g grant) took() time.Duration { return g.answered.Sub(g.sent) }

// endsBefore reports whether g is surely shorter than other, whatever was rounded or delayed.
func (g grant) endsBefore(other grant) bool { return other.end().Sub(g.end()) > g.took()+rounding }

// expiry is what a holder knows about the end of its lease.
type expiry struct {
	grant                    // the latest that was believed
	ttl        time.Duration // of a full renewal
	finalSince time.Time     // when the holder learned that renewals gain nothing; zero while they do
}

func newExpiry(g grant) expiry {
	x := expiry{grant: g, ttl: g.granted}
	if !g.renewable {
		x.finalSince = g.answered
	}
	return x
}

func (x expiry) final() bool { return !x.finalSince.IsZero() }

// renewed returns the expiry after a renewal. A short grant is taken for the max TTL, until the next one shows that only the role's
// TTL was lowered.
func (x expiry) renewed(g grant, increment time.Duration) expiry {
	expected := min(cmp.Or(increment, x.ttl), x.ttl)
	short := g.granted+g.took()+min(rounding, expected/8) <= expected
	steady := g.granted >= x.granted && g.end().Sub(x.end()) > time.Second
	if !short || steady || g.endsBefore(x.grant) {
		return newExpiry(g)
	}
	return expiry{grant: g, ttl: x.ttl, finalSince: cmp.Or(x.finalSince, g.answered)}
}

// grace is the time that a program has left when it is told of the end.
func (x expiry) grace(overlap time.Duration) time.Duration {
	return max(x.ttl/10, min(overlap, x.ttl/2))
}

// notice is grace, and the time to fetch a replacement before it.
func (x expiry) notice(overlap, fetch time.Duration) time.Duration {
	return min(x.grace(overlap)+max(x.ttl/20, 2*fetch), x.ttl/3*2)
}
