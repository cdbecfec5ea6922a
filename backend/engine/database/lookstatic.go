package database

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// An SQL server can lose confirmed changes when it restarts, or when a replica takes its place. A "run" is one server from its start to
// its end, and a "look" (look.go) asks a connection's server which run it is. After a new run, a static role may have lost two things:
//
//   - Its last rotation. A login with the current password shows that, and sets staticRole.Refused.
//   - The end of its last overlap, so that the former password works again. No login can show that, because the former password is
//     forgotten by then. So the run that confirmed the end is recorded for a while, and another run puts the end in doubt.
//
// Both are only reported (differences.go). A look changes nothing at the server.

// tryPausedEvery is how often a look tries the passwords of paused roles, which somebody else may change at any time.
const tryPausedEvery = time.Minute

// overlapEnds has a value for each static role whose overlap has ended recently, or may be back.
var overlapEnds = stored.Collection[overlapEnd]{Prefix: "looks/overlaps/", Noun: "end of the overlap of static role"}

// overlapEnd records the end of an overlap for as long as the server may lose it.
type overlapEnd struct {
	Connection string `json:"connection"`
	// Rotated is the role's at the time. The record is void after the next rotation, which replaces the former password in any case.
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
func (s *staticRun) noteOverlapEnd(ctx context.Context) {
	server, ok := s.pool.Server.(dialect.Replicated)
	if !ok || !canLook(s.req) {
		return
	}
	end := &overlapEnd{Connection: s.role.Connection, Rotated: s.role.Rotated, Time: s.req.CurrentTime()}

	// The server is asked, because the run that the last look has seen may be long gone if the connection was not watched.
	runID, _ := server.RunID(ctx)
	end.Run = runID[:min(len(runID), dialect.MaxText)]

	_ = overlapEnds.Put(ctx, s.req.Store, s.name, end)
	s.pool.noteWrite()
}

// serverChangedSince reports whether the role's connection is known to lead to another run of a server than it did at a time.
func (s *staticRun) serverChangedSince(ctx context.Context, since lease.Time) (bool, error) {
	server, ok := s.pool.Server.(dialect.Replicated)
	if !ok {
		return false, nil
	}

	// Without a run that a look has recorded, there is nothing to compare with.
	record, err := loadServerRecord(s.req.Store, s.role.Connection)
	if err != nil || len(record.Runs) == 0 {
		return false, err
	}

	// The server is asked, because no look may have seen the change yet.
	id, err := server.RunID(ctx)
	switch {
	// A server that refuses to identify itself is taken to be the same.
	case dialect.NeedsOperator(s.pool.dialect, err):
		return false, nil

	case err != nil:
		return false, s.failure("identify the server", err)
	}

	lookSawNewRun := record.Started != never && record.Started >= since
	return lookSawNewRun || record.isNew(id), nil
}

// staticRoleNames returns the names of a connection's static roles.
func staticRoleNames(store backend.Store, connection string) (names []string, err error) {
	roles, err := staticRolesByConnection(store)
	for _, r := range roles[connection] {
		names = append(names, r.name)
	}
	return names, err
}

// doubtStaticRoles notes what a server that has just started may have lost of the connection's static roles.
func (l *look) doubtStaticRoles(ctx context.Context, record *serverRecord) (err error) {
	record.Untried, err = staticRoleNames(l.Store, l.name)
	if err != nil {
		return err
	}

	return l.eachOverlapEnd(func(name string, _ *overlapEnd) error {
		return overlapEnds.Update(ctx, l.Store, name, func(end *overlapEnd, exists bool) error {
			if !exists || end.InDoubt || end.Run == l.runID {
				return stored.ErrKeep
			}
			end.InDoubt = true
			return nil
		})
	})
}

// forgetOverlapEnds deletes the ends that the server has kept for long enough, and those that a rotation has made up for.
func (l *look) forgetOverlapEnds(ctx context.Context) error {
	return l.eachOverlapEnd(func(name string, end *overlapEnd) error {
		r, err := staticRoles.Get(l.Store, name)
		if r == nil {
			return err
		}

		keptByServer := !end.InDoubt && l.began.Sub(end.Time) >= recentWrite
		rotatedSince := r.Rotated != end.Rotated
		if !keptByServer && !rotatedSince {
			return nil
		}

		return overlapEnds.Remove(ctx, l.Store, name, func(current *overlapEnd) error {
			// The next overlap may have ended meanwhile, and its record must stay.
			if *current != *end {
				return stored.ErrKeep
			}
			return nil
		})
	})
}

// eachOverlapEnd calls fn for the records of the look's connection. It goes on after an error, and returns the first one.
func (l *look) eachOverlapEnd(fn func(role string, end *overlapEnd) error) error {
	if l.Allowed() != nil {
		return nil
	}

	names, err := overlapEnds.Names(l.Store)
	for _, name := range names {
		end, readErr := overlapEnds.Get(l.Store, name)
		err = cmp.Or(err, readErr)
		if end != nil && end.Connection == l.name {
			fnErr := fn(name, end)
			err = cmp.Or(err, fnErr)
		}
	}
	return err
}

// checkStaticRoles tries the passwords that are due. Those for which it gets no response stay in record.Untried.
func (l *look) checkStaticRoles(ctx context.Context, p *pool, record *serverRecord) error {
	if err := l.forgetOverlapEnds(ctx); err != nil {
		return err
	}
	names, err := l.rolesToTry(record)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	tried := map[string]bool{}
	for _, name := range names {
		// In a freeze, passwords are tried only if an operator has asked for the look.
		stopped := l.Allowed() != nil || (!l.requested && l.MayDestroy() != nil)
		if stopped || ctx.Err() != nil {
			break
		}

		failure := l.engine.statics.Do(ctx, l.Mount.ID, name, func() (err error) {
			tried[name], err = l.tryPassword(ctx, p, name)
			return err
		})
		if failure != nil && err == nil {
			err = fmt.Errorf("static role %q: %w", name, failure)
		}
	}

	var untried []string
	for _, name := range record.Untried {
		if !tried[name] {
			untried = append(untried, name)
		}
	}
	record.Untried = untried
	return err
}

// rolesToTry returns the names of the static roles whose passwords this look is to try.
func (l *look) rolesToTry(record *serverRecord) ([]string, error) {
	names := slices.Clone(record.Untried)
	if !l.tryAll && !l.tryPaused {
		return names, nil
	}

	roles, err := staticRolesByConnection(l.Store)
	for _, r := range roles[l.name] {
		if l.tryAll || r.Schedule.Paused {
			names = append(names, r.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// tryPassword logs in with the current password of a role, and records whether the server refuses it. It reports whether there is no
// need to try again. The caller holds the role's lock.
func (l *look) tryPassword(ctx context.Context, p *pool, name string) (done bool, err error) {
	r, err := staticRoles.Get(l.Store, name)
	if err != nil {
		return false, err
	}
	if r == nil || r.Connection != l.name || !l.shouldTry(r) {
		return true, nil
	}

	// Only a wrong password counts. An account that is disabled, or that may not log in from here, can have the right one.
	loginErr := p.Accepts(ctx, r.Current)
	class := p.dialect.Classify(loginErr)
	if loginErr != nil && !class.WrongPassword {
		// A server that is down or full has not looked at the password, so it must be tried again.
		if class.Code == "" || class.Temporary {
			return false, p.conn.failure("try the password", loginErr, r.secrets()...)
		}
		return true, nil
	}

	refused := loginErr != nil
	if refused == r.Refused {
		return true, nil
	}
	if refused {
		l.LogWarning(staticRoles.Prefix+name, "the database refuses the password of "+r.Current.Username)
	}

	s := &staticRun{req: l.Request, name: name, role: r}
	err = s.update(ctx, func(r *staticRole) { r.Refused = refused })
	return err == nil, err
}

// shouldTry reports whether a login with the role's password would tell anything, and is worth the risk of locking its account.
func (l *look) shouldTry(r *staticRole) bool {
	if !r.knowsPassword() || r.Unchecked {
		return false
	}

	// The role's own work is about to try or replace the password.
	if r.mustFinishRotation() || r.isRestored(l.Lineage()) || r.awaitsCheckAfterMove() {
		return false
	}

	// Each further refusal could lock the account, so a refused password is tried again only by a look that tries all.
	return l.tryAll || !r.Refused
}
