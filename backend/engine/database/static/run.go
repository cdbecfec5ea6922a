package static

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/naming"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// maxStaticCalls limits the calls that hold or wait for the locks of all static roles together, and likewise for account names.
	maxStaticCalls = 4096
	// revisionSaltLen is the number of random characters that go into a role's next revision.
	revisionSaltLen = 16
)

// staticRun carries out the steps of plan for one role, on behalf of the leader's loop or of a request. Its caller holds the role's
// lock (Roles.statics), which keeps out other work on this node, but not a deposed leader.
type staticRun struct {
	req  *backend.Request
	name string
	// role may have changes that are not stored yet. The next update stores them. The pointer never changes, only what it points to.
	role *staticRole
	// pool is that of the role's connection, and family follows from it. They are valid only inside withServer.
	pool   *core.Pool
	family family
	// allowed fails if the server must not be changed now, as in a freeze.
	allowed func() error

	// sentSecrets are the texts that were sent as a password, which no error may contain.
	sentSecrets []string
	// advice and warnings are for the response. Warnings make it a 200 with a body, while advice alone leaves it a 204.
	advice   []string
	warnings []string
	// reported means that a rotation was attempted, and has been recorded as the connection's last call.
	reported bool

	// afterLeak means that an operator has asked for all older passwords to end at once.
	afterLeak bool
	// sessionsErr is why a rotation after a leak could not end the sessions of its account.
	sessionsErr error
}

// Rotator connects static roles to the leader's loop, which keeps a timer for each and calls Run when Due says so.
func (rs *Roles) Rotator() backend.Rotator {
	return backend.Rotator{
		Timeout:  core.RotateTimeout,
		Paths:    staticRoles.Paths,
		Due:      staticDue,
		Run:      rs.runStatic,
		Describe: describeStatic,
	}
}

// staticDue implements backend.Rotator.Due for the static role at a path.
func staticDue(req *backend.Request, path string) (backend.Due, error) {
	r, err := staticRoles.Get(req.Store, strings.TrimPrefix(path, staticRoles.Prefix))
	if r == nil {
		return backend.Due{}, err
	}
	return r.due(req), nil
}

// describeStatic returns a role's entry in sys/rotations.
func describeStatic(req *backend.Request, path string) (*backend.RotatedAccount, error) {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	r, err := staticRoles.Get(req.Store, name)
	if r == nil {
		return nil, err
	}

	account := r.Schedule.Describe(req.Now)
	account.Role = name
	account.Usernames = r.Usernames
	account.RotatePath = "rotate-role/" + name
	account.Next = r.nextRotation(req.Now)
	account.Overlap = r.Overlap

	// The time of a takeover is not that of a rotation.
	if !r.TakenOver {
		account.Last = r.lastChange()
	}

	if r.Former != nil {
		account.OverlapEnds = r.Former.Until
	}
	return account, nil
}

// runStatic does what is due for a role. It reads the role under its lock, since a request may have done the work meanwhile.
func (rs *Roles) runStatic(ctx context.Context, round *backend.Round, path string) error {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	return rs.statics.Do(ctx, round.Mount.ID, name, func() error {
		r, err := staticRoles.Get(round.Store, name)
		if r == nil {
			return err
		}

		s := &staticRun{req: round.Request, name: name, role: r, allowed: round.Allowed}
		return rs.withServer(ctx, s, s.doWhatIsDue)
	})
}

// withServer runs fn with the pool of the role's connection. fn may run more than once (see core.Pools.Use).
func (rs *Roles) withServer(ctx context.Context, s *staticRun, fn func(context.Context) error) error {
	err := rs.pools.Use(ctx, s.req.Store, core.PoolKey{Mount: s.req.Mount.ID, Name: s.role.Connection}, func(p *core.Pool) error {
		s.pool = p
		s.family = rs.familyOf(s)
		return fn(ctx)
	})
	return core.MissingIsInvalid(err)
}

