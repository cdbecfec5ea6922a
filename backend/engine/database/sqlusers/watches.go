package sqlusers

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxKeptSessions is the number of connections, in all mounts together, that may keep a session open at one host and port. It does not
// limit the sessions that calls open. A further connection may fail to end logins at a server that is full: see "Known defects" in
// docs/internals/reliability.md.
const maxKeptSessions = 4

// Watches is what the leader keeps in memory about the connections to SQL servers. It is safe for concurrent use.
type Watches struct {
	mu   sync.Mutex                   // guards the fields below, and keptAt of each watch
	all  map[string]map[string]*watch // the watches by mount ID and connection name, so that a round sees only its mount
	kept map[string]int               // the number of kept sessions, by host and port
}

// watch decides whether a connection gets checks. It gets them while it has leases, and otherwise until a complete check has begun at
// quietAfter or later. It gets none while its mount is frozen.
type watch struct {
	key     core.PoolKey
	written atomic.Bool // the server may have been changed since the last call of update
	keptAt  []string    // the hosts at which the connection keeps a session; nil if it keeps none

	// Only the task uses the fields below, one round at a time.
	hosts       []string        // the host and port of each of the connection's servers
	idleVersion backend.Version // the version of the connection for which hosts stay valid; "": they must be looked up

	hasLeases bool
	frozen    bool

	quietAfter  lease.Time // the time from which a complete check ends the watching; never if no check is owed
	nextCheck   lease.Time // when the next check is due; never means at once
	triedPaused lease.Time // when the last check began that tried the passwords of paused roles
	compared    lease.Time // when the last check began that compared the logins
	failure     error      // the error of the last check
}

// NewWatches returns watches that know no connection yet.
func NewWatches() *Watches {
	return &Watches{all: map[string]map[string]*watch{}, kept: map[string]int{}}
}

// of returns the watch of a connection, and creates it if there is none.
func (ws *Watches) of(key core.PoolKey) *watch {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	w := ws.find(key)
	if w == nil {
		// This leader knows nothing of the connection yet, so the former leader may just have written to its server.
		w = &watch{key: key}
		w.written.Store(true)
		ws.put(w)
	}
	return w
}

// NoteWrite records that a connection's server may have been changed.
func (ws *Watches) NoteWrite(key core.PoolKey) { ws.of(key).written.Store(true) }

// NoteCreation gives a new connection a fresh watch. It owes no check, since its server has nothing to lose yet.
func (ws *Watches) NoteCreation(key core.PoolKey) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	// A deleted connection of the same name may have left a watch.
	if earlier := ws.find(key); earlier != nil {
		ws.release(earlier)
	}
	ws.put(&watch{key: key})
}

// find returns the watch of a connection, or nil if it has none. ws.mu must be held.
func (ws *Watches) find(key core.PoolKey) *watch { return ws.all[key.Mount][key.Name] }

// put adds or replaces a watch. ws.mu must be held.
func (ws *Watches) put(w *watch) {
	if ws.all[w.key.Mount] == nil {
		ws.all[w.key.Mount] = map[string]*watch{}
	}
	ws.all[w.key.Mount][w.key.Name] = w
}

// mounts returns the IDs of the mounts that have watches.
func (ws *Watches) mounts() []string {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return slices.Collect(maps.Keys(ws.all))
}

// names returns the names of the connections of a mount that have watches.
func (ws *Watches) names(mountID string) []string {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return slices.Collect(maps.Keys(ws.all[mountID]))
}

// remove deletes the watch of a connection, if it has one.
func (ws *Watches) remove(key core.PoolKey) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	w := ws.find(key)
	if w == nil {
		return
	}

	ws.release(w)
	delete(ws.all[key.Mount], key.Name)
	if len(ws.all[key.Mount]) == 0 {
		delete(ws.all, key.Mount)
	}
}

// claimSession reserves a kept session for a connection at each of its hosts, and reports whether all had room for one. Connections that
// have claimed theirs earlier keep them.
func (ws *Watches) claimSession(w *watch) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	// The connection's own earlier claim must not count against it, and its hosts may have changed.
	ws.release(w)

	// A watch that was removed or replaced gets no session, since nobody would release it.
	isFull := func(host string) bool { return ws.kept[host] >= maxKeptSessions }
	if ws.find(w.key) != w || slices.ContainsFunc(w.hosts, isFull) {
		return false
	}

	w.keptAt = w.hosts
	for _, host := range w.keptAt {
		ws.kept[host]++
	}
	return true
}

// keepsSession reports whether a connection has claimed a session.
func (ws *Watches) keepsSession(key core.PoolKey) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.find(key)
	return w != nil && w.keptAt != nil
}

// releaseSession gives up the claim of a connection, so that another one can keep a session instead.
func (ws *Watches) releaseSession(w *watch) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.release(w)
}

// release gives up the claim of a connection. ws.mu must be held.
func (ws *Watches) release(w *watch) {
	for _, host := range w.keptAt {
		ws.kept[host]--
		if ws.kept[host] == 0 {
			delete(ws.kept, host)
		}
	}
	w.keptAt = nil
}

// update records what has happened to the connection since the last round.
func (w *watch) update(hosts []string, hasLeases, frozen bool, now lease.Time) {
	// A failover may lose a recent write, so the connection is watched for a while after each.
	if w.written.Swap(false) {
		w.quietAfter = now.Add(core.RecentWrite)
	}

	// After a freeze, and at another address, the server may not be the same one. That calls for one complete check as soon as possible.
	moved := w.hosts != nil && !slices.Equal(w.hosts, hosts)
	if frozen || moved {
		w.quietAfter = max(w.quietAfter, now)
		w.nextCheck = never
		w.failure = nil
	}

	w.hosts = hosts
	w.hasLeases = hasLeases
	w.frozen = frozen
}

// isWatched reports whether the connection gets checks at present.
func (w *watch) isWatched() bool { return !w.frozen && (w.hasLeases || w.quietAfter != never) }

// noteCheck records a check that has ended at now.
func (w *watch) noteCheck(check *serverCheck, now lease.Time) {
	w.nextCheck = now.Add(checkEvery)

	// Without a run ID, the check has not got as far as trying passwords.
	if check.tryPaused && check.runID != "" {
		w.triedPaused = check.began
	}
	if check.compared {
		w.compared = check.began
	}

	if check.complete && check.began >= w.quietAfter {
		w.quietAfter = never
	}
}
