package rotateroot

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// rootRotation gives a connection's account a new password that only Leasehold knows. Wherever it stops, the connection still works, and so
// do the others that share the account (see sharers.go):
//
//  1. The current password is determined, and the new one stored as a candidate. From now on, new connections try the confirmed
//     password first and then the candidates.
//  2. The password is changed at the server. From now on, new connections need the candidate. Open connections stay open, so
//     revocations in progress are not interrupted.
//  3. The new password is tested. If it does not work, the session of step 2 sets the old one again: a pooler with its own list of
//     passwords refuses the new one, and can no longer log in at the server with the old one.
//  4. The new password is stored as confirmed. The old one becomes a candidate, because a rotation by a former leader may have
//     changed the password at the server last.
//
// A rotation that stops after step 1 or 2 leaves a candidate, which does no harm.
type rootRotation struct {
	dialer     dial.Dialer
	dialect    dialect.Dialect
	own        *affectedConnection // the connection that is rotated
	statements dialect.Script      // its root_rotation_statements
	old, new   string              // the password that works at the start, and the one that replaces it
	secret     string              // replaces {{password}}: the new password or its verifier
	now        func() lease.Time

	session dialect.Session  // logged in with the old password, and open until the rotation ends
	account dialect.Identity // the account as the server sees it in that session

	// These are the other connections with the old password (see sharers.go).
	sharers    []*affectedConnection // use the same account
	lookalikes []*affectedConnection // use an account of the same name, at what seems to be another server
}

// run carries out the rotation. changed reports whether the server has the new password, or may have it.
func (r *rootRotation) run(ctx context.Context, req *backend.Request, ps *core.Pools) (advice []string, changed bool, err error) {
	if r.new, r.secret, err = r.own.conn.DrawPassword(req, "", r.own.conn.Passwords(), r.statements); err != nil {
		return nil, false, err
	}

	if r.session, r.old, err = r.own.conn.LogInWithAny(ctx, r.dialer); err != nil {
		return nil, false, r.failure("connect with the root password", err)
	}
	defer r.session.Close()

	// These checks change nothing, so a refusal leaves nothing to undo.
	if err := r.identify(ctx); err != nil {
		return nil, false, r.failure("rotate the root password", err)
	}
	if advice, err = r.findSharers(ctx, req); err != nil {
		return nil, false, err
	}
	if err := r.checkOwnAccount(ctx); err != nil {
		return nil, false, err
	}

	if err := r.replaceSavedPasswords(ctx); err != nil {
		return nil, false, err
	}
	if err := r.propose(ctx, ps); err != nil {
		return nil, false, err
	}

	// A failover may lose the change, so the servers of these connections are watched afterwards.
	for _, ac := range r.ownAndSharers() {
		defer ps.OnWrite(core.PoolKey{Mount: ac.mount.ID, Name: ac.name})
	}

	// A caller who leaves must not prevent the test and the rollback.
	ctx = context.WithoutCancel(ctx)
	changed, ofChange, failure := r.change(ctx)
	if failure != nil {
		return nil, !r.rollBack(ctx, changed, failure), failure
	}

	// If the connection no longer leads to the account, it cannot keep the new password, so the old one is set again.
	ctx, cancel := context.WithTimeout(ctx, core.RotateTimeout)
	defer cancel()
	if err := r.own.update(ctx, r.confirm); errors.Is(err, errReplaced) {
		failure := lease.Errorf(lease.Conflict, "connection %q was deleted or given another account during the rotation", r.own.name)
		return nil, !r.rollBack(ctx, true, failure), failure
	} else if err != nil {
		return nil, true, err
	}
	return slices.Concat(advice, ofChange, r.confirmSharers(ctx)), true, nil
}

// identify finds out whose password would be changed, and returns an error if the change could lock somebody out.
func (r *rootRotation) identify(ctx context.Context) (err error) {
	if r.account, err = r.session.Identify(ctx); err != nil {
		return err
	}

	// The default statement changes the password of the session's account, which must then be the connection's own.
	if r.statements.Empty() && !r.loggedInAsItself() {
		return &dialect.OperatorError{Err: errors.New("the server sees the session under a different account than the connection's, " +
			"as behind a pooler with a fixed user: rotate through a direct connection to the server")}
	}

	// The server does not have the new password yet, so a pooler that accepts it does not check passwords.
	if r.account.Pooled && r.own.conn.TestPassword(ctx, r.dialer, r.new) == nil {
		return &dialect.OperatorError{Err: errors.New("a pooler accepts any password and logs in at the server with its own, " +
			"which a rotation would make useless: let the pooler ask the server (PgBouncer: auth_query)")}
	}
	return nil
}

// loggedInAsItself reports whether the server sees the session under the account that the connection names.
func (r *rootRotation) loggedInAsItself() bool { return logsInAs(r.account, r.own.conn.User()) }

