package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// The limits of an operator's comparison.
const (
	maxHostsAtOnce    = 16
	maxTimeoutsAtHost = 2 // in a row
)

// begunDrops has the names of the logins that a fix has begun to end. It tells one that an interrupted fix has left disabled from one
// that revocation statements keep on purpose.
var begunDrops = stored.Collection[struct{}]{Prefix: "failover/logins/", Noun: "drop of the login", TTL: 24 * time.Hour}

// reconciliation is an operator's comparison of a mount with its SQL servers.
type reconciliation struct {
	*backend.Round
	engine *Backend
}

// requestedLook is a look with its error.
type requestedLook struct {
	*look
	err error
}

// loginFix is a login that differs, with the connection through which it is repaired.
type loginFix struct {
	loginDifference
	connection, runID string
	fixed             bool
	err               error
}

// Reconcile implements backend.LostChanges.
func (b *Backend) Reconcile(ctx context.Context, round *backend.Round, fix bool) (*backend.Reconciled, error) {
	result := &backend.Reconciled{}
	if !canLook(round.Request) {
		return result, nil
	}
	groups, err := b.sqlConnectionsByHost(round.Store)
	if err != nil {
		return nil, err
	}

	r := &reconciliation{Round: round, engine: b}
	looks := r.lookInTime(ctx, groups)
	for _, l := range looks {
		if l.err != nil {
			result.Warnings = append(result.Warnings, fmt.Sprintf("connection %q was not fully compared: %s", l.name, lease.ErrorText(l.err)))
		}
	}

	logins, err := r.chooseConnections(looks)
	if err != nil {
		return nil, err
	}
	if fix && len(logins) > 0 {
		r.fixAll(ctx, logins)
		r.confirm(ctx, groups, looks, logins)
	}
	for _, login := range logins {
		result.Differences = append(result.Differences, r.describe(login))
	}

	accounts, err := b.accountDifferences(round.Request, func(*staticRole) bool { return true })
	result.Differences = append(result.Differences, accounts...)
	return result, err
}

// lookInTime takes the first looks. They leave a third of the request's time for the repairs and the inventory: at a host that hangs, they
// also wait for those of other mounts, and would keep the healthy connections from being reported.
func (r *reconciliation) lookInTime(ctx context.Context, groups [][]sqlConnection) []requestedLook {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*2/3)
		defer cancel()
	}
	return r.lookAtAll(ctx, groups, true)
}

// lookAtAll takes a look at each connection, one at a time for each host.
func (r *reconciliation) lookAtAll(ctx context.Context, groups [][]sqlConnection, tryPasswords bool) []requestedLook {
	looks := make([][]requestedLook, len(groups))
	var hosts errgroup.Group
	hosts.SetLimit(maxHostsAtOnce)
	for i, list := range groups {
		hosts.Go(func() error {
			looks[i] = r.lookAtHost(ctx, list, tryPasswords)
			return nil
		})
	}
	_ = hosts.Wait() // each look has its own error
	return slices.Concat(looks...)
}

var errSkipped = errors.New("it was skipped, because other connections to its host did not respond in time")

// lookAtHost gives a host up after a few timeouts in a row. A single one may only be that of one database behind a pooler.
func (r *reconciliation) lookAtHost(ctx context.Context, list []sqlConnection, tryPasswords bool) (looks []requestedLook) {
	timeouts := 0
	for _, c := range list {
		l := &look{Round: r.Round, engine: r.engine, name: c.name, requested: true, tryAll: tryPasswords}
		if timeouts == maxTimeoutsAtHost {
			looks = append(looks, requestedLook{l, errSkipped})
			continue
		}

		looks = append(looks, requestedLook{l, r.takeLook(ctx, c, l)})
		if l.timedOut {
			timeouts++
		} else {
			timeouts = 0
		}
	}
	return looks
}

