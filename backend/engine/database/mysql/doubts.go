package mysql

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"sync"
)

// doubts has the unattributed sessions that dropped logins wait for at one server. Only those can be a login's at the next attempt, so
// other users' new calls cannot keep its lease waiting for ever. An attempt that finds no entry, as at a new leader, begins with all the
// sessions that the server has then.
type doubts struct {
	mu       sync.Mutex // guards the fields below
	byLogin  map[string]doubt
	sessions int // the number of sessions in all entries
}

// doubt has the sessions that one login waits for.
type doubt struct {
	run      string // the value of serverRun in which the IDs are valid
	sessions []uint64
}

// maxDoubtedSessions limits the sessions in all entries, since that of a lease that was removed by force is never asked for again.
const maxDoubtedSessions = 100_000

func (d *doubts) get(login string) doubt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byLogin[login]
}

// set replaces the entry of a login. One without sessions removes it.
func (d *doubts) set(login string, entry doubt) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.sessions -= len(d.byLogin[login].sessions)
	delete(d.byLogin, login)
	if len(entry.sessions) == 0 {
		return
	}

	if d.byLogin == nil || d.sessions+len(entry.sessions) > maxDoubtedSessions {
		d.byLogin = map[string]doubt{}
		d.sessions = 0
	}
	d.byLogin[login] = entry
	d.sessions += len(entry.sessions)
}

// forgetDoubts is called for a login that exists, and so may have opened sessions since an earlier attempt.
func (s *server) forgetDoubts(login string) {
	s.doubts.set(login, doubt{})
	for _, replica := range s.atReplicas {
		replica.doubts.set(login, doubt{})
	}
}

// recallDoubts returns the candidates that the last attempt has left, or nil if every session is one.
func (k *sessionKiller) recallDoubts(ctx context.Context, c *sql.Conn) (map[uint64]bool, error) {
	entry := k.at.doubts.get(k.name)
	if len(entry.sessions) == 0 {
		return nil, nil
	}
	if same, err := isCurrentRun(ctx, c, entry.run); !same {
		return nil, err
	}

	candidates := map[uint64]bool{}
	for _, id := range entry.sessions {
		candidates[id] = true
	}
	return candidates, nil
}

// recordDoubts keeps the candidates of the last look for the next attempt. It is only for a login that this server knows to be dropped.
func (k *sessionKiller) recordDoubts() {
	k.at.doubts.set(k.name, doubt{run: k.run, sessions: slices.Collect(maps.Keys(k.candidates))})
}

// keepNoDoubts takes the place of recordDoubts for a user that still exists.
func keepNoDoubts(*sessionKiller) {}
