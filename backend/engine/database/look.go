package database

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// identifyTimeout limits the login and the first query of a look, and compareTimeout each of its later steps.
	identifyTimeout = 2 * dialect.ConnectTimeout
	compareTimeout  = 30 * time.Second
	// changeSettles is when logins are compared a second time after a change of server: what the former one has confirmed may reach the
	// log later.
	changeSettles = time.Minute
	// unidentifiedRun is how long a run is taken to last at a server that refuses to identify itself.
	unidentifiedRun = 10 * time.Minute
	// unidentified begins the ID of such a run.
	unidentified = "unidentified since "
)

// look asks the server of one connection which run of it responds. If that has changed, it compares the server with Leasehold's state,
// and stores what differs. It changes nothing at the server. Its caller has the turn at the host.
type look struct {
	*backend.Round
	engine *Backend
	name   string // of the connection
	began  lease.Time

	requested    bool // by an operator: the logins are compared in any case
	tryAll       bool // every static password is tried, also one that was refused
	tryPaused    bool // the passwords of paused roles are tried
	compareAgain bool // the logins are compared if some differed before

	// These are its results.
	login    loginOutcome
	runID    string // "" if the server did not respond, or is read-only
	compared bool
	logins   []loginDifference // if they were compared
	complete bool              // nothing is left to find out
	timedOut bool
}

// loginOutcome is what has become of a look's login with the connection's account.
type loginOutcome int

const (
	noResponse loginOutcome = iota
	serverFull
	accountRefused
	acceptedConfirmed // with the connection's confirmed password
	acceptedOther     // with one of its other passwords
)

func (l *look) key() poolKey { return poolKey{l.Mount.ID, l.name} }

func (l *look) warn(text string) { l.LogWarning(connections.Prefix+l.name, text) }

// run takes the look. Unless it is requested, a server that is down or read-only is no error: the calls that need it report that.
func (l *look) run(ctx context.Context) error {
	return l.engine.pools.use(ctx, l.Store, l.key(), func(p *pool) error {
		server, closeServer, err := l.connect(ctx, p)
		if server == nil {
			return err
		}
		defer closeServer()
		return l.compare(ctx, p, server)
	})
}

