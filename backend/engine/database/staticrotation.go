package database

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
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
//  1. The new password is committed as pending, while the account is locked at the server (see passwordChange).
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

func (b *Backend) staticRotator() backend.Rotator {
	return backend.Rotator{
		Timeout: rotateTimeout,
		Paths: func(store backend.Store) ([]string, error) {
			names, err := staticRoles.Names(store)
			for i, name := range names {
				names[i] = staticRoles.Prefix + name
			}
			return names, err
		},
		Due: func(req *backend.Request, path string) (backend.Due, error) {
			r, err := staticRoles.Get(req.Store, strings.TrimPrefix(path, staticRoles.Prefix))
			if r == nil {
				return backend.Due{}, err
			}
			return r.due(req), nil
		},
		Run: b.runStatic,
	}
}

func (b *Backend) runStatic(ctx context.Context, round *backend.Round, path string) error {
	name := strings.TrimPrefix(path, staticRoles.Prefix)
	done, err := b.statics.Lock(ctx, round.Mount.ID, name)
	if err != nil {
		return err
	}
	defer done()
	r, err := staticRoles.Get(round.Store, name)
	if r == nil {
		return err
	}
	s := &staticRotation{req: round.Request, name: name, role: r, allowed: round.Allowed}
	return b.withServer(ctx, s, s.doWhatIsDue)
}

// withServer runs fn with the pool of the role's connection.
func (b *Backend) withServer(ctx context.Context, s *staticRotation, fn func(context.Context) error) error {
	return missingIsInvalid(b.pools.use(ctx, s.req.Store, poolKey{s.req.Mount.ID, s.role.Connection}, func(p *pool) error {
		s.pool = p
		return fn(ctx)
	}))
}

func (s *staticRotation) doWhatIsDue(ctx context.Context) error {
	r, now := s.role, s.req.CurrentTime()
	switch {
	case r.Lineage != s.req.Lineage():
		return s.reportAsCheck(ctx, s.checkAfterRestore)
	case r.unfinished():
		return s.rotate(ctx, r.idleUsername(), false)
	case r.Former != nil && r.Former.Until <= now:
		return s.reportAsCheck(ctx, s.retire)
	case r.Former == nil && r.Schedule.IsDue(now):
		return s.rotate(ctx, r.idleUsername(), false)
	case r.CheckAt == 0 || r.CheckAt > now || r.Schedule.Paused:
		return nil
	case r.enforced(s.req.Lineage()):
		return s.reportAsCheck(ctx, s.checkForFailover)
	}
	return s.reportAsCheck(ctx, s.checkAfterMove)
}

// reportAsCheck runs work other than a rotation, and records it as the connection's last call if it shows whether the server works.
func (s *staticRotation) reportAsCheck(ctx context.Context, work func(context.Context) error) error {
	err := work(ctx)
	if s.pool.dialect == redisKind { // the comparison of its nodes is recorded each second
		return err
	}
	own, _ := errors.AsType[*lease.Error](err)
	succeeded := err == nil && s.role.Current.Password != "" // without a password there is nothing to try
	failed := own != nil && own.Code == lease.Upstream && own.Err != nil && !backend.IsRefusal(err)
	if !s.reported && (succeeded || failed) {
		s.req.ReportCheck(ctx, connections.Prefix+s.role.Connection, err)
	}
	return err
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
	change, err := s.change(next.credential)
	if err != nil {
		return err
	}
	change.retain = next.Beside && next.Username == r.Current.Username
	switch {
	case !change.retain:
		change.retain = !next.SkipOverlap && slices.ContainsFunc(r.Statements, retainClause.MatchString)
	case s.pool.dialect == redisKind:
	case r.Current.Password != "" && !s.refuses(ctx, r.Current):
		change.current = r.Current.Password
	case repeated && next.Password == r.Pending.Password: // retaining twice would push out the password that clients hold
		err := s.pool.accepts(ctx, s.pool.conn, next.credential)
		if err == nil {
			return s.switchOver(ctx, true)
		} else if next.Confirmed || !s.pool.dialect.classify(err).login {
			return s.loginFailure("log in with the new password", err)
		}
	}
	sent := false
	change.commit = func() error {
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
	case change.effect == noEffect && !repeated:
		return s.abandon(ctx, failure)
	}
	return s.refused(ctx, failure, change.effect)
}

