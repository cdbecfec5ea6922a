package sqlusers

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// identifyTimeout limits the login and the first query of a check.
	identifyTimeout = 2 * dialect.ConnectTimeout
	// changeSettles is how long after a change of server the logins are compared a second time. What the former server has confirmed may
	// reach the log only after the first comparison.
	changeSettles = time.Minute
	// unidentifiedRun is how long a run is taken to last at a server that refuses to identify itself.
	unidentifiedRun = 10 * time.Minute
	// unidentified is the prefix of the ID of such a run.
	unidentified = "unidentified since "
)

// serverCheck asks the server of one connection which run of it responds; a run is one server from its start to its end. If that has
// changed, it compares the server with Leasehold's state, and stores what differs. All that it changes at the server is in
// serverlockout.go. Its caller holds the lock of the host in Users.turns.
type serverCheck struct {
	*backend.Round
	users *Users
	name  string     // the name of the connection
	began lease.Time // when the check got that lock

	requested    bool // an operator has asked for it, so the logins are compared in any case
	tryAll       bool // the passwords of all static roles are due, also those that were refused
	tryPaused    bool // the passwords of paused roles are due
	compareAgain bool // the logins are compared if some differed before

	// These are its results.
	login    loginOutcome
	runID    string            // the run that has responded; empty if the server could not be asked, or is read-only
	compared bool              // the logins were compared with the leases
	logins   []loginDifference // the logins that differ, if they were compared
	complete bool              // nothing is left to find out
	timedOut bool              // the server did not respond in time
}

// loginOutcome is what has become of a check's login with the connection's account.
type loginOutcome int

const (
	noResponse        loginOutcome = iota // the login has failed, for another reason than the next two
	serverFull                            // the server or the account is at its limit of connections
	accountRefused                        // the server has refused the account, now or at the attempt that began a pause
	acceptedConfirmed                     // the server has accepted the connection's confirmed password
	acceptedOther                         // the server has accepted one of the connection's other passwords
)

func (c *serverCheck) key() core.PoolKey { return core.PoolKey{Mount: c.Mount.ID, Name: c.name} }

func (c *serverCheck) warn(text string) { c.LogWarning(core.Connections.Prefix+c.name, text) }

// run runs the check. Unless it is requested, a server that is down or read-only is no error: the calls that need it report that.
func (c *serverCheck) run(ctx context.Context) error {
	return c.users.pools.Use(ctx, c.Store, c.key(), func(p *core.Pool) error {
		server, closeServer, err := c.connect(ctx, p)
		if server == nil {
			return err
		}
		defer closeServer()
		return c.compare(ctx, p, server)
	})
}

