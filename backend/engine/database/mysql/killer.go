package mysql

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/backoff"
)

// sessionKiller ends the sessions of a user that can no longer log in, at one server: first sweep, then watch.
//
// The process list can show the definer for a session inside a stored program, and KILL USER goes by that too. If no other source has the
// user who logged in (see attribute.go), a busy session that may be showing a definer is unattributed: it is neither killed nor ruled out
// until it shows its own user.
type sessionKiller struct {
	at   *instance
	name string
	// mark is in the names of all the cluster's logins. endLeftovers clears it, so that it runs only once.
	mark string
	// older has the sessions from before the user was created. They cannot be its own.
	older dialect.OlderSessions
	// loginTimeout is how long connections that were open at the first look get to log in before they are killed. They may still succeed,
	// since the server goes by the account as it was when the client sent the name. MySQL shows that name only after the password check.
	loginTimeout time.Duration

	firstLook time.Time // when the process list was first read
	// candidates have been logging in or unattributed at every look. Sessions that began later have found the user closed. It is nil
	// before the first look.
	candidates map[uint64]bool
	run        string // the value of serverRun to which the IDs of the candidates belong; "" until there are any
	killed     map[uint64]bool
	definers   *definerScan  // nil until it is needed
	left       *unattributed // the sessions to report after the last look; nil if every session is attributed
}

func (in *instance) newSessionKiller(l *dialect.Login, timeout time.Duration) *sessionKiller {
	return &sessionKiller{
		at:           in,
		name:         l.Name,
		mark:         l.Mark,
		older:        l.Older,
		loginTimeout: timeout,
		killed:       map[uint64]bool{},
	}
}

// sweep kills the user's sessions, and waits until no session is known to be the user's, and none can become it by logging in.
func (k *sessionKiller) sweep(ctx context.Context, c *sql.Conn) error {
	k.left = nil

	sees, err := seesSessions(ctx, c)
	if err != nil {
		return err
	}
	if !sees {
		k.killByName(ctx, c)
		return errCannotSeeSessions
	}

	pauses := backoff.New(time.Millisecond, 100*time.Millisecond)
	for {
		wait, err := k.look(ctx, c)
		if err != nil {
			return err
		}
		if !wait {
			break
		}
		if err := pauseForSessions(ctx, pauses.Next()); err != nil {
			return err
		}
	}

	k.endLeftovers(ctx, c)
	return nil
}

// connectAndSweep is sweep on a connection of its own.
func (k *sessionKiller) connectAndSweep(ctx context.Context) error {
	return k.at.withConn(ctx, func(c *sql.Conn) error { return k.sweep(ctx, c) })
}

// sweepOpen kills the sessions of a user that can still log in. It does not wait until there are none: a pool opens new ones at once.
func (k *sessionKiller) sweepOpen(ctx context.Context, c *sql.Conn) error {
	_, err := k.look(ctx, c)
	return err
}

// killByName is all that an account can try that does not see the sessions. It works only in MariaDB, and its result proves nothing:
// without the right to kill, the server skips the sessions silently.
func (k *sessionKiller) killByName(ctx context.Context, c *sql.Conn) {
	// KILL USER would also hit the sessions of others that are inside a program that the user has defined.
	scan, err := k.at.scanQuickly(ctx, c, k.name)
	if err != nil || scan.programs[k.name] {
		return
	}
	_, _ = c.ExecContext(ctx, "KILL USER "+syntax.QuoteText(k.name))
}

// look reads the process list once and kills the user's sessions. It reports whether to wait for their end, or for a login.
func (k *sessionKiller) look(ctx context.Context, c *sql.Conn) (wait bool, err error) {
	k.left = nil

	own, listed, err := listProcesses(ctx, c, k.name)
	if err != nil {
		return false, err
	}
	k.at.notePooled(own)

	// Each look collects the candidates anew, from those of the previous look, which an earlier attempt may have taken.
	previous := k.candidates
	if previous == nil {
		k.firstLook = time.Now()
		if previous, err = k.recallDoubts(ctx, c); err != nil {
			return false, err
		}
	}
	k.candidates = map[uint64]bool{}

	// The list itself decides about all sessions but the busy ones.
	busy, overdue, wait, err := k.triage(ctx, c, own, listed, previous)
	if err != nil {
		return false, err
	}

	// Some of the busy sessions can be shown to be the user's.
	users, unknown, err := k.attribute(ctx, c, own, busy)
	if err != nil {
		return false, err
	}
	for _, p := range users {
		if err := k.kill(ctx, c, p); err != nil {
			return false, err
		}
	}

	// A connection that cannot be killed may still log in as the user. It may as well be anybody's, so it does not fail the call.
	for _, p := range overdue {
		if kill(ctx, c, p.id) != nil {
			unknown = append(unknown, p)
		}
	}

	// The unknown ones are left to watch, so sweep does not wait for them.
	k.at.watched.note(time.Now(), listed, unknown)
	k.keepUnattributed(unknown, previous)
	if k.left != nil && k.run == "" {
		k.run, err = currentRun(ctx, c)
	}
	return wait || len(users) > 0, err
}