func (s *staticRotation) setPassword(ctx context.Context, change *passwordChange) error {
	err := s.pool.setPassword(ctx, change)
	for _, text := range change.advice {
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
		credential: credential{Username: username}, Since: s.req.CurrentTime(), Lineage: s.req.Lineage(),
		// Redis always gets the password beside the old one: otherwise a node that fails would leave no password that works at all.
		Beside: username != r.Current.Username || r.Overlap > 0 && len(r.Usernames) == 1 && !skips || s.pool.dialect == redisKind,
	}
	var err error
	if p := r.Pending; p != nil && !skipOverlap && p.Lineage == next.Lineage && s.pool.conn.checkPassword(p.Password, s.statements()) == nil {
		next = *p
	} else {
		next.Password, err = s.draw()
	}
	next.SkipOverlap = skips
	return &next, err
}

func (s *staticRotation) statements() script {
	statements, _ := s.pool.dialect.parse(forStatic, s.role.Statements) // change reports faulty ones
	return statements
}

func (s *staticRotation) draw() (string, error) {
	password, _, err := s.pool.conn.drawPassword(s.req, s.role.Policy, s.role.secrets(), s.statements())
	return password, err
}

// change returns the change that sets a password.
func (s *staticRotation) change(to credential) (*passwordChange, error) {
	change := &passwordChange{credential: to, secret: to.Password}
	statements, err := s.pool.dialect.parse(forStatic, s.role.Statements)
	if err == nil {
		err = s.pool.conn.checkPassword(to.Password, statements)
	}
	if err == nil && s.pool.conn.Authentication == scramSHA256 {
		change.secret, err = verifier(s.req.Random, to.Password)
	}
	if err == nil {
		change.steps, err = statements.render(map[string]string{"name": to.Username, "username": to.Username, "password": change.secret})
	}
	if s.drawn = append(s.drawn, to.Password, change.secret); err != nil {
		return nil, s.failure(forStatic.field(), &operatorError{err})
	}
	return change, nil
}

// switchOver makes the pending password the current one. checkLater is false if it cannot be tried from here.
func (s *staticRotation) switchOver(ctx context.Context, checkLater bool) error {
	next, now := *s.role, s.req.CurrentTime()
	if p := next.Pending; p.Beside || len(next.Usernames) > 1 {
		next.Former = &former{credential: credential{Username: next.otherUsername(p.Username)}, Until: now}
		if !p.SkipOverlap {
			next.Former.Until = now.Add(next.Overlap)
		}
		doubted := next.Lineage != p.Lineage || next.CheckAt != 0 && next.CheckAt <= now
		if next.Former.Username == next.Current.Username && !doubted {
			next.Former.Password = next.Current.Password
		}
	} else if f := next.Former; f != nil { // its overlap goes on, but the current password is no longer the restored one
		next.Former = &former{credential: f.credential, Until: f.Until}
	}
	next.show(next.Pending.credential, s.req)
	next.Schedule.Rotated(now)
	if next.TakenOver = false; checkLater {
		next.CheckAt = now.Add(checkAfter)
	}
	if err := next.save(ctx, s.req, s.name); err != nil {
		return err
	}
	*s.role = next
	return nil
}

// retire ends the overlap. A former account gets a password that nobody is told.
func (s *staticRotation) retire(ctx context.Context) error {
	r, commit := s.role, func() error { return s.commit(ctx) }
	oneAccount := r.Former.Username == r.Current.Username
	if !oneAccount {
		if err := s.closeAccount(ctx, r.Former.Username, commit); err != nil {
			return err
		}
	}
	change := &passwordChange{credential: r.Current, commit: commit}
	switch server, isRedis := s.pool.server.(*redisServer); {
	case isRedis && (oneAccount || r.Former.Password == ""): // after a restore, the current one of two users may have further passwords
		if err := s.discardAtRedis(ctx, server, change); err != nil {
			return s.failure("discard the old password", err)
		}
	case oneAccount:
		if err := s.discardSecond(ctx, change); err != nil {
			return err
		}
	}
	r.Former = nil
	return s.save(ctx)
}

// discardSecond ends the overlap of one MySQL account. A current password that is refused is not made the primary one: somebody
// may have replaced it.
func (s *staticRotation) discardSecond(ctx context.Context, change *passwordChange) error {
	r := s.role
	mayBeSecond := r.Former.Password == "" // as after a restore
	refused, err := s.tryCurrent(ctx)
	if err != nil && mayBeSecond && r.Schedule.Paused {
		return err
	}
	works := err == nil && !refused
	if works || err != nil && mayBeSecond { // a connection limit must not prolong the overlap
		change.current = r.Current.Password
	}
	change.keepCurrent = works && r.Former.Restored && r.Schedule.Paused // a paused role would not replace a password that it loses
	if err := s.pool.discardOldPassword(ctx, change); err != nil {
		return s.failure("discard the old password", err)
	}
	if !works && s.works(ctx, r.Former.credential) { // it is the primary one, so a failover has lost the rotation
		return s.replaceFormer(ctx)
	}
	if mayBeSecond && !refused && r.CheckAt == 0 { // MySQL may have refused to make the current password the primary one
		r.CheckAt = s.req.CurrentTime()
	}
	return nil
}

