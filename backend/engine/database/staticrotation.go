package database

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

const (
	// maxStaticCalls limits the calls for static roles that run or wait.
	maxStaticCalls = 4096
	// checkAfter is when a new password is tried once more: a failover may have lost it, and on a cluster without locks, a late call
	// of a deposed leader may have replaced it.
	checkAfter = time.Minute
)

// staticRotation works on one static role, under its lock. Wherever a rotation stops, the next attempt or the next leader goes on:
//
//  1. The new password is committed as pending, while the account is locked at the server (see dialect.PasswordChange).
//  2. The server gets it. While the outcome is unknown, this is repeated with the same password. A refusal drops it (see refused).
//  3. It is proved by a login, and becomes the current one. If the password before it still works, that becomes the former one.
//  4. When the overlap ends, the former password is made invalid, and then forgotten.
type staticRotation struct {
	req    *backend.Request
	name   string
	role   *staticRole
	pool   *pool
	drawn  []string // further texts that no error may contain
	advice []string
	// warnings change the status of the response, unlike advice.
	warnings []string
	reported bool // a rotation was attempted, and is the connection's last call
	// allowed returns an error if the server must not be changed now.
	allowed func() error
}

// rotate gives an account a new password or goes on with the pending one, and reports the outcome.
func (s *staticRotation) rotate(ctx context.Context, username string, skipOverlap bool) error {
	err := s.replace(ctx, username, skipOverlap)
	s.reported = true
	s.req.ReportRotation(ctx, backend.Rotation{Path: staticRoles.Prefix + s.name, Role: s.name, Account: username, Err: err,
		Connection: connections.Prefix + s.role.Connection, Warnings: s.advice})
	if f := s.role.Former; err == nil && f != nil && f.Until <= s.req.CurrentTime() {
		return s.retire(ctx)
	}
	return err
}

func (s *staticRotation) replace(ctx context.Context, username string, skipOverlap bool) error {
	r := s.role
	if !s.pool.conn.allows(s.name) {
		return errNotAllowed(s.name)
	}
	repeated := r.Pending != nil
	next, err := s.nextPassword(username, skipOverlap)
	if err != nil {
		return err
	}
	change, err := s.change(next.Credential)
	if err != nil {
		return err
	}
	change.Retain = next.Beside && next.Username == r.Current.Username
	switch {
	case !change.Retain:
		retainer, ok := s.pool.dialect.(dialect.Retainer)
		change.Retain = ok && !next.SkipOverlap && retainer.Retains(r.Statements)
	case s.pool.dialect.Traits().Passwords == dialect.ManyPasswords: // none is pushed out
	case r.Current.Password != "" && !s.refuses(ctx, r.Current):
		change.Current = r.Current.Password
	case repeated && next.Password == r.Pending.Password: // retaining twice would push out the password that clients hold
		err := s.pool.Accepts(ctx, next.Credential)
		if err == nil {
			return s.switchOver(ctx, true)
		} else if next.Confirmed || !s.pool.dialect.Classify(err).Login {
			return s.loginFailure("log in with the new password", err)
		}
	}
	sent := false
	change.Commit = func() error {
		before := r.Pending
		r.Pending = next
		if err := s.commit(ctx); err != nil {
			r.Pending = before
			return err
		}
		sent = true
		return nil
	}
	err = s.setPassword(ctx, change)
	if err == nil {
		return s.prove(ctx)
	}
	failure := s.failure("set the new password", err)
	switch {
	case !sent || !s.isRefusal(err):
		return failure
	case change.Effect == dialect.NoEffect && !repeated:
		return s.abandon(ctx, failure)
	}
	return s.refused(ctx, failure, change.Effect)
}

func (s *staticRotation) setPassword(ctx context.Context, change *dialect.PasswordChange) error {
	err := s.pool.SetPassword(ctx, change)
	for _, text := range change.Advice {
		s.advise(text)
	}
	return err
}

// advise adds a warning, unless it is empty or has been given.
func (s *staticRotation) advise(text string) {
	if text != "" && !slices.Contains(s.advice, text) {
		s.advice = append(s.advice, text)
	}
}