// connect logs in and sets c.runID. It returns the server to use for the rest of the check, or nil if the run is not known. It opens a
// session of its own, since those of the pool may still lead to a former primary.
func (c *serverCheck) connect(ctx context.Context, p *core.Pool) (server dialect.SQLServer, closeServer func(), err error) {
	// There is nothing to check if the server is not of a kind that can lose changes.
	if p.SQL == nil {
		c.complete = true
		return nil, nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()

	var own dialect.SQLServer
	closeServer = func() {
		if own != nil {
			own.Close()
			own = nil
		}
	}

	// Each password gets a server of its own, so that it is known which one was accepted.
	var id, lastPassword string
	err = p.LogInUnasked(func(password string) (err error) {
		closeServer()
		if own, err = openWith(c.users.pools.Dialer, p, password); err != nil {
			return &dialect.ConnectError{Err: err}
		}
		server, lastPassword = own, password
		id, err = server.RunID(ctx)
		return err
	})

	// An error with a code that is not about the connection comes from the query, so the login itself has worked.
	class := p.Dialect.Classify(err)
	switch {
	case class.AtLimit:
		c.login = serverFull
	case class.Login:
		c.login = accountRefused
	case err != nil && (core.RefusesConnection(class, err) || class.Code == ""):
		c.login = noResponse
	case lastPassword == p.Conn.Password:
		c.login = acceptedConfirmed
	default:
		c.login = acceptedOther
	}

	// A full server can still be asked through the session that is kept there.
	if c.login == serverFull && c.users.watches.keepsSession(c.key()) {
		server = p.SQL
		id, err = p.SQL.RunID(ctx)
	}

	c.timedOut = errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil
	if c.runID, err = c.interpret(p, id, err); c.runID == "" {
		closeServer()
		return nil, nil, err
	}
	return server, closeServer, nil
}

// openWith returns a server that logs in with one password only, keeps one session open between its calls, and leaves the replicas out.
func openWith(dialer dial.Dialer, p *core.Pool, password string) (dialect.SQLServer, error) {
	settings := p.Conn.Settings()
	settings.Password, settings.Passwords = password, []string{password}
	settings.MaxIdle = 1
	settings.Replicas = nil

	opened, err := p.Conn.Kind().Open(dialer, settings)
	return opened.SQL, err
}

// interpret turns the result of dialect.SQLServer.RunID into the ID of a run, or into the error that an operator should see. It returns
// neither for a failure that only a requested check reports.
func (c *serverCheck) interpret(p *core.Pool, id string, err error) (string, error) {
	class := p.Dialect.Classify(err)
	needsOperator := class.Login || dialect.NeedsOperator(p.Dialect, err)
	switch {
	case class.WrongPassword:
		return "", fmt.Errorf(`%s: write its password, or try again with "leasehold write -f %sreset/%s"`,
			dialect.Cause(p.Dialect, err), c.Mount.Path, c.name)

	// The server has accepted the login, but refused the query. It gets an ID that changes at regular intervals, so that its logins are
	// still compared from time to time.
	case needsOperator && !core.RefusesConnection(class, err):
		since := c.began.Std().UTC().Truncate(unidentifiedRun)
		return unidentified + since.Format(time.RFC3339) + " at " + p.Conn.Address(), nil

	case needsOperator, err != nil && c.requested:
		return "", p.Conn.Failure("connect", err)

	case id == "" && c.requested:
		return "", errors.New("the server is read-only")
	}

	// The ID is the server's text and will be stored, so its length is limited.
	return id[:min(len(id), dialect.MaxText)], nil
}

// compare brings the connection's record up to date. What is left to find out is stored too, so any leader can go on.
func (c *serverCheck) compare(ctx context.Context, p *core.Pool, server dialect.SQLServer) error {
	record, err := loadServerRecord(c.Store, c.name)
	if err != nil {
		return err
	}

	stored := *record
	save := func() error {
		// Nothing is stored during the hold after a restore, when an operator may compare a state that is not in force yet.
		if reflect.DeepEqual(stored, *record) || c.Allowed() != nil {
			return nil
		}
		stored = *record
		return serverRecords.Put(ctx, c.Store, c.name, record)
	}

	if err := c.noteRun(ctx, record); err != nil {
		return err
	}

	// Another password than the confirmed one also works in the middle of a rotate-root. So that counts as a lost rotation only after a
	// change of server, or in a requested check.
	switch {
	case c.login == acceptedConfirmed:
		record.RefusedRoot = ""
	case c.login == acceptedOther && (c.requested || !slices.Equal(record.Runs, stored.Runs)):
		record.RefusedRoot = core.Digest(p.Conn.Password)
	}

	// A leader that cannot store anything must not go on, or it would try the same passwords at each check.
	if err := save(); err != nil {
		return err
	}

	var loginsErr error
	if c.requested || record.needsComparison(c.began) || (c.compareAgain && record.Logins != loginCounts{}) {
		loginsErr = c.recordLogins(ctx, p, server, record)
	}
	untried, staticErr := c.ofStaticRoles().TryPasswords(ctx, p, server, record.Untried)
	record.Untried = untried
	if err := save(); err != nil {
		return err
	}

	c.complete = loginsErr == nil && staticErr == nil && len(record.Untried) == 0
	return errors.Join(loginsErr, staticErr)
}

// noteRun records a change of server, and what has to be found out after it.
func (c *serverCheck) noteRun(ctx context.Context, record *serverRecord) error {
	first := len(record.Runs) == 0
	if !first && record.Runs[0] == c.runID {
		return nil
	}

	// A run that is back so soon is taken for a sign of a load balancer, behind which the static passwords are tried only once at each
	// server. That can be wrong: see "Known defects" in docs/internals/reliability.md.
	if slices.Contains(record.Runs, c.runID) && c.began.Sub(record.Since) < core.RecentWrite {
		record.Balanced = true
	}

	// Nothing shows a restart if this is the first run on record, or if the server does not identify itself.
	if !first && record.isNew(c.runID) && !strings.HasPrefix(c.runID, unidentified) {
		record.Started = c.began
		c.warn("the database has restarted or failed over, so its logins and static roles are checked for lost changes")
		if err := c.doubtStaticRoles(ctx, record); err != nil {
			return err
		}
	}

	// The sessions of the pool may still lead to the former server.
	if !first {
		c.users.pools.Drop(c.key())
	}

	record.Runs = record.Runs.with(c.runID)
	record.Since = c.began
	record.Compared = never
	return nil
}

// doubtStaticRoles notes what a new run of the server may have lost of the connection's static roles: their passwords must be tried, and
// the ends of their overlaps are in doubt.
func (c *serverCheck) doubtStaticRoles(ctx context.Context, record *serverRecord) (err error) {
	record.Untried, err = static.NamesAt(c.Store, c.name)
	if err != nil {
		return err
	}
	return c.ofStaticRoles().DoubtOverlapEnds(ctx)
}

// ofStaticRoles returns the part of the check that concerns static roles.
func (c *serverCheck) ofStaticRoles() *static.Check {
	return &static.Check{
		Round: c.Round, Roles: c.users.static, Connection: c.name, RunID: c.runID, Began: c.began,
		Requested: c.requested, TryAll: c.tryAll, TryPaused: c.tryPaused,
	}
}

// recordLogins compares the logins, disables those that a change of server has brought back, and counts what is left for an operator.
func (c *serverCheck) recordLogins(ctx context.Context, p *core.Pool, server dialect.SQLServer, record *serverRecord) (err error) {
	if c.logins, err = c.compareLogins(ctx, p, server, record.Ended); err != nil {
		return err
	}
	c.compared = true

	ended := c.loginsToLockOut(server, record)
	lockOutOwed := len(ended) > 0
	switch {
	// An operator's comparison changes nothing, so it leaves the lock-out to the next periodic check, and sees to it that there is one.
	case lockOutOwed && c.requested:
		p.NoteWrite()

	case lockOutOwed:
		err = c.lockOut(ctx, ended)
		lockOutOwed = err != nil

		// If the logins cannot be listed again, they count as they were before.
		if left, listErr := c.compareLogins(ctx, p, server, record.Ended); listErr == nil {
			c.logins = left
		}
	}
	c.countLogins(record)

	// Only the first comparison and the one after changeSettles are recorded. Each further one would cost an entry in the log. One that owes
	// a lock-out is not recorded, so that the next check repeats it.
	if record.needsComparison(c.began) && !lockOutOwed {
		record.Compared = c.began
	}
	return err
}

// countLogins puts the result of the comparison into the record.
func (c *serverCheck) countLogins(record *serverRecord) {
	var counts loginCounts
	record.Ended = nil
	for _, login := range c.logins {
		counts.add(login)
		if login.kind() == backend.EndedLogin && login.works() && len(record.Ended) < maxRememberedLogins {
			record.Ended = append(record.Ended, endedLogin{Name: login.ExternalName, LeaseID: login.Former.ID, Role: login.Former.Role})
		}
	}

	// A warning is logged when the counts change, unless an operator gets the result anyway.
	if counts != record.Logins && counts != (loginCounts{}) && !c.requested {
		c.warn("the database's logins differ from the leases: finish any restore or replay first, " +
			"then run leasehold lease reconcile " + c.Mount.Path)
	}
	record.Logins = counts
}
