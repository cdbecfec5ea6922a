package database

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/naming"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxStaticCalls limits the calls for static roles that run or wait.
const maxStaticCalls = 4096

// staticRun carries out the steps of plan for one role, for the leader's loop or a request. Its caller holds the role's lock.
type staticRun struct {
	req      *backend.Request
	name     string
	role     *staticRole  // may have changes that the next save stores
	pool     *pool        // valid only inside withServer
	allowed  func() error // fails if the server must not be changed now
	drawn    []string     // what was sent as a password, which no error may contain
	advice   []string     // for the response; each text once
	warnings []string     // unlike advice, they change the status of the response
	reported bool         // a rotation was attempted, and is the connection's last call
}

// strategy is how static roles treat a kind of server: one that stores its accounts, or nodes that may each fail or forget them.
type strategy struct {
	addsPasswords bool // a new password never takes one away: otherwise a node that fails would leave none that works at all
	polled        bool // passwords are tried in every round, and checkStaticUsers sets the enforced ones again

	closeAccount, discardPassword func(*staticRun, context.Context) error // the actions of these names
}

func (c *connection) strategy() *strategy {
	if c.distributed() {
		return &strategy{addsPasswords: true, polled: true,
			closeAccount: (*staticRun).closeAtNodes, discardPassword: (*staticRun).closeAtNodes}
	}
	return &strategy{closeAccount: (*staticRun).closeFormerAccount, discardPassword: (*staticRun).discardSecondPassword}
}

func (b *Backend) staticRotator() backend.Rotator {
	return backend.Rotator{
		Timeout: rotateTimeout,
		Paths:   staticRoles.Paths,
		Due: func(req *backend.Request, path string) (backend.Due, error) {
			r, err := staticRoles.Get(req.Store, strings.TrimPrefix(path, staticRoles.Prefix))
			if r == nil {
				return backend.Due{}, err
			}
			return r.due(req), nil
		},
		Run:      b.runStatic,
		Describe: describeStatic,
	}
}

func describeStatic(req *backend.Request, path string) (*backend.RotatedAccount, error) {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	r, err := staticRoles.Get(req.Store, name)
	if r == nil {
		return nil, err
	}
	account := r.Schedule.Describe(req.Now)
	account.Role, account.Usernames, account.RotatePath = name, r.Usernames, "rotate-role/"+name
	account.Next, account.Overlap = r.nextRotation(req.Now), r.Overlap
	if !r.TakenOver {
		account.Last = r.Rotated.Add(-r.Ahead)
	}
	if r.Former != nil {
		account.OverlapEnds = r.Former.Until
	}
	return account, nil
}

func (b *Backend) runStatic(ctx context.Context, round *backend.Round, path string) error {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	return b.statics.Do(ctx, round.Mount.ID, name, func() error {
		r, err := staticRoles.Get(round.Store, name)
		if r == nil {
			return err
		}
		s := &staticRun{req: round.Request, name: name, role: r, allowed: round.Allowed}
		return b.withServer(ctx, s, s.doWhatIsDue)
	})
}

// withServer runs fn with the pool of the role's connection.
func (b *Backend) withServer(ctx context.Context, s *staticRun, fn func(context.Context) error) error {
	return missingIsInvalid(b.pools.use(ctx, s.req.Store, poolKey{s.req.Mount.ID, s.role.Connection}, func(p *pool) error {
		s.pool = p
		return fn(ctx)
	}))
}

// doWhatIsDue also records work other than a rotation as the connection's last call, if it shows whether the server works.
func (s *staticRun) doWhatIsDue(ctx context.Context) error {
	o := s.observe()
	p := s.role.phase(o.now, o.lineage)
	err := s.follow(ctx, p, o)
	own, _ := errors.AsType[*lease.Error](err)
	succeeded := err == nil && p != idle && s.role.knowsPassword()
	failed := own != nil && own.Code == lease.Upstream && own.Err != nil && !backend.IsRefusal(err)
	if (succeeded || failed) && !s.reported && !o.server.polled { // each poll is recorded anyway
		s.req.ReportCheck(ctx, connections.Prefix+s.role.Connection, err)
	}
	return err
}

// observe returns what is known without a call to the server.
func (s *staticRun) observe() observation {
	return observation{name: s.name, lineage: s.req.Lineage(), now: s.req.CurrentTime(), server: s.pool.conn.strategy()}
}