// doWhatIsDue takes the role through the phase that it is in.
func (s *staticRun) doWhatIsDue(ctx context.Context) error {
	o := s.observe()
	p := s.role.phase(o.now, o.lineage)
	err := s.follow(ctx, p, o)

	// The mount's status shows the last call of each connection. A rotation has recorded itself there, and package redisusers records
	// its polls.
	if s.reported || o.server.polled {
		return err
	}

	// Other work is recorded if it shows whether the server works. A role that is idle, or has no password to try, may have made no call.
	serverWorks := err == nil && p != idle && s.role.knowsPassword()
	if serverWorks || isServerFailure(err) {
		s.req.ReportCheck(ctx, core.Connections.Prefix+s.role.Connection, err)
	}
	return err
}

// isServerFailure reports whether err is from a call that the server has failed, as opposed to one that it has deliberately refused.
func isServerFailure(err error) bool {
	e, _ := errors.AsType[*lease.Error](err)
	fromCall := e != nil && e.Code == lease.Upstream && e.Err != nil
	return fromCall && !backend.IsRefusal(err)
}

// observe returns what is known without a call to the server.
func (s *staticRun) observe() observation {
	return observation{name: s.name, lineage: s.req.Lineage(), now: s.req.CurrentTime(), server: s.family.strategy()}
}

// follow does what plan says, up to its last step for a phase. A step that leads to another phase calls follow again.
func (s *staticRun) follow(ctx context.Context, p phase, o observation) error {
	for {
		o.now = s.req.CurrentTime()
		next := s.role.plan(p, o)
		s.advise(next.advice)

		if next.do.isLast() {
			return s.doLastStep(ctx, next, o)
		}

		done, err := s.addResult(ctx, next.do, &o)
		if done {
			return err
		}
	}
}

// addResult carries out an action that is not a last step, and adds its result to o. done means that the phase ends here all the same.
func (s *staticRun) addResult(ctx context.Context, do action, o *observation) (done bool, err error) {
	r := s.role
	switch do {
	case tryCurrent:
		o.current = s.tryLogin(ctx, r.Current)

	case tryPending:
		o.pending = s.logIn(ctx, "log in with the new password", r.Pending.Credential, allowLoginRemedy)

	case tryFormer:
		o.former = s.tryLogin(ctx, r.Former.Credential)

	case askIfServerChanged:
		// A rotation plans this check for checkAfter later, so CheckAt normally tells when the rotation took place.
		rotatedAt := r.CheckAt.Add(-checkAfter)
		changed, err := s.family.serverChangedSince(ctx, rotatedAt)
		if err != nil {
			return true, err
		}
		o.askedIfChanged = true
		o.serverChanged = changed

	case resetCurrent:
		o.reset = s.resetCurrent(ctx)

	case repairCurrent:
		o.reset, o.current = s.repairCurrent(ctx)

	case checkRestored:
		// If the check replaces the password, the operator has got the rotation that was requested.
		before := r.Current
		err := s.follow(ctx, restored, s.observe())
		if err != nil || r.Current != before {
			return true, err
		}
		o.preparation = checkRestored

	case cutOverlap:
		// This changes the role only in memory. The phase overlapOver stores it through commitFunc, right before it changes the server.
		// So if that change fails, the leader's loop retries it at once. After a failure before the commit, as at a server that is
		// down, the earlier end is stored only if this request goes on to another write.
		r.Former.Until = min(r.Former.Until, o.requestedAt)
		o.cutErr = s.follow(ctx, overlapOver, s.observe())
		o.preparation = cutOverlap
	}
	return false, nil
}

// doLastStep carries out the step that ends a phase.
func (s *staticRun) doLastStep(ctx context.Context, last step, o observation) error {
	r := s.role
	switch last.do {
	case rotate:
		return s.rotate(ctx, last.username, o.skipOverlap)

	case replaceRefused:
		// Ending the overlap would put the refused password in force, or close the account that clients use.
		r.Former = nil
		return s.rotate(ctx, last.username, o.skipOverlap)

	case replacePassword, addPassword:
		return s.send(ctx, o.next, last)

	case promotePending:
		return s.promotePending(ctx, o.now.Add(checkAfter))

	case promoteUnchecked:
		return s.promotePending(ctx, never)

	// In these two cases, the server's error tells the caller more than one of the write would.
	case dropPending:
		_ = s.update(ctx, func(r *staticRole) { r.Pending = nil })
		return last.err

	case confirmPending:
		r.Pending.Confirmed = true
		_ = s.save(ctx)
		return last.err

	case beginOverlap:
		r.beginRestoredOverlap(o.now)
		return s.confirmCurrent(ctx, o)

	case confirmCurrent:
		return s.confirmCurrent(ctx, o)

	// An account that an administrator has disabled may well have the right password.
	case reportRefusal:
		disabled := s.family.isDisabled(ctx, r.Current.Username)
		return s.update(ctx, func(r *staticRole) {
			r.Refused = !disabled
			r.CheckAt = never
		})

	case closeAccount:
		return s.endOverlap(ctx, s.family.closeAccount)

	case discardPassword:
		return s.endOverlap(ctx, s.family.discardPassword)

	default: // stop
		return last.err
	}
}