// connect returns a server at which it has found out the run, or nil. It opens a session of its own, since those of the pool may still
// lead to a former primary.
func (l *look) connect(ctx context.Context, p *pool) (server dialect.Replicated, closeServer func(), err error) {
	pooled, ok := p.Server.(dialect.Replicated)
	if !ok {
		l.complete = true
		return nil, nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()

	var own dialect.Server
	closeServer = func() {
		if own != nil {
			own.Close()
			own = nil
		}
	}
	var id, lastPassword string
	err = p.logInUnasked(func(password string) (err error) {
		closeServer()
		if own, err = p.openWith(l.engine, password); err != nil {
			return &dialect.ConnectError{Err: err}
		}
		server, lastPassword = own.(dialect.Replicated), password
		id, err = server.RunID(ctx)
		return err
	})

	class := p.dialect.Classify(err)
	switch {
	case class.AtLimit:
		l.login = serverFull
	case class.Login:
		l.login = accountRefused
	case err != nil && (refusesConnection(class, err) || class.Code == ""):
		l.login = noResponse
	case lastPassword == p.conn.Password:
		l.login = acceptedConfirmed
	default:
		l.login = acceptedOther
	}

	// A full server can still be asked through the session that is kept there.
	if l.login == serverFull && l.engine.watches.keepsSession(l.key()) {
		server = pooled
		id, err = pooled.RunID(ctx)
	}

	l.timedOut = errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil
	if l.runID, err = l.interpret(p, id, err); l.runID == "" {
		closeServer()
		return nil, nil, err
	}
	return server, closeServer, nil
}

// openWith returns a server that logs in with one password only, and does all its work in one session.
func (p *pool) openWith(b *Backend, password string) (dialect.Server, error) {
	settings := p.conn.settings()
	settings.Password, settings.Passwords = password, []string{password}
	settings.MaxIdle = 1
	settings.Replicas = nil
	return p.dialect.Open(b.dialer, settings)
}

// interpret turns the result of dialect.Replicated.RunID into the ID of a run, or into the error that an operator should see.
func (l *look) interpret(p *pool, id string, err error) (string, error) {
	class := p.dialect.Classify(err)
	needsOperator := class.Login || dialect.NeedsOperator(p.dialect, err)
	switch {
	case class.WrongPassword:
		return "", fmt.Errorf(`%s: write its password, or try again with "leasehold write -f %sreset/%s"`,
			dialect.Cause(p.dialect, err), l.Mount.Path, l.name)
	case needsOperator && !refusesConnection(class, err): // it has refused the query
		since := l.began.Std().UTC().Truncate(unidentifiedRun)
		return unidentified + since.Format(time.RFC3339) + " at " + p.conn.address(), nil
	case needsOperator, err != nil && l.requested:
		return "", p.conn.failure("connect", err)
	case id == "" && l.requested:
		return "", errors.New("the server is read-only")
	}
	return id[:min(len(id), dialect.MaxText)], nil
}

// compare brings the connection's record up to date. What is left to find out is stored too, so any leader can go on.
func (l *look) compare(ctx context.Context, p *pool, server dialect.Replicated) error {
	record, err := loadServerRecord(l.Store, l.name)
	if err != nil {
		return err
	}
	stored := *record
	save := func() error {
		// During a hold, an operator may look at a state that is not in force yet.
		if reflect.DeepEqual(stored, *record) || l.Allowed() != nil {
			return nil
		}
		stored = *record
		return serverRecords.Put(ctx, l.Store, l.name, record)
	}

	if err := l.noteRun(ctx, record); err != nil {
		return err
	}
	switch {
	case l.login == acceptedConfirmed:
		record.RefusedRoot = ""
	case l.login == acceptedOther && (l.requested || !slices.Equal(record.Runs, stored.Runs)):
		record.RefusedRoot = digest(p.conn.Password)
	}

	// A leader that cannot store anything must not go on, or it would try the same passwords at each look.
	if err := save(); err != nil {
		return err
	}

	var loginsErr error
	if l.requested || record.needsComparison(l.began) || (l.compareAgain && record.Logins != loginCounts{}) {
		loginsErr = l.recordLogins(ctx, p, server, record)
	}
	staticErr := l.checkStaticRoles(ctx, p, record)
	if err := save(); err != nil {
		return err
	}

	l.complete = loginsErr == nil && staticErr == nil && len(record.Untried) == 0
	return errors.Join(loginsErr, staticErr)
}

// noteRun records a change of server, and what has to be found out after it.
func (l *look) noteRun(ctx context.Context, record *serverRecord) error {
	first := len(record.Runs) == 0
	if !first && record.Runs[0] == l.runID {
		return nil
	}

	// A run that is back so soon shows a load balancer, behind which the static passwords are tried only once at each server.
	if slices.Contains(record.Runs, l.runID) && l.began.Sub(record.Since) < recentWrite {
		record.Balanced = true
	}

	// Of a server that does not identify itself, and of the very first one, nothing says that it has started again.
	if !first && record.isNew(l.runID) && !strings.HasPrefix(l.runID, unidentified) {
		record.Started = l.began
		l.warn("the database has restarted or failed over, so its logins and static roles are checked for lost changes")
		if err := l.doubtStaticRoles(ctx, record); err != nil {
			return err
		}
	}
	if !first {
		l.engine.pools.drop(l.key())
	}

	record.Runs = record.Runs.with(l.runID)
	record.Since = l.began
	record.Compared = never
	return nil
}

// recordLogins compares the logins, and counts those that an operator must see to.
func (l *look) recordLogins(ctx context.Context, p *pool, server dialect.Replicated, record *serverRecord) (err error) {
	if l.logins, err = l.compareLogins(ctx, p, server, record.Ended); err != nil {
		return err
	}
	l.compared = true

	var counts loginCounts
	record.Ended = nil
	for _, login := range l.logins {
		counts.add(login)
		if login.kind == backend.EndedLogin && login.works() && len(record.Ended) < maxRememberedLogins {
			record.Ended = append(record.Ended, endedLogin{Name: login.Name, LeaseID: login.leaseID, Role: login.role})
		}
	}
	if counts != record.Logins && counts != (loginCounts{}) && !l.requested {
		l.warn("the database's logins differ from the leases: finish any restore or replay first, " +
			"then run leasehold lease reconcile " + l.Mount.Path)
	}
	record.Logins = counts

	// Later comparisons need not be recorded, which would cost an entry in the log each.
	if !record.isSettled() && (record.Compared == never || l.began.Sub(record.Since) >= changeSettles) {
		record.Compared = l.began
	}
	return nil
}