// follow does what plan says, up to its last step for a phase.
func (s *staticRun) follow(ctx context.Context, p phase, o observation) error {
	r := s.role
	for {
		o.now = s.req.CurrentTime()
		next := r.plan(p, o)
		s.advise(next.advice)
		switch next.do {
		case tryCurrent:
			o.current = s.try(ctx, r.Current)
		case tryPending:
			o.pending = s.logIn(ctx, "log in with the new password", r.Pending.Credential)
		case tryFormer:
			o.former = s.try(ctx, r.Former.Credential)
		case askForRun:
			changed, err := s.serverChangedSince(ctx, r.CheckAt.Add(-checkAfter))
			if err != nil {
				return err
			}
			o.askedForRun, o.changed = true, changed
		case resetCurrent:
			o.reset = s.resetCurrent(ctx)
		case repairCurrent:
			o.reset, o.current = s.repairCurrent(ctx)
		case checkRestored:
			stored := r.Current
			if err := s.follow(ctx, restored, s.observe()); err != nil || r.Current != stored {
				return err
			}
			o.preparation = checkRestored
		case cutOverlap:
			r.Former.Until = min(r.Former.Until, o.requestedAt) // if this call fails, the leader's loop goes on at once
			o.preparation, o.cutErr = cutOverlap, s.follow(ctx, overlapOver, s.observe())
		case stop:
			return next.err
		case rotate:
			return s.rotate(ctx, next.username, o.skipOverlap)
		case replaceRefused:
			r.Former = nil
			return s.rotate(ctx, next.username, o.skipOverlap)
		case replacePassword, addPassword:
			return s.send(ctx, o.next, next)
		case showPending:
			return s.showPending(ctx, o.now.Add(checkAfter))
		case showUnchecked:
			return s.showPending(ctx, never)
		case dropPending:
			_ = s.update(ctx, func(r *staticRole) { r.Pending = nil }) // next.err says more
			return next.err
		case confirmPending:
			r.Pending.Confirmed = true
			_ = s.save(ctx)
			return next.err
		case beginOverlap:
			r.beginRestoredOverlap(o.now)
			fallthrough
		case confirmCurrent:
			r.Lineage, r.CheckAt = o.lineage, never
			r.Moved, r.Refused, r.Unchecked = false, false, false
			return s.save(ctx)
		case reportRefusal:
			return s.update(ctx, func(r *staticRole) { r.Refused, r.CheckAt = true, never })
		case closeAccount:
			return s.endOverlap(ctx, o.server.closeAccount)
		case discardPassword:
			return s.endOverlap(ctx, o.server.discardPassword)
		}
	}
}

func (s *staticRun) try(ctx context.Context, c dialect.Credential) result {
	return s.logIn(ctx, "try the password", c)
}

func (s *staticRun) logIn(ctx context.Context, doing string, c dialect.Credential) result {
	if c.Password == unknownPassword {
		return result{tried: true}
	}
	return s.resultOf(doing, s.pool.Accepts(ctx, c), s.loginFailure)
}

func (s *staticRun) resultOf(doing string, err error, describe func(doing string, err error) *lease.Error) result {
	if err == nil {
		return result{tried: true, ok: true}
	}
	class := s.pool.dialect.Classify(err)
	final := class.Permanent || dialect.NeedsOperator(s.pool.dialect, err)
	return result{tried: true, err: describe(doing, err), refused: class.Login, absent: errors.Is(err, dialect.ErrAbsent), final: final}
}

// advise adds the texts that are not empty and have not been given.
func (s *staticRun) advise(texts ...string) {
	for _, text := range texts {
		if text != "" && !slices.Contains(s.advice, text) {
			s.advice = append(s.advice, text)
		}
	}
}

var errRoleChanged = lease.Errorf(lease.Conflict, "the static role was changed at the same time: read it, then try again")

func (s *staticRun) save(ctx context.Context) error { return s.update(ctx, func(*staticRole) {}) }

// update stores the role with a change, unless somebody else has changed it. That also proves that this node still leads.
// After an error, s.role is as before.
func (s *staticRun) update(ctx context.Context, change func(*staticRole)) error {
	next := *s.role
	change(&next)
	salt, err := naming.RandomText(s.req.Random, 16) // tells a role from a deleted one of the same name
	if err != nil {
		return err
	}
	next.Revision = fmt.Sprintf("%.16x", sha256.Sum256([]byte(s.role.Revision+salt)))
	err = staticRoles.Update(ctx, s.req.Store, s.name, func(out *staticRole, _ bool) error {
		if out.Revision != s.role.Revision {
			return errRoleChanged
		}
		*out = next
		return nil
	})
	if err == nil {
		*s.role = next
	}
	return err
}

// commit returns a PasswordChange.Commit, which stores the role with a pending password, or nil, before the server is changed.
func (s *staticRun) commit(ctx context.Context, p *pending) func() error {
	return func() error {
		if err := s.allowed(); err != nil {
			return &uncommitted{err}
		}
		if err := s.update(ctx, func(r *staticRole) { r.Pending = p }); err != nil {
			return &uncommitted{err}
		}
		return nil
	}
}

// uncommitted is an error of the cluster, which says nothing about the server.
type uncommitted struct{ error }