// triage deals with the sessions that are idle, killed already or logging in. It returns the busy ones that need attribution, and those
// whose time to log in is up. wait is as in look. previous has the candidates of the previous look.
func (k *sessionKiller) triage(ctx context.Context, c *sql.Conn, own process, listed []process,
	previous map[uint64]bool) (busy, overdue []process, wait bool, err error) {
	for _, p := range listed {
		showsUser := p.user == k.name
		belongsToUser := k.killed[p.id] || (showsUser && p.idle())
		ruledOutEarlier := !showsUser && !stillCandidate(previous, p)
		loggingIn := p.user == notLoggedIn

		switch {
		case belongsToUser:
			if err := k.kill(ctx, c, p); err != nil {
				return nil, nil, false, err
			}
			wait = true

		// The session is another user's.
		case p.idle(), k.at.isPooled(p, own), ruledOutEarlier:
			continue

		case !loggingIn:
			busy = append(busy, p)

		// The connection may yet log in as the user.
		case time.Since(k.firstLook) <= k.loginTimeout:
			k.candidates[p.id] = true
			wait = true

		default:
			overdue = append(overdue, p)
		}
	}
	return busy, overdue, wait, nil
}

// keepUnattributed keeps the unknown sessions as candidates, and sets k.left to the report of them.
func (k *sessionKiller) keepUnattributed(unknown []process, previous map[uint64]bool) {
	var left []*unattributed
	for _, p := range unknown {
		if !stillCandidate(previous, p) {
			continue
		}
		k.candidates[p.id] = true

		loggingIn := p.user == notLoggedIn
		left = append(left, &unattributed{id: p.id, loggingIn: loggingIn, inProgram: !loggingIn && k.definers.shownBy(p)})
	}
	k.left = combine(left...)
}

// stillCandidate reports whether a process is among the candidates of the previous look. At the first look, every process is.
func stillCandidate(previous map[uint64]bool, p process) bool {
	return previous == nil || previous[p.id]
}

// kill kills a session of the user. Later looks wait for its end, whichever user it shows by then.
func (k *sessionKiller) kill(ctx context.Context, c *sql.Conn, p process) error {
	k.killed[p.id] = true
	return kill(ctx, c, p.id)
}

// leftoversPerQuery limits the number of users that endLeftovers looks up at once.
const leftoversPerQuery = 1000

// endLeftovers kills the sessions of the cluster's dropped logins, which no lease waits for, as after a revocation by force. They
// are not this user's, so a failure is left to the next revocation.
func (k *sessionKiller) endLeftovers(ctx context.Context, c *sql.Conn) {
	if k.mark == "" {
		return
	}
	mark := k.mark
	plainMark := dialect.PlainName(mark)
	k.mark = ""

	_, ofOtherLogins, _ := findProcesses(ctx, c, func(p process) bool {
		marked := strings.Contains(p.user, mark) || strings.Contains(p.user, plainMark)
		return marked && p.user != k.name && !p.showsDefiner()
	})
	for batch := range slices.Chunk(ofOtherLogins, leftoversPerQuery) {
		killIfDropped(ctx, c, batch)
	}
}

// killIfDropped kills those of the sessions whose user does not exist. It kills none if it cannot look the users up.
func killIfDropped(ctx context.Context, c *sql.Conn, sessions []process) {
	users := make([]string, len(sessions))
	for i, p := range sessions {
		users[i] = p.user
	}

	query := timeLimitPrefix + "SELECT RTRIM(User) FROM mysql.user WHERE User IN (" + textList(users) + ")"
	existing, err := queryColumn(ctx, c, query)
	if err != nil {
		return
	}

	for _, p := range sessions {
		if !slices.Contains(existing, p.user) {
			_ = kill(ctx, c, p.id)
		}
	}
}
