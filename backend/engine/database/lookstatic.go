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

// tryPausedEvery is how often a look tries the passwords of paused roles, which somebody else may change at any time.
const tryPausedEvery = time.Minute

// overlapEnds has a value for each static role whose overlap has ended recently, or may be back.
var overlapEnds = stored.Collection[overlapEnd]{Prefix: "looks/overlaps/", Noun: "end of the overlap of static role"}

// overlapEnd is an end of an overlap that the server may lose. The former password is forgotten by then, so no login can show that.
type overlapEnd struct {
	Connection string     `json:"connection"`
	Rotated    lease.Time `json:"rotated"` // of the role: its next rotation replaces the former password in any case
	Time       lease.Time `json:"time"`
	Run        string     `json:"run"`                // of the server that has confirmed it; "" if that is not known
	InDoubt    bool       `json:"in_doubt,omitempty"` // another run has followed too soon
}

// noteOverlapEnd records that the server has confirmed the end of the role's overlap. A failure is ignored, because the record only
// serves a warning, and must not keep the overlap open.
func (s *staticRun) noteOverlapEnd(ctx context.Context) {
	server, ok := s.pool.Server.(dialect.Replicated)
	if !ok || !canLook(s.req) {
		return
	}
	end := &overlapEnd{Connection: s.role.Connection, Rotated: s.role.Rotated, Time: s.req.CurrentTime()}

	// The run that the last look has seen may be long gone, if the connection was not watched.
	end.Run, _ = server.RunID(ctx)
	end.Run = end.Run[:min(len(end.Run), dialect.MaxText)]
	_ = overlapEnds.Put(ctx, s.req.Store, s.name, end)
	s.pool.noteWrite()
}

// serverChangedSince reports whether the role's connection is known to lead to another run of a server than it did at a time.
func (s *staticRun) serverChangedSince(ctx context.Context, since lease.Time) (bool, error) {
	server, ok := s.pool.Server.(dialect.Replicated)
	if !ok {
		return false, nil
	}
	record, err := loadServerRecord(s.req.Store, s.role.Connection)
	if err != nil || len(record.Runs) == 0 {
		return false, err
	}

	// The server is asked, because no look may have seen the change yet.
	id, err := server.RunID(ctx)
	switch {
	case dialect.NeedsOperator(s.pool.dialect, err): // it does not identify itself
		return false, nil
	case err != nil:
		return false, s.failure("identify the server", err)
	}

	startedAtALook := record.Started != never && record.Started >= since
	return startedAtALook || record.isNew(id), nil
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
	if record.Untried, err = staticRoleNames(l.Store, l.name); err != nil {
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
		kept := !end.InDoubt && l.began.Sub(end.Time) >= recentWrite
		if !kept && r.Rotated == end.Rotated {
			return nil
		}
		return overlapEnds.Remove(ctx, l.Store, name, func(current *overlapEnd) error {
			if *current != *end { // the next overlap has just ended
				return stored.ErrKeep
			}
			return nil
		})
	})
}

func (l *look) eachOverlapEnd(fn func(role string, end *overlapEnd) error) error {
	if l.Allowed() != nil {
		return nil
	}
	names, err := overlapEnds.Names(l.Store)
	for _, name := range names {
		end, readErr := overlapEnds.Get(l.Store, name)
		err = cmp.Or(err, readErr)
		if end != nil && end.Connection == l.name {
			err = cmp.Or(err, fn(name, end))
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
		if class.Code == "" || class.Temporary { // a server that is full has not looked at the password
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
	switch {
	case !r.knowsPassword(), r.Unchecked:
		return false
	case r.unfinished(), r.isRestored(l.Lineage()), r.Moved && !r.Schedule.Paused: // the role's own work is about to try it
		return false
	}
	return l.tryAll || !r.Refused
}
