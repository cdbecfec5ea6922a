package client

import (
	"cmp"
	"time"
)

// This file works out from the server's responses when a lease ends, and whether renewals still move that end. It compares no clocks: the
// server sends a TTL in whole seconds, which began at some moment between the request and the response. renewal.go has the time line.

const (
	// rounding is the amount by which two TTLs in whole seconds must differ to mean different expiries.
	rounding = 2 * time.Second
	// toleranceDivisor limits the allowance for rounding to a part of the expected TTL. Otherwise it would hide the max TTL of a very short
	// lease.
	toleranceDivisor = 8

	// graceDivisor gives the usual grace as a part of the full TTL, and longestGraceDivisor the most that an overlap can make of it.
	graceDivisor        = 10
	longestGraceDivisor = 2

	// The time allowed for fetching a replacement is fetchTimeFactor times what the last fetch took, and at least the part of the full TTL
	// that fetchTimeDivisor gives.
	fetchTimeFactor  = 2
	fetchTimeDivisor = 20
)

// grant is what one response says about a lease. The server's TTL counts from some time between sent and responded. The first grant of a
// Renewer is an exception: both are the time at which the Renewer was made.
type grant struct {
	sent, responded time.Time     // when the request was sent, and when its response arrived
	granted         time.Duration // the TTL in this response
	renewable       bool          // the server allows renewals, and at least a second is granted
	byToken         bool          // the server says that the lease ends with its token, so granted is at most the token's TTL
}

// grantOf reads the grant from a response, for a lease or for a token.
func grantOf(secret *Secret, sent, responded time.Time) grant {
	seconds := secret.LeaseDuration
	renewable := secret.Renewable
	if secret.Auth != nil {
		seconds = secret.Auth.LeaseDuration
		renewable = secret.Auth.Renewable
	}
	g := grant{sent: sent, responded: responded, granted: time.Duration(seconds) * time.Second}

	// A lease ends with its token. The token's TTL is kept above zero, since zero would mean that the lease never expires.
	if secret.TokenTTL != nil {
		ttl := time.Duration(*secret.TokenTTL) * time.Second
		g.granted = min(g.granted, max(ttl, time.Millisecond))
		g.byToken = true
	}

	g.renewable = renewable && g.granted >= time.Second
	return g
}

// forever stands for the TTL of something that never expires, such as a root token.
const forever = 100 * 365 * 24 * time.Hour

// end is the earliest time at which the lease may expire.
func (g grant) end() time.Time { return g.sent.Add(g.granted) }

// took is how long the request waited for its response.
func (g grant) took() time.Duration { return g.responded.Sub(g.sent) }

// endsBefore reports whether g surely ends before other, whatever was rounded or delayed.
func (g grant) endsBefore(other grant) bool { return other.end().Sub(g.end()) > g.took()+rounding }

// expiry is what the client knows about the end of a lease.
type expiry struct {
	grant                    // the latest grant that was accepted
	ttl        time.Duration // the full TTL: what a renewal grants while the max TTL is far away
	finalSince time.Time     // when the client learned that renewals gain nothing; zero while they do
}

// newExpiry returns the expiry of a lease whose full TTL is that of g.
func newExpiry(g grant) expiry {
	x := expiry{grant: g, ttl: g.granted}
	if !g.renewable {
		x.finalSince = g.responded
	}
	return x
}

// final reports whether renewals no longer move the end of the lease, as far as the client knows.
func (x expiry) final() bool { return !x.finalSince.IsZero() }

// renewed returns the expiry after a renewal that has asked for increment and got g.
//
// A grant that is shorter than expected has two possible causes: the lease has reached its max TTL, or the role's TTL was lowered. The
// client assumes the first, which is the safe one, until a grant contradicts it.
func (x expiry) renewed(g grant, increment time.Duration) expiry {
	// A grant is short if neither the delay of the request nor rounding explains what it lacks.
	expected := min(cmp.Or(increment, x.ttl), x.ttl)
	tolerance := min(rounding, expected/toleranceDivisor)
	short := g.granted+g.took()+tolerance <= expected

	// At the max TTL, the end stays where it is and each grant is shorter than the last. An end that moves, either way, shows a new TTL.
	movedLater := g.granted >= x.granted && g.end().Sub(x.end()) > time.Second
	movedEarlier := g.endsBefore(x.grant)
	if !short || movedLater || movedEarlier {
		return newExpiry(g)
	}

	// The full TTL is kept, so that the grace and the notice do not shrink with the grants.
	return expiry{grant: g, ttl: x.ttl, finalSince: cmp.Or(x.finalSince, g.responded)}
}

// grace is the time that a program has left when it is told of the end. overlap is KeeperConfig.Overlap, or 0.
func (x expiry) grace(overlap time.Duration) time.Duration {
	return max(x.ttl/graceDivisor, min(overlap, x.ttl/longestGraceDivisor))
}

// notice is how long before the end a Keeper must begin to replace a lease: the grace, and before that the time to fetch a replacement.
// It is at most two thirds of the full TTL, so that a new credential is not due at once.
func (x expiry) notice(overlap, fetchTook time.Duration) time.Duration {
	longestNotice := x.ttl / 3 * 2
	return min(x.grace(overlap)+x.fetchTime(fetchTook), longestNotice)
}

// fetchTime is the time that is allowed for fetching a replacement, if the last fetch has taken fetchTook.
func (x expiry) fetchTime(fetchTook time.Duration) time.Duration {
	return max(x.ttl/fetchTimeDivisor, fetchTimeFactor*fetchTook)
}
