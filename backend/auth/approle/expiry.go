package approle

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// logEvery is the least time between two lines in the log about the secret IDs of one role.
const logEvery = time.Hour

// endsSoon reports whether a secret ID is in the last quarter of its life, and could be used again after a login at now.
func (s *secretID) endsSoon(now lease.Time) bool {
	return s.Expires != 0 && s.NumUses != 1 && s.Expires.Sub(now) <= s.TTL/4
}

// announceEnd tells the client of a login that its secret ID expires soon. It also tells the node's log, since a client that has logged in
// keeps running, and often has nobody who reads its output.
func (b *Backend) announceEnd(req *backend.Request, plan *backend.LoginPlan, s *secretID, accessor string) {
	expires := s.Expires.Std().UTC().Format(time.RFC3339)
	plan.Warnings = append(plan.Warnings, fmt.Sprintf("the secret ID expires at %s, and logins with it fail from then on: "+
		"replace it with a new one from %srole/%s/secret-id", expires, req.Mount.Path, plan.Role))

	if req.Log != nil && b.logged.admit(roleOfMount{req.Mount.ID, plan.Role}, req.Now) {
		req.Log.Warn(req.Mount, "a client logs in with a secret ID that expires soon",
			"role", plan.Role, "secret_id_accessor", accessor, "expires", expires, "client", req.ClientAddr)
	}
}

// roleOfMount identifies a role among those of all mounts.
type roleOfMount struct{ mountID, role string }

// loggedRoles limits the lines in the log by role, so that a busy role hides no other. The zero value is ready for use, and it is safe for
// concurrent use.
type loggedRoles struct {
	mu     sync.Mutex                 // guards the fields below
	last   map[roleOfMount]lease.Time // when each role had its last line
	pruned lease.Time                 // when old entries were last removed
}

// admit reports whether a role may have a line now, and then counts it.
func (l *loggedRoles) admit(role roleOfMount, now lease.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if last, known := l.last[role]; known && now.Sub(last) < logEvery {
		return false
	}

	if now.Sub(l.pruned) >= logEvery {
		maps.DeleteFunc(l.last, func(_ roleOfMount, last lease.Time) bool { return now.Sub(last) >= logEvery })
		l.pruned = now
	}
	if l.last == nil {
		l.last = make(map[roleOfMount]lease.Time)
	}
	l.last[role] = now
	return true
}
