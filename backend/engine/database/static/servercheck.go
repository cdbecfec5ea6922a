package static

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// An SQL server can lose confirmed changes when it restarts, or when a replica takes its place. A "run" is one server from its start to
// its end, and a check of the server (package sqlusers) asks which run it is. After a new run, a static role may have lost two things:
//
//   - Its last rotation. A login with the current password shows that, and sets staticRole.Refused.
//   - The end of its last overlap, so that the former password works again. No login can show that, because the former password is
//     forgotten by then. So the run that confirmed the end is recorded for a while, and another run puts the end in doubt.
//
// Both are only reported (differences.go). A check sets no password.

// overlapEnds has a value for each static role whose overlap has ended recently, or whose server may have lost that end.
var overlapEnds = stored.Collection[overlapEnd]{Prefix: "looks/overlaps/", Noun: "end of the overlap of static role"}

// overlapEnd records the end of an overlap for as long as the server may lose it.
type overlapEnd struct {
	// Connection is the name of the role's connection at the time.
	Connection string `json:"connection"`
	// Rotated is the role's Rotated at the time. The record is void after the next rotation, which replaces the former password in any
	// case.
	Rotated lease.Time `json:"rotated"`
	// Time is when the server confirmed the end.
	Time lease.Time `json:"time"`
	// Run is the ID of the run that confirmed it, or empty if that is not known.
	Run string `json:"run"`
	// InDoubt means that another run has followed so soon that the end may be lost.
	InDoubt bool `json:"in_doubt,omitempty"`
}

// noteOverlapEnd records that the server has confirmed the end of the role's overlap. A failure is ignored, because the record only
// serves a warning, and must not keep the overlap open.
func (s atSQLServer) noteOverlapEnd(ctx context.Context) {
	if !core.CanCheckServers(s.req) {
		return
	}
	end := &overlapEnd{Connection: s.role.Connection, Rotated: s.role.Rotated, Time: s.req.CurrentTime()}

	// The server is asked, because the run that the last check has seen may be long gone if the connection was not watched.
	runID, _ := s.pool.SQL.RunID(ctx)
	end.Run = runID[:min(len(runID), dialect.MaxText)]

	_ = overlapEnds.Put(ctx, s.req.Store, s.name, end)

	// Noting a write keeps the connection watched for as long as a failover could lose the end.
	s.pool.NoteWrite()
}

// serverChangedSince reports whether the role's connection is known to lead to another run of a server than it did at a time.
func (s atSQLServer) serverChangedSince(ctx context.Context, since lease.Time) (bool, error) {
	// Without a run that a check has recorded, there is nothing to compare with.
	changedSince, err := s.runHistory(s.req.Store, s.role.Connection)
	if changedSince == nil {
		return false, err
	}

	// The server is asked, because no check may have seen the change yet.
	id, err := s.pool.SQL.RunID(ctx)
	switch {
	// A server that refuses to identify itself is taken to be the same.
	case dialect.NeedsOperator(s.pool.Dialect, err):
		return false, nil

	case err != nil:
		return false, s.failure("identify the server", err)
	}

	return changedSince(since, id), nil
}

// Check is the part of a check of an SQL server that concerns the static roles of one connection.
type Check struct {
	*backend.Round
	Roles      *Roles
	Connection string     // the name of the connection
	RunID      string     // the run that has responded
	Began      lease.Time // when the check began

	Requested bool // an operator has asked for the check
	TryAll    bool // the passwords of all static roles are due, also those that were refused
	TryPaused bool // the passwords of paused roles are due
}

// DoubtOverlapEnds notes that a new run of the server may have lost the ends of overlaps that another run has confirmed.
func (c *Check) DoubtOverlapEnds(ctx context.Context) error {
	return c.eachOverlapEnd(func(name string, _ *overlapEnd) error {
		return overlapEnds.Update(ctx, c.Store, name, func(end *overlapEnd, exists bool) error {
			if !exists || end.InDoubt || end.Run == c.RunID {
				return stored.ErrKeep
			}
			end.InDoubt = true
			return nil
		})
	})
}

// forgetOverlapEnds deletes the records of ends that the server has kept for long enough, and of roles that have rotated since.
func (c *Check) forgetOverlapEnds(ctx context.Context) error {
	return c.eachOverlapEnd(func(name string, end *overlapEnd) error {
		r, err := staticRoles.Get(c.Store, name)
		if r == nil {
			return err
		}

		keptByServer := !end.InDoubt && c.Began.Sub(end.Time) >= core.RecentWrite
		rotatedSince := r.Rotated != end.Rotated
		if !keptByServer && !rotatedSince {
			return nil
		}

		return overlapEnds.Remove(ctx, c.Store, name, func(current *overlapEnd) error {
			// The next overlap may have ended meanwhile, and its record must stay.
			if *current != *end {
				return stored.ErrKeep
			}
			return nil
		})
	})
}

// eachOverlapEnd calls fn for the records of the check's connection. It goes on after an error, and returns the first one.
func (c *Check) eachOverlapEnd(fn func(role string, end *overlapEnd) error) error {
	// The callers change the records, which a round must not do while it is not allowed to run, as in the hold after a restore.
	if c.Allowed() != nil {
		return nil
	}

	names, err := overlapEnds.Names(c.Store)
	for _, name := range names {
		end, readErr := overlapEnds.Get(c.Store, name)
		err = cmp.Or(err, readErr)
		if end != nil && end.Connection == c.Connection {
			fnErr := fn(name, end)
			err = cmp.Or(err, fnErr)
		}
	}
	return err
}

