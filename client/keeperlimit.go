package client

import "time"

// A renewal reveals the max TTL only when less than a TTL is left. A look-up shows it from the start, and also that of the token. Vault and
// OpenBao show neither, and a token with limited uses makes no look-ups, so the limit may stay unknown.

// limit is the latest end that renewals can give a lease. The zero value means that it is unknown, or that there is none.
type limit struct {
	end      time.Time
	life     time.Duration // the time from the issue of the lease until end
	byToken  bool          // the lease could live longer than its token can
	tokenEnd time.Time     // the latest end of its token; zero if that is unknown, or if there is none
}

// limitOf reads the limit from a look-up that was sent at the given time.
func limitOf(l *LeaseLookup, sent time.Time) limit {
	if l.MaxExpireTime == nil {
		return limit{}
	}

	// The server's times are only compared with each other, so this machine's clock does not matter.
	expires := sent.Add(time.Duration(l.TTL) * time.Second)
	found := limit{
		end:     expires.Add(l.MaxExpireTime.Sub(*l.ExpireTime)),
		life:    l.MaxExpireTime.Sub(l.IssueTime).Round(time.Second),
		byToken: l.LimitedBy == LimitToken,
	}

	switch {
	case found.byToken:
		found.tokenEnd = found.end
	case l.TokenMaxExpireTime != nil:
		found.tokenEnd = expires.Add(l.TokenMaxExpireTime.Sub(*l.ExpireTime))
	}
	return found
}

// noteLimit records the limit from a check. The scheduler's mutex is held.
func (r *Renewer) noteLimit(found limit) {
	// The life is exact, so it shows whether somebody has changed a role. The end differs by rounding at each check.
	changed := found.life != r.limit.life
	r.limit = found
	if changed {
		r.notify()
	}
}

// latest returns the limit of a lease. If renewals have stopped to extend it before that, or the limit is unknown, it is the lease's end.
func (s leaseState) latest() limit {
	endsEarlier := s.limit.end.IsZero() || s.limit.end.Sub(s.end()) > rounding
	if s.final() && endsEarlier {
		return limit{end: s.end(), life: s.ttl, byToken: s.byToken}
	}
	return s.limit
}

// lifeOfNext returns how long another lease like this one can live. If this one was refused its first renewal, that is only its TTL.
func (s leaseState) lifeOfNext() time.Duration {
	if !s.renewable && !s.wasRenewed {
		return s.ttl
	}
	return s.limit.life
}
