package client

import (
	"context"
	"database/sql/driver"
	"errors"
	"regexp"
	"strings"
)

// Connector returns a connector for sql.OpenDB whose connections use the Keeper's current credential. dsn returns the driver's data
// source name for a credential.
//
// When the credential is replaced, running queries and transactions finish on their connections, for which they have the time of
// KeeperConfig.Overlap. Those connections are not used again. While there is no credential, queries wait until their contexts end, or the
// Keeper does. Close the sql.DB before you stop the Keeper.
//
// The value that sql.Conn.Raw passes has a method Unwrap() driver.Conn, which returns the driver's own connection.
func (k *Keeper) Connector(d driver.Driver, dsn func(*Secret) string) driver.Connector {
	return &connector{keeper: k, driver: d, dsn: dsn}
}

// connector opens connections with the current credential of a Keeper.
type connector struct {
	keeper *Keeper
	driver driver.Driver
	dsn    func(*Secret) string
}

func (c *connector) Driver() driver.Driver { return c.driver }

// Connect implements driver.Connector. It waits until the Keeper has a credential.
func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	secret, err := c.keeper.Secret(ctx)
	if err != nil {
		return nil, err
	}

	conn, err := c.open(ctx, c.dsn(secret))
	if err == nil {
		return &keptConn{Conn: conn, keeper: c.keeper, secret: secret, unused: true}, nil
	}

	// The credential was replaced or has ended meanwhile. ErrBadConn makes database/sql try again.
	if !c.keeper.holds(secret) && ctx.Err() == nil {
		return nil, errors.Join(driver.ErrBadConn, err)
	}

	// The credential may have been revoked, so the Keeper checks it. It does not if its token has limited uses, because the checks during
	// an outage of the database would spend them all.
	h, _ := c.keeper.current()
	switch {
	case h.token.limitedUses, h.renewer == nil:
	case refusesLogin(err):
		c.keeper.Check()
	default:
		// The database may be down, so only the lease is looked up.
		h.renewer.s.update(h.renewer.requestCheck)
	}
	return nil, err
}

// refusalText matches the refusals of a user that only their text tells. MySQL's driver has no method for the code, and this package cannot
// import it; 1130 comes if no user is left for the client's host. PgBouncer and Pgpool-II have one code for most of their errors.
var refusalText = regexp.MustCompile(`\bError (1045|1130|1698)\b|no such user|authentication failed`)

// refusesLogin reports whether a driver's error means that the database responds, but does not accept the user.
func refusesLogin(err error) bool {
	// PostgreSQL's drivers tell the SQLSTATE, whose class 28 is "invalid authorization specification".
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) && strings.HasPrefix(coded.SQLState(), "28") {
		return true
	}
	return refusalText.MatchString(err.Error())
}

// open connects with the driver. ctx has an effect only if the driver implements driver.DriverContext.
func (c *connector) open(ctx context.Context, dsn string) (driver.Conn, error) {
	d, ok := c.driver.(driver.DriverContext)
	if !ok {
		return c.driver.Open(dsn)
	}

	inner, err := d.OpenConnector(dsn)
	if err != nil {
		return nil, err
	}
	return inner.Connect(ctx)
}

// holds reports whether secret is the current credential, and valid.
func (k *Keeper) holds(secret *Secret) bool {
	h, _ := k.current()
	return h.secret == secret && h.alive()
}

// keptConn is a connection that leaves the pool when its credential is replaced. It passes the driver's optional methods on.
type keptConn struct {
	driver.Conn
	keeper *Keeper
	secret *Secret // the credential that it was opened with
	unused bool    // no query has used it yet; see outdatedUnused
}

// Unwrap returns the driver's own connection.
func (c *keptConn) Unwrap() driver.Conn { return c.Conn }

// IsValid implements driver.Validator. database/sql calls it when the connection returns to the pool, and closes it after false.
func (c *keptConn) IsValid() bool {
	inner, ok := c.Conn.(driver.Validator)
	return c.keeper.holds(c.secret) && (!ok || inner.IsValid())
}

// ResetSession implements driver.SessionResetter. database/sql calls it before it reuses the connection, and takes another one after
// ErrBadConn.
func (c *keptConn) ResetSession(ctx context.Context) error {
	if !c.keeper.holds(c.secret) {
		return driver.ErrBadConn
	}
	if inner, ok := c.Conn.(driver.SessionResetter); ok {
		return inner.ResetSession(ctx)
	}
	return nil
}

// outdatedUnused reports whether the connection's credential was replaced or has ended before its first use. That happens if it was opened
// for a caller who then left: it waits in the pool, and database/sql hands it out without calling ResetSession.
func (c *keptConn) outdatedUnused() bool {
	// After a first use with a valid credential, the result stays false, so that a transaction can finish.
	c.unused = c.unused && !c.keeper.holds(c.secret)
	return c.unused
}

func (c *keptConn) Ping(ctx context.Context) error {
	if c.outdatedUnused() {
		return driver.ErrBadConn
	}
	if inner, ok := c.Conn.(driver.Pinger); ok {
		return inner.Ping(ctx)
	}
	return nil
}

func (c *keptConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	if c.outdatedUnused() {
		return nil, driver.ErrBadConn
	}
	if inner, ok := c.Conn.(driver.ConnPrepareContext); ok {
		return inner.PrepareContext(ctx, query)
	}
	return c.Prepare(query)
}

func (c *keptConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	if c.outdatedUnused() {
		return nil, driver.ErrBadConn
	}
	if inner, ok := c.Conn.(driver.ConnBeginTx); ok {
		return inner.BeginTx(ctx, options)
	}

	// Begin has no options, so they must not be dropped silently.
	if options != (driver.TxOptions{}) {
		return nil, errors.New("the driver supports neither isolation levels nor read-only transactions")
	}
	return c.Begin()
}

// ExecContext implements driver.ExecerContext. After ErrSkip, database/sql goes on with PrepareContext, which refuses an outdated
// connection.
func (c *keptConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if inner, ok := c.Conn.(driver.ExecerContext); ok && !c.outdatedUnused() {
		return inner.ExecContext(ctx, query, args)
	}
	return nil, driver.ErrSkip
}

// QueryContext implements driver.QueryerContext, and uses ErrSkip as ExecContext does.
func (c *keptConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if inner, ok := c.Conn.(driver.QueryerContext); ok && !c.outdatedUnused() {
		return inner.QueryContext(ctx, query, args)
	}
	return nil, driver.ErrSkip
}

func (c *keptConn) CheckNamedValue(value *driver.NamedValue) error {
	if inner, ok := c.Conn.(driver.NamedValueChecker); ok {
		return inner.CheckNamedValue(value)
	}
	return driver.ErrSkip
}