func (r *reconciliation) takeLook(ctx context.Context, c sqlConnection, l *look) (err error) {
	defer func() { // the caller's own recovery does not reach this goroutine
		if fault := recover(); fault != nil {
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(fault))
		}
	}()

	return r.engine.turns.Do(ctx, "", c.hosts()[0], func() error {
		// An operator need not wait for the pause that follows a wrong password.
		r.engine.pools.forgetRefusal(l.key())
		l.began = r.CurrentTime()
		return l.run(ctx)
	})
}

// chooseConnections lists each login once, although all connections to its server see it. It prefers the connection of the login's
// role, which has the right database for the role's statements.
func (r *reconciliation) chooseConnections(looks []requestedLook) ([]*loginFix, error) {
	unreached := map[string]bool{}
	for _, l := range looks {
		unreached[l.name] = !l.compared
	}

	type loginAtServer struct{ name, runID string }
	chosen := map[loginAtServer]*loginFix{}
	var logins []*loginFix
	for _, l := range looks {
		for _, d := range l.logins {
			login := chosen[loginAtServer{d.Name, l.runID}]
			if login == nil {
				login = &loginFix{loginDifference: d, connection: l.name, runID: l.runID}
				chosen[loginAtServer{d.Name, l.runID}] = login
				logins = append(logins, login)
			}
			if d.kind != backend.EndedLogin { // only its lease's own connection has listed it
				continue
			}

			role, err := roles.Get(r.Store, d.role)
			switch {
			case err != nil:
				return nil, err
			case role == nil:
			case role.Connection == l.name:
				login.connection = l.name
			case unreached[role.Connection]:
				login.err = fmt.Errorf("its role's statements need connection %q, which could not be compared", role.Connection)
			}
		}
	}
	return logins, nil
}

// fixAll repairs the logins. It begins with the expiries, which are quick, and which cannot be repaired once they have passed.
func (r *reconciliation) fixAll(ctx context.Context, logins []*loginFix) {
	steps := []struct {
		kind backend.DifferenceKind
		fix  func(context.Context, *loginFix) error
	}{
		{backend.EarlyExpiry, r.lengthen},
		{backend.EndedLogin, r.end},
		{backend.IrrevocableLogin, r.end},
	}
	timeout := r.Mount.Config.WithDefaults().RevokeTimeout

	for _, step := range steps {
		used := ""
		for _, login := range logins {
			if login.kind != step.kind || login.err != nil {
				continue
			}
			if login.connection != used {
				r.engine.closeUnkept(poolKey{r.Mount.ID, used})
				used = login.connection
			}

			limited, cancel := context.WithTimeout(ctx, timeout)
			login.err = step.fix(limited, login)
			login.fixed = login.err == nil
			cancel()
		}
		r.engine.closeUnkept(poolKey{r.Mount.ID, used})
	}
}

// lengthen needs no lock against renewals, because dialect.Logins.Renew never shortens.
func (r *reconciliation) lengthen(ctx context.Context, login *loginFix) error {
	le := r.Active(login.leaseID)
	if err := r.MayDestroy(); err != nil || le == nil {
		return err
	}
	return r.engine.pools.use(ctx, r.Store, poolKey{r.Mount.ID, login.connection}, func(p *pool) error {
		if err := p.Renew(ctx, &dialect.Login{Name: login.Name, Until: r.WallEnd(le).Add(backend.ExpirySlack)}); err != nil {
			return p.conn.failure("renew the login", err)
		}
		r.LogWarning(connections.Prefix+login.connection, "the expiry of the login of lease "+login.leaseID+" was set again")
		return nil
	})
}

