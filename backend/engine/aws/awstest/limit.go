package awstest

import "time"

// rateLimit is a token bucket.
type rateLimit struct {
	perSecond, burst float64

	tokens float64
	at     time.Time // when tokens was computed
}

// Limit throttles the calls beyond a rate from now on, as AWS does for a whole account. After a rest, it allows burst calls at once.
func (s *Server) Limit(perSecond, burst int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = &rateLimit{perSecond: float64(perSecond), burst: float64(burst), tokens: float64(burst), at: time.Now()}
}

// allows reports whether a call at now is within the limit, and counts it if so.
func (l *rateLimit) allows(now time.Time) bool {
	l.tokens = min(l.burst, l.tokens+now.Sub(l.at).Seconds()*l.perSecond)
	l.at = now
	if l.tokens < 1 {
		return false
	}

	l.tokens--
	return true
}