// ownAndSharers returns the connections that need the new password.
func (r *rootRotation) ownAndSharers() []*affectedConnection {
	return append([]*affectedConnection{r.own}, r.sharers...)
}

// propose stores the new password as a candidate. The current one becomes the confirmed one, because repeated failed rotations
// could otherwise remove it from the candidates.
func (r *rootRotation) propose(ctx context.Context, ps *core.Pools) error {
	for _, ac := range r.ownAndSharers() {
		err := ac.update(ctx, func(c *core.Connection) {
			c.Promote(r.old)
			c.AddCandidate(r.new)
			c.NoteDrawn(r.new)
		})
		if err != nil {
			r.withdraw(ctx)
		}

		// The store refuses the write of a sharer with these codes if its mount is being disabled or moved.
		switch code := lease.CodeOf(err); {
		case errors.Is(err, errReplaced), ac != r.own && (code == lease.NotFound || code == lease.Conflict):
			return lease.Errorf(lease.Conflict, "%s needs the new password, but is being changed, moved or disabled: rotate afterwards", ac)
		case err != nil:
			return err
		}

		// The next call gets a pool that tries the candidate too.
		ps.Drop(core.PoolKey{Mount: ac.mount.ID, Name: ac.name})
	}
	return nil
}

// change changes the password at the server and tests it. After an error, changed reports whether the server may have it.
func (r *rootRotation) change(ctx context.Context) (changed bool, advice []string, failure *lease.Error) {
	ctx, cancel := context.WithTimeout(ctx, core.RotateTimeout)
	defer cancel()

	// The statements need the name that the server knows, without a suffix for a pooler or a managed server.
	name := r.own.conn.Username
	if r.loggedInAsItself() {
		name = r.account.Name
	}
	steps, err := r.statements.Render(map[string]string{"name": name, "username": name, "password": r.secret})
	if err == nil {
		changed, advice, err = r.session.Change(ctx, steps, r.secret)
	}
	if err != nil {
		return changed, nil, r.failure("rotate the root password", err)
	}

	// A sharer fails the rotation only if it could log in before and is refused now. It may be unreachable for reasons of its own.
	for _, ac := range r.ownAndSharers() {
		err := ac.conn.TestPassword(ctx, r.dialer, r.new)
		switch {
		case err != nil && ac == r.own:
			return true, nil, r.failure("connect with the new root password", err)
		case ac.worked && r.dialect.Classify(err).Login:
			return true, nil, r.failure("connect "+ac.String()+" with the new root password", err)
		}
	}
	return true, advice, nil
}

// rollBack undoes a failed rotation, and adds to the message of failure how that went. It reports whether the old password is sure to work.
// changed says whether the server may have the new password.
func (r *rootRotation) rollBack(ctx context.Context, changed bool, failure *lease.Error) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), core.RotateTimeout)
	defer cancel()

	if changed && r.restore(ctx) != nil {
		failure.Message += "; the server may have the new password, so both are kept: rotate again"
		return false
	}
	if changed {
		failure.Message += "; the old password was set again"
	}
	if changed && r.account.Pooled {
		failure.Message += ". A pooler with its own list of passwords (PgBouncer: auth_file) must ask the server instead (auth_query)"
	}

	r.withdraw(ctx)
	return true
}

// restore sets the old password again, through the rotation's session if possible.
func (r *rootRotation) restore(ctx context.Context) error {
	if !r.loggedInAsItself() {
		return errors.New("the password of the session's account is not known")
	}

	if r.session.Restore(ctx) == nil {
		return nil
	}

	// If the session is lost, a pooler may still let a new one in with the old password. Closing the first one releases its lock.
	r.session.Close()
	s, err := r.dialect.LogIn(ctx, r.dialer, r.own.conn.Settings(), r.old)
	if err != nil {
		return err
	}
	defer s.Close()

	// The password must be set at the server that was changed, and the address may lead to another one by now.
	if account, err := s.Identify(ctx); err != nil || !sameAccount(account, r.account) || account.Pooled != r.account.Pooled {
		return errors.Join(err, errors.New("another server responds"))
	}
	return s.Restore(ctx)
}

// withdraw removes the new password from the candidates, when it is not in force. It ignores errors, since one that stays does no harm.
func (r *rootRotation) withdraw(ctx context.Context) {
	for _, ac := range r.ownAndSharers() {
		_ = ac.update(ctx, func(c *core.Connection) {
			c.Candidates = slices.DeleteFunc(c.Candidates, func(password string) bool { return password == r.new })
		})
	}
}

// confirm makes the new password the confirmed one of c, and moves its schedule on. It also replaces a password that was written meanwhile,
// since the server has the new one.
func (r *rootRotation) confirm(c *core.Connection) {
	c.Promote(r.new)
	c.Schedule.Rotated(r.now())
}

// failure returns the error for the caller of the API.
func (r *rootRotation) failure(doing string, err error) *lease.Error {
	return r.own.conn.Failure(doing, err, r.new, r.secret)
}