// replaceFormer sets the current password in place of the former one.
func (s *staticRotation) replaceFormer(ctx context.Context) error {
	change, err := s.change(s.role.Current)
	if err != nil {
		return err
	}
	change.commit = func() error { return s.commit(ctx) }
	if err := s.setPassword(ctx, change); err != nil {
		return s.failure("set the password again", err)
	}
	return nil
}

func (s *staticRotation) closeAccount(ctx context.Context, username string, commit func() error) error {
	password, err := s.draw()
	if err != nil { // a policy that is gone must not keep the account open
		password, err = newPassword(s.req.Random)
	}
	if err != nil {
		return err
	}
	change, err := s.change(credential{username, password})
	if err != nil {
		return err
	}
	if change.commit = commit; s.pool.dialect == redisKind {
		return s.closeRedisUser(ctx, change)
	}
	return s.closeSQLAccount(ctx, change)
}

// closeSQLAccount ends the sessions also after statements that have failed, if they may have changed the password.
func (s *staticRotation) closeSQLAccount(ctx context.Context, change *passwordChange) error {
	err := s.setPassword(ctx, change)
	if errors.Is(err, errAbsent) {
		return nil
	}
	var failure error
	if err != nil {
		failure = s.failure("replace the password of the former account", err)
	}
	switch {
	case err == nil:
	case change.effect == noEffect:
		return failure
	case change.effect == passwordChanged && s.isRefusal(err): // a retry would get no further
		text := "the former account " + change.Username + " has lost its password, but there was an error: " + messageOf(failure)
		s.req.LogWarning(staticRoles.Prefix+s.name, text)
		s.advise(text)
		failure = nil
	}
	for _, text := range change.advice {
		s.req.LogWarning(staticRoles.Prefix+s.name, text)
	}
	err = s.pool.endAccountSessions(ctx, change.Username)
	if left, ok := errors.AsType[*unattributed](err); ok {
		s.warnOfSession(change.Username, left)
	} else if err != nil && failure == nil {
		return s.failure("end the sessions of the former account", err)
	}
	return failure
}

// warnOfSession tells the log and the caller that a former account may have a session left.
func (s *staticRotation) warnOfSession(username string, left *unattributed) {
	text := "the former account " + username + " is disabled, but " + left.Error()
	s.req.LogWarning(staticRoles.Prefix+s.name, text)
	if left.inProgram {
		s.warnings = append(s.warnings, text)
	} else {
		s.advice = append(s.advice, text)
	}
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

// failure returns the error for the caller of the API.
func (s *staticRotation) failure(doing string, err error) *lease.Error {
	if own, ok := errors.AsType[*uncommitted](err); ok {
		if e, ok := errors.AsType[*lease.Error](own.error); ok {
			copied := *e
			return &copied
		}
		return &lease.Error{Code: lease.Unavailable, Message: doing + ": the rotation was interrupted", Err: own.error}
	}
	class := s.pool.dialect.classify(err)
	switch {
	case errors.Is(err, errAbsent) && class.reason == "":
		err = &operatorError{errors.New("the account does not exist: create it")}
	case errors.As(err, new(*waitError)):
		err = &operatorError{err}
	case class.login && class.reason == "" && strings.HasPrefix(doing, "log in"):
		err = &operatorError{errors.New("the server refuses it (" + class.code + "): the account must be allowed to log in from Leasehold")}
	}
	failure, _ := errors.AsType[*lease.Error](s.pool.failure(doing, err, append(s.role.secrets(), s.drawn...)...))
	return failure
}

// loginFailure is failure for a login with the role's own account. A response about that account, such as its limit of connections,
// does not count against the server.
func (s *staticRotation) loginFailure(doing string, err error) *lease.Error {
	failure := s.failure(doing, err)
	if class := s.pool.dialect.classify(err); failure.Err != nil && (class.atLimit || class.code != "" && !class.temporary) {
		failure.Err = backend.Refusal(failure.Err)
	}
	return failure
}

func errNotAllowed(role string) error {
	return lease.Errorf(lease.Internal, "%q is not an allowed role", role)
}
