package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/backoff"
)

const (
	// watchTimeout is how long an unattributed session is watched, by all revocations together.
	watchTimeout = 5 * time.Second
	// After revocations have waited for watchBudget within a watchPeriod, briefWatchTimeout applies for the rest of it. Otherwise
	// a steady stream of long calls would hold up every revocation.
	watchBudget       = 30 * time.Second
	watchPeriod       = time.Minute
	briefWatchTimeout = 100 * time.Millisecond
	// watchGap is how long a session that nobody looked at is assumed to have stayed in the same call.
	watchGap = 2 * time.Second
	// maxWatchPause is the longest pause between two looks at the process list.
	maxWatchPause = 50 * time.Millisecond
	// maxOthersNamed is how many sessions a warning names besides the first. It goes into a header, which must fit a proxy's buffer
	// even with a replica's address beside each session.
	maxOthersNamed = 19
)

// unattributed is a session whose user is not known, and that is left after a user's sessions were ended.
type unattributed struct {
	id      uint64
	replica string // the address of the replica that has the session; "" at the primary
	// inProgram means that the session shows a known definer. Otherwise it is logging in, or it is only busy and the scan may have
	// missed definers.
	inProgram bool
	// loggingIn means that it is a connection that has not logged in yet, and that could not be killed.
	loggingIn bool
	// others are the further sessions that are left, at any server. They have no others of their own.
	others []unattributed
}

func (u *unattributed) text() string {
	if u.loggingIn {
		return fmt.Sprintf("a session may still be open: the user of session %d%s is unknown, because it is still logging in, "+
			"and it could not be ended. If it is the revoked user's, run KILL %[1]d. %[3]sTo avoid this, "+
			"grant the connection's account what leasehold database check names", u.id, u.where(), u.aboutOthers())
	}
	return fmt.Sprintf("a session may still be open: the user of session %d%s is unknown, because it may be inside a stored program. "+
		"If it is the revoked user's, run KILL %[1]d. %[3]sTo avoid this, set performance_schema=ON, "+
		"and grant the connection's account SELECT ON performance_schema.threads", u.id, u.where(), u.aboutOthers())
}

// aboutOthers returns a sentence that names the other sessions, followed by a space, or "" if there are none.
func (u *unattributed) aboutOthers() string {
	if len(u.others) == 0 {
		return ""
	}

	var names []string
	for _, other := range u.others[:min(len(u.others), maxOthersNamed)] {
		names = append(names, fmt.Sprintf("session %d%s", other.id, other.where()))
	}
	if more := len(u.others) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more, which SHOW PROCESSLIST lists among the busy sessions of each server", more))
	}
	return "Do the same for the other sessions whose user is unknown: " + strings.Join(names, ", ") + ". "
}

// setReplica notes that all the sessions are at a replica.
func (u *unattributed) setReplica(addr string) {
	u.replica = addr
	for i := range u.others {
		u.others[i].replica = addr
	}
}

func (u *unattributed) where() string {
	if u.replica == "" {
		return ""
	}
	return " at replica " + u.replica
}

// addTo names a session that is inside a program in the error of a drop that only an operator can complete. If the login is kept, the drop
// waits for the session, so that it is retried soon, and ends the session once it has left its program. u may be nil.
func (u *unattributed) addTo(err error) error {
	if u == nil || !u.inProgram || !needsOperator(err) {
		return err
	}
	err = fmt.Errorf("session %d%s may be its own (performance_schema would tell), and %w", u.id, u.where(), err)

	// If only the role's statements have failed, the login is gone. A retry would succeed, and hide their failure.
	if errors.Is(err, sqldb.ErrOnlyStatementsFailed) {
		return err
	}
	return &dialect.WaitError{Err: err}
}

// combine returns one report of all the sessions in several that may be nil, or nil if there are none. Sessions that are inside a program
// come first, because the first one decides whether the warning is minor, and the last ones may not be named.
func combine(list ...*unattributed) *unattributed {
	var all []unattributed
	for _, u := range list {
		if u == nil {
			continue
		}
		alone := *u
		alone.others = nil
		all = append(all, alone)
		all = append(all, u.others...)
	}
	if len(all) == 0 {
		return nil
	}

	inProgram := slices.DeleteFunc(slices.Clone(all), func(u unattributed) bool { return !u.inProgram })
	rest := slices.DeleteFunc(all, func(u unattributed) bool { return u.inProgram })
	all = append(inProgram, rest...)

	first := all[0]
	first.others = all[1:]
	return &first
}