// confirmCurrent records that the current password is in force, which ends the phases restored and checkDue.
func (s *staticRun) confirmCurrent(ctx context.Context, o observation) error {
	r := s.role
	r.Lineage = o.lineage
	r.CheckAt = never
	r.Moved = false
	r.Refused = false
	r.Unchecked = r.Unchecked && o.current.refused
	return s.save(ctx)
}

// tryLogin logs in with a password that may well be refused, so the error of a refusal names no remedy.
func (s *staticRun) tryLogin(ctx context.Context, c dialect.Credential) result {
	return s.logIn(ctx, "try the password", c, noRemedy)
}

// logIn opens a new connection with a credential. doing begins the error's message, and refusalRemedy ends it if the login is refused. An
// unknown password is not sent, and its result has neither ok nor err.
func (s *staticRun) logIn(ctx context.Context, doing string, c dialect.Credential, refusalRemedy string) result {
	if c.Password == unknownPassword {
		return result{tried: true}
	}

	err := s.pool.Accepts(ctx, c)
	describe := func(doing string, err error) *lease.Error { return s.loginFailure(doing, err, refusalRemedy) }
	return s.resultOf(doing, err, describe)
}

// resultOf classifies the error of a call for plan. describe turns it into an error for the caller of the API.
func (s *staticRun) resultOf(doing string, err error, describe func(doing string, err error) *lease.Error) result {
	if err == nil {
		return result{tried: true, ok: true}
	}

	class := s.pool.Dialect.Classify(err)
	return result{
		tried:   true,
		err:     describe(doing, err),
		refused: class.Login,
		absent:  errors.Is(err, dialect.ErrAbsent),
		final:   class.Permanent || dialect.NeedsOperator(s.pool.Dialect, err),
	}
}

// advise adds texts to the advice for the response, except those that are empty or in it already.
func (s *staticRun) advise(texts ...string) {
	for _, text := range texts {
		if text != "" && !slices.Contains(s.advice, text) {
			s.advice = append(s.advice, text)
		}
	}
}

// errRoleChanged is the error of an update if somebody else has stored the role since it was read.
var errRoleChanged = lease.Errorf(lease.Conflict, "the static role was changed at the same time: read it, then try again")

// save stores the role as it is now.
func (s *staticRun) save(ctx context.Context) error { return s.update(ctx, func(*staticRole) {}) }

// update stores the role with a change, unless somebody else has stored it since it was read. It always writes to the log, so success
// also proves that this node still leads. After an error, s.role is without the change.
func (s *staticRun) update(ctx context.Context, change func(*staticRole)) error {
	next := *s.role
	change(&next)

	// A counter would not do as the revision: it could not tell a role from a deleted one of the same name.
	salt, err := naming.RandomText(s.req.Random, revisionSaltLen)
	if err != nil {
		return err
	}
	next.Revision = fmt.Sprintf("%.16x", sha256.Sum256([]byte(s.role.Revision+salt)))

	err = staticRoles.Update(ctx, s.req.Store, s.name, func(inStore *staticRole, _ bool) error {
		if inStore.Revision != s.role.Revision {
			return errRoleChanged
		}
		*inStore = next
		return nil
	})
	if err != nil {
		return err
	}

	*s.role = next
	return nil
}

// commitFunc returns a dialect.PasswordChange.Commit that stores the role with p, which may be nil, as its pending password. The dialect
// calls it right before it changes the server, and changes nothing if it fails.
func (s *staticRun) commitFunc(ctx context.Context, p *pending) func() error {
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

// uncommitted marks an error with which Leasehold itself has stopped a change. It says nothing about the server.
type uncommitted struct{ error }