// TryPasswords tries the passwords that are due, which include those of the roles in owed. It returns the ones of those roles for which it
// has got no response, also with an error.
func (c *Check) TryPasswords(ctx context.Context, p *core.Pool, server dialect.SQLServer, owed []string) (untried []string, err error) {
	if err := c.forgetOverlapEnds(ctx); err != nil {
		return owed, err
	}
	names, err := c.rolesToTry(owed)
	if err != nil {
		return owed, err
	}

	ctx, cancel := context.WithTimeout(ctx, core.CompareTimeout)
	defer cancel()

	tried := map[string]bool{}
	for _, name := range names {
		// In a freeze, passwords are tried only if an operator has asked for the check.
		stopped := c.Allowed() != nil || (!c.Requested && c.MayDestroy() != nil)
		if stopped || ctx.Err() != nil {
			break
		}

		failure := c.Roles.statics.Do(ctx, c.Mount.ID, name, func() (err error) {
			tried[name], err = c.tryPassword(ctx, p, server, name)
			return err
		})
		if failure != nil && err == nil {
			err = fmt.Errorf("static role %q: %w", name, failure)
		}
	}

	// A role stays owed until there is no need to try it again.
	for _, name := range owed {
		if !tried[name] {
			untried = append(untried, name)
		}
	}
	return untried, err
}

// rolesToTry returns the names of the static roles whose passwords this check is to try.
func (c *Check) rolesToTry(owed []string) ([]string, error) {
	names := slices.Clone(owed)
	if !c.TryAll && !c.TryPaused {
		return names, nil
	}

	roles, err := staticRolesByConnection(c.Store)
	for _, r := range roles[c.Connection] {
		if c.TryAll || r.Schedule.Paused {
			names = append(names, r.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// tryPassword logs in with the current password of a role, and records whether the server refuses it. It reports whether there is no
// need to try again. The caller holds the role's lock.
func (c *Check) tryPassword(ctx context.Context, p *core.Pool, server dialect.SQLServer, name string) (done bool, err error) {
	r, err := staticRoles.Get(c.Store, name)
	if err != nil {
		return false, err
	}
	if r == nil || r.Connection != c.Connection || !c.shouldTry(r) {
		return true, nil
	}

	// A pooler has no error of its own for a disabled account. It reports a wrong password, an unknown user or an unreachable server.
	loginErr := p.Accepts(ctx, r.Current)
	if loginErr != nil && isDisabled(ctx, server, r.Current.Username) {
		return true, nil
	}

	// Only a wrong password counts. An account that may not log in from here can have the right one.
	class := p.Dialect.Classify(loginErr)
	if loginErr != nil && !class.WrongPassword {
		// A server that is down or full has not looked at the password, so it must be tried again.
		if class.Code == "" || class.Temporary {
			return false, p.Conn.Failure("try the password", loginErr, r.secrets()...)
		}
		return true, nil
	}

	// The role is stored only if the result has changed.
	refused := loginErr != nil
	if refused == r.Refused {
		return true, nil
	}
	if refused {
		c.LogWarning(staticRoles.Prefix+name, "the database refuses the password of "+r.Current.Username)
	}

	s := &staticRun{req: c.Request, name: name, role: r}
	err = s.update(ctx, func(r *staticRole) { r.Refused = refused })
	return err == nil, err
}

// isDisabled reports whether a server says that an account is disabled. After an error without a result, it reports false.
func isDisabled(ctx context.Context, server dialect.SQLServer, username string) bool {
	// LoginStates finds all names that contain this one. Many may sort before it, so the page begins after the name without its last
	// character.
	_, last := utf8.DecodeLastRuneInString(username)
	page, _ := server.LoginStates(ctx, username, username[:len(username)-last], core.InventoryPage)
	return slices.ContainsFunc(page, func(login dialect.LoginState) bool { return login.Name == username && login.Disabled })
}

// shouldTry reports whether a login with the role's password would tell anything, and is worth the risk of locking its account.
func (c *Check) shouldTry(r *staticRole) bool {
	if !r.knowsPassword() || r.Unchecked {
		return false
	}

	// The role's own work is about to try or replace the password.
	if r.mustFinishRotation() || r.isRestored(c.Lineage()) || r.awaitsCheckAfterMove() {
		return false
	}

	// Each further refusal could lock the account, so a refused password is tried again only by a check that tries all.
	return c.TryAll || !r.Refused
}

// ForgetDeleted deletes what checks have stored about static roles that no longer exist.
func ForgetDeleted(ctx context.Context, store backend.Store) error {
	return cmp.Or(
		core.DeleteWithoutOwner(ctx, store, overlapEnds.Prefix, staticRoles.Prefix),
		core.DeleteWithoutOwner(ctx, store, releasedChecksPrefix, staticRoles.Prefix),
	)
}

// releasedChecksPrefix begins the keys of the records of release 0.6.0 about static roles.
const releasedChecksPrefix = "failover/static-roles/"