// end ends a login as a revocation does, with its role's statements and owner.
func (r *reconciliation) end(ctx context.Context, login *loginFix) error {
	data, err := r.dataToEnd(login)
	if err != nil {
		return err
	}

	// The write also fails on a deposed leader, which would know of no freeze or restore.
	if err := begunDrops.Update(ctx, r.Store, login.Name, func(*struct{}, bool) error { return nil }); err != nil {
		return err
	}
	if err := r.MayDestroy(); err != nil {
		return err
	}

	now := r.CurrentTime()
	d := &backend.Destruction{
		LeaseID: login.leaseID, ExternalName: login.Name, Role: login.role, Mount: r.Mount,
		ExpireTime: now.Std(), Internal: data, Store: r.Store, Now: now,
	}
	if err := r.engine.Destroy(ctx, d); err != nil {
		return err
	}

	path := connections.Prefix + login.connection
	r.LogWarning(path, "the login of the ended lease "+login.leaseID+" was ended again")
	if d.Warning.Text != "" {
		r.LogWarning(path, d.Warning.Text)
	}

	// If this fails, the next fix finds the login gone, or runs its statements once more.
	_ = r.Store.Delete(ctx, begunDrops.Prefix+login.Name)
	return nil
}

// dataToEnd returns the data that Destroy needs for a login.
func (r *reconciliation) dataToEnd(login *loginFix) ([]byte, error) {
	if login.data != nil {
		return login.data, nil
	}
	c, _, err := r.engine.dialects.loadConnection(r.Store, login.connection)
	if err != nil {
		return nil, err
	}
	return (&leaseData{Connection: login.connection, Plugin: c.Plugin, Mark: backend.Mark(r.Cluster)}).encode()
}

// confirm looks again at the connections whose logins differed, which ends their problem if nothing is left.
func (r *reconciliation) confirm(ctx context.Context, groups [][]sqlConnection, before []requestedLook, logins []*loginFix) {
	differed := map[string]bool{}
	for _, l := range before {
		differed[l.name] = len(l.logins) > 0
	}
	var again [][]sqlConnection
	for _, list := range groups {
		again = append(again, slices.DeleteFunc(slices.Clone(list), func(c sqlConnection) bool { return !differed[c.name] }))
	}

	compared, working := map[string]bool{}, map[string]bool{}
	for _, l := range r.lookAtAll(ctx, again, false) {
		compared[l.name] = l.compared
		for _, d := range l.logins {
			working[d.Name] = working[d.Name] || d.works()
		}
	}

	// The login of an irrevocable lease cannot be dropped, and its lease says why. It is enough that it is disabled.
	for _, login := range logins {
		staysDisabled := compared[login.connection] && !working[login.Name] && !errors.As(login.err, new(*dialect.NotDisabled))
		if login.kind == backend.IrrevocableLogin && backend.IsPermanent(login.err) && staysDisabled {
			login.fixed = true
			login.err = nil
		}
	}
}

// describe returns what an operator is told about a login.
func (r *reconciliation) describe(login *loginFix) backend.Difference {
	d := backend.Difference{
		Kind: login.kind, Account: login.Name, LeaseID: login.leaseID, Commands: []string{fixCommand(r.Request)},
		Fixed: login.fixed, Err: login.err,
	}
	switch {
	case login.kind == backend.EarlyExpiry:
		d.Text = "the login expires before its lease, at " + login.Until.UTC().Format(time.RFC3339)
	case login.kind == backend.PassedExpiry:
		d.Text = "the login has expired before its lease: a renewal was lost, or an administrator has blocked it"
		d.Commands = []string{"lease renew " + login.leaseID, "lease revoke " + login.leaseID}
	case login.kind == backend.EndedLogin && login.works():
		d.Text = "the login works, although its lease has ended"
	case login.kind == backend.EndedLogin:
		d.Text = "the login exists, although its lease has ended"
	case login.works():
		d.Text = "the login works, although its lease is irrevocable"
	case login.MayBeDisabled:
		d.Text = "the login of an irrevocable lease may work: without SELECT on mysql.global_priv, Leasehold cannot see whether it is locked"
	default:
		d.Text = "the login has expired but is not disabled, and its lease is irrevocable"
	}
	return d
}

// closeUnkept closes the idle sessions of a connection, unless it keeps one. Work that goes through all connections of a mount calls it
// after each, since their sessions together could fill a server.
func (b *Backend) closeUnkept(key poolKey) {
	if !b.watches.keepsSession(key) {
		b.pools.closeIdle(key)
	}
}
