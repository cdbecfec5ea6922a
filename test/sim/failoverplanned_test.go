package sim

import (
	"fmt"
	"net/http"
	"time"
)

// plannedWork is what operators do to a leader. It must not even fail the calls that no other leader can continue.
var plannedWork = []leaderFault{
	{"is asked to step down", func(a *actor, _ *life) { a.write(asRoot(""), "sys/step-down", nil) }},
	{"is drained and restarted", func(a *actor, l *life) {
		l.server.Drain(l.ended)
		a.crash(l, false, between(a.rng, time.Millisecond, 2*time.Second))
	}},
}

// plannedSessions is how many sessions of a round with planned work make calls that cannot be continued.
const plannedSessions = 4

// planWork is aimAtLeader for planned work.
func (f *failover) planWork(a *actor) (strike func()) {
	moment, what, disarm := f.aimAtEntry(a, 30)
	return func() {
		defer disarm()
		f.hitAt(a, moment, what, pick(a.rng, plannedWork))
	}
}

// useWrapping takes wrapped leases, unwraps them, and changes the configuration.
func (s *session) useWrapping() {
	if !s.getToken(0) {
		return
	}
	for i := range 4 {
		s.wrapTTL = "1m"
		wrapped, call := s.send(s.token.secret, fmt.Sprintf("jobs/%s-%d", s.slug(), i), map[string]any{"ttl": "10m"}, http.StatusOK)
		s.wrapTTL = ""
		if wrapped == nil {
			return
		}
		if secret, _ := s.send(wrapped.WrapInfo.Token, "sys/wrapping/unwrap", map[string]any{}, http.StatusOK); secret != nil {
			s.hold(secret.LeaseID, call, secret.LeaseDuration)
		}
		policy := fmt.Sprintf(`path "unused/%d" { capabilities = ["read"] }`, i)
		s.send(rootToken, "sys/policies/acl/"+s.slug(), map[string]any{"policy": policy}, http.StatusNoContent)
	}
}