// asWait returns the error of a drop that has to wait for the sessions, or nil if u is nil. A lease keeps only its first 240 characters.
func (u *unattributed) asWait() error {
	if u == nil {
		return nil
	}

	which := fmt.Sprintf("session %d%s", u.id, u.where())
	if len(u.others) > 0 {
		which += fmt.Sprintf(" (and %d more)", len(u.others))
	}
	why := "is busy, and may be its own (performance_schema.threads would tell)"
	if u.loggingIn {
		why = "is still logging in, and the connection's account may not end it"
	}

	text := "it is disabled, but its sessions may not all be ended yet: " + which + " " + why
	return &dialect.WaitError{Err: &dialect.Unattributed{Text: text}}
}

// asWarning returns the result of ending a static account's sessions, or nil if u is nil. That cannot wait as a drop does: the account
// stays in use, so each further attempt would end the sessions that have the new password.
func (u *unattributed) asWarning() error {
	if u == nil {
		return nil
	}
	return &dialect.Unattributed{Text: u.text(), Minor: !u.inProgram}
}

// watch follows the sessions that sweep could not attribute, and kills those that turn out to be the user's. It returns those that are
// left when its time is up, or nil. Between its looks it holds no connection, so that other calls go on.
func (k *sessionKiller) watch(ctx context.Context) (*unattributed, error) {
	// The watch takes at most half of the time that the caller has left.
	limit := watchTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	end := time.Now().Add(limit)

	pauses := backoff.New(time.Millisecond, maxWatchPause)
	for k.left != nil {
		if err := k.connectAndSweep(ctx); err != nil {
			return nil, err
		}

		now := time.Now()
		pause := pauses.Next()
		if k.left == nil || now.After(end) {
			break
		}

		// Other revocations may have watched the same sessions for long enough.
		if !k.at.watched.mayWait(now, pause, k.candidates) {
			break
		}
		if err := pauseForSessions(ctx, pause); err != nil {
			return nil, err
		}
	}
	return k.left, nil
}

// watchDuring is watch, while the work at the replicas runs beside it. So a replica that hangs delays nothing at the primary, and a long
// call there nothing at the replicas.
func (k *sessionKiller) watchDuring(ctx context.Context, atReplicas func()) (*unattributed, error) {
	var wg sync.WaitGroup
	defer wg.Wait()

	wg.Go(atReplicas)
	return k.watch(ctx)
}

// watchlist has the unattributed sessions of a server, so that one long call delays the revocations once, and not once each.
type watchlist struct {
	mu       sync.Mutex // guards the fields below
	sessions map[uint64]watched
	period   time.Time     // when the current watchPeriod began
	waited   time.Duration // how long revocations have waited in this period; concurrent waits count once
	until    time.Time     // the end of the latest wait
}

// watched says when a session was first and last found unattributed.
type watched struct{ first, last time.Time }

// note records which of the listed sessions are unattributed, and forgets those that are no longer listed.
func (w *watchlist) note(now time.Time, listed, unknown []process) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// A session keeps its entry only while it seems to be in the same call. A later call is watched from the beginning.
	next := map[uint64]watched{}
	for _, p := range listed {
		entry, found := w.sessions[p.id]
		inSameCall := found && now.Sub(entry.last) <= p.age+watchGap
		if inSameCall {
			next[p.id] = entry
		}
	}

	for _, p := range unknown {
		entry, found := next[p.id]
		if !found {
			entry.first = now
		}
		entry.last = now
		next[p.id] = entry
	}
	w.sessions = next
}

// mayWait reports whether one of the sessions has not been watched long enough. If so, it charges the pause to the budget.
func (w *watchlist) mayWait(now time.Time, pause time.Duration, ids map[uint64]bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if now.Sub(w.period) >= watchPeriod {
		w.period = now
		w.waited = 0
	}

	timeout := watchTimeout
	if w.waited >= watchBudget {
		timeout = briefWatchTimeout
	}
	if w.allWatchedFor(timeout, now, ids) {
		return false
	}

	// Only the part of the pause that reaches beyond the waits of other revocations is charged.
	end := now.Add(pause)
	if end.After(w.until) {
		w.waited += min(pause, end.Sub(w.until))
		w.until = end
	}
	return true
}

// allWatchedFor reports whether each of the sessions has been watched for at least timeout. The caller holds w.mu.
func (w *watchlist) allWatchedFor(timeout time.Duration, now time.Time, ids map[uint64]bool) bool {
	for id := range ids {
		entry, found := w.sessions[id]
		if !found || now.Sub(entry.first) < timeout {
			return false
		}
	}
	return true
}
