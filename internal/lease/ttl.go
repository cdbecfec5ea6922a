package lease

import (
	"fmt"
	"strings"
	"time"
)

// Limits restrict one grant. A field that is zero sets no limit, except that Default must be positive.
type Limits struct {
	Default time.Duration // granted when no TTL is requested
	Max     time.Duration // the limit counted from the issue, usually the smaller of the mount's and the role's. It also caps Period
	Period  time.Duration // what every renewal grants, whatever is requested. Max then limits each grant, not the whole life
	Hard    time.Duration // a token's own maximum TTL, counted from the issue: it limits periodic grants as well
}

// Cap describes a grant that was shortened: the requested TTL, and the limit that applied.
type Cap struct {
	Wanted, Limit time.Duration
	Periodic      bool // what was shortened is the period of a periodic grant
}

// Warnings returns Vault's warnings about a shortened TTL, none if c is nil.
func (c *Cap) Warnings() []string {
	switch {
	case c == nil:
		return nil
	case c.Periodic:
		return []string{fmt.Sprintf("period of %q exceeded the effective max_ttl of %q; period value is capped accordingly",
			FormatTTL(c.Wanted), FormatTTL(c.Limit))}
	}
	return []string{fmt.Sprintf("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly",
		FormatTTL(c.Wanted), FormatTTL(c.Limit))}
}

// Grant computes the TTL of an issue (issued == now) or of a renewal by Vault's rules. The requested TTL counts from now, and may
// shorten the lease. The limits count from the issue. The result is never negative and never overflows. Grant returns
// ErrPastMaxTTL when a limit has been reached.
func Grant(now, issued Time, want time.Duration, l Limits) (time.Duration, *Cap, error) {
	if want <= 0 {
		want = l.Default
	}

	// Max limits each period of a periodic grant, and otherwise the whole life since the issue.
	var cut *Cap
	if l.Period > 0 {
		want = l.Period
		if l.Max > 0 && want > l.Max {
			cut = &Cap{Wanted: want, Limit: l.Max, Periodic: true}
			want = l.Max
		}
	} else {
		left, limited := room(now, issued, l.Max)
		if limited && left <= 0 {
			return 0, nil, ErrPastMaxTTL
		}
		if limited && want > left {
			cut = &Cap{Wanted: want, Limit: l.Max}
			want = left
		}
	}

	// The explicit limit applies to periodic grants too.
	left, limited := room(now, issued, l.Hard)
	if limited && left <= 0 {
		return 0, nil, ErrPastMaxTTL
	}
	if limited && want > left {
		cut = &Cap{Wanted: want, Limit: l.Hard}
		want = left
	}

	return want, cut, nil
}

// room returns what is left at now of a limit that counts from the issue, and false if there is no limit.
func room(now, issued Time, limit time.Duration) (time.Duration, bool) {
	if limit <= 0 {
		return 0, false
	}
	return issued.Add(limit).Sub(now), true
}

// MinLimit returns the smaller of two limits, of which zero means none.
func MinLimit(a, b time.Duration) time.Duration {
	switch {
	case a <= 0:
		return b
	case b <= 0:
		return a
	}
	return min(a, b)
}

// FormatTTL formats d in whole seconds, without trailing zero units: 2h, not 2h0m0s.
func FormatTTL(d time.Duration) string {
	text := d.Truncate(time.Second).String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// tokenSlack sets by how much a lease may outlast its token without a warning: one part in 100 of its TTL. A token and a lease that get the
// same TTL one after the other are not worth a warning, and holders renew far earlier.
const tokenSlack = 100

// TokenTTL reports whether the token of l ends before l, and if so how long it can still live, rounded to the second. tokenEnd is the
// latest end of the token, zero if it has none.
func (l *Lease) TokenTTL(now, tokenEnd Time) (ttl time.Duration, endsFirst bool) {
	// A lease that outlasts its token by less than a second, or by less than the slack, counts as ending with it.
	if tokenEnd == 0 || l.ExpireTime == 0 || l.ExpireTime.Sub(tokenEnd) < max(l.Remaining(now)/tokenSlack, time.Second) {
		return 0, false
	}
	return max(tokenEnd.Sub(now), 0).Round(time.Second), true
}

// soonExpiry is the time within which a token must expire for TokenExpiresIn to report it. Programs that renew their tokens rarely let
// them get that low.
const soonExpiry = 5 * time.Minute

// TokenExpiresIn reports whether the token of l needs a renewal soon, and before half of the lease has passed, and if so how long it has
// left, rounded to the second. tokenExpiry is zero if the token never expires, and tokenEnd is as for TokenTTL.
func (l *Lease) TokenExpiresIn(now, tokenExpiry, tokenEnd Time) (left time.Duration, soon bool) {
	// If no renewal can extend the token, TokenTTL says everything.
	if tokenExpiry == 0 || tokenExpiry == tokenEnd {
		return 0, false
	}

	left = max(tokenExpiry.Sub(now), 0)
	return left.Round(time.Second), left < min(soonExpiry, l.Remaining(now)/2)
}

// RenewalWarnings returns a warning if TokenExpiresIn reports that the token expires soon. "leasehold run" renews the token, and hides the
// warning, which it knows by its last words.
func (l *Lease) RenewalWarnings(now, tokenExpiry, tokenEnd Time) []string {
	left, soon := l.TokenExpiresIn(now, tokenExpiry, tokenEnd)
	if !soon {
		return nil
	}
	return []string{fmt.Sprintf("the token of this lease, or one above it, expires in %s: the lease ends then, unless that token is renewed",
		FormatTTL(left))}
}

// TokenWarnings returns a warning if TokenTTL reports that the token ends first.
func (l *Lease) TokenWarnings(now, tokenEnd Time) []string {
	tokenTTL, endsFirst := l.TokenTTL(now, tokenEnd)
	if !endsFirst {
		return nil
	}

	// The lease of a token depends on that token's parent.
	owner := "token"
	if l.Kind == OfToken {
		owner = "parent token"
	}
	return []string{fmt.Sprintf("TTL of %q is not reached: it ends with its %s, which cannot live longer than %q",
		FormatTTL(l.Remaining(now).Round(time.Second)), owner, FormatTTL(tokenTTL))}
}