// nextPassword returns the pending password, or a new one. One from before a restore may have been shown and replaced since,
// one that does not fit the statements as they are now could never be sent, and after a leak none that is stored can be trusted.
func (s *staticRotation) nextPassword(username string, skipOverlap bool) (*pending, error) {
	r := s.role
	skips := skipOverlap || r.Pending != nil && r.Pending.SkipOverlap
	next := pending{
		Credential: dialect.Credential{Username: username}, Since: s.req.CurrentTime(), Lineage: s.req.Lineage(),
		// Nodes always get the password beside the old one: otherwise one that fails would leave no password that works at all.
		Beside: username != r.Current.Username || r.Overlap > 0 && len(r.Usernames) == 1 && !skips || s.pool.nodes != nil,
	}
	var err error
	p := r.Pending
	if p != nil && !skipOverlap && p.Lineage == next.Lineage && s.pool.conn.checkPassword(p.Password, s.statements()) == nil {
		next = *p
	} else {
		next.Password, err = s.draw()
	}
	next.SkipOverlap = skips
	return &next, err
}

func (s *staticRotation) statements() dialect.Script {
	statements, _ := s.pool.dialect.Parse(dialect.ForStatic, s.role.Statements) // change reports faulty ones
	return statements
}

func (s *staticRotation) draw() (string, error) {
	password, _, err := s.pool.conn.drawPassword(s.req, s.role.Policy, s.role.secrets(), s.statements())
	return password, err
}

// change returns the change that sets a password.
func (s *staticRotation) change(to dialect.Credential) (*dialect.PasswordChange, error) {
	change := &dialect.PasswordChange{Credential: to, Secret: to.Password}
	statements, err := s.pool.dialect.Parse(dialect.ForStatic, s.role.Statements)
	if err == nil {
		err = s.pool.conn.checkPassword(to.Password, statements)
	}
	if err == nil {
		change.Secret, err = s.pool.conn.secretFor(s.req.Random, to.Password)
	}
	if err == nil {
		change.Steps, err = statements.Render(map[string]string{"name": to.Username, "username": to.Username, "password": change.Secret})
	}
	s.drawn = append(s.drawn, to.Password, change.Secret)
	if err != nil {
		return nil, s.failure(dialect.ForStatic.Field(), &dialect.OperatorError{Err: err})
	}
	return change, nil
}

// switchOver makes the pending password the current one. checkLater is false if it cannot be tried from here.
func (s *staticRotation) switchOver(ctx context.Context, checkLater bool) error {
	next, now := *s.role, s.req.CurrentTime()
	if p := next.Pending; p.Beside || len(next.Usernames) > 1 {
		next.Former = &former{Credential: dialect.Credential{Username: next.otherUsername(p.Username)}, Until: now}
		if !p.SkipOverlap {
			next.Former.Until = now.Add(next.Overlap)
		}
		doubted := next.Lineage != p.Lineage || next.CheckAt != 0 && next.CheckAt <= now
		if next.Former.Username == next.Current.Username && !doubted {
			next.Former.Password = next.Current.Password
		}
	} else if f := next.Former; f != nil { // its overlap goes on, but the current password is no longer the restored one
		next.Former = &former{Credential: f.Credential, Until: f.Until}
	}
	next.show(next.Pending.Credential, s.req)
	next.Schedule.Rotated(now)
	next.TakenOver = false
	if checkLater {
		next.CheckAt = now.Add(checkAfter)
	}
	if err := next.save(ctx, s.req, s.name); err != nil {
		return err
	}
	*s.role = next
	return nil
}

// commit comes before each change at the server.
func (s *staticRotation) commit(ctx context.Context) error {
	err := s.allowed()
	if err == nil {
		err = s.save(ctx)
	}
	if err != nil {
		return &uncommitted{err}
	}
	return nil
}

// uncommitted is an error of the cluster, which says nothing about the server.
type uncommitted struct{ error }

func (s *staticRotation) save(ctx context.Context) error { return s.role.save(ctx, s.req, s.name) }
