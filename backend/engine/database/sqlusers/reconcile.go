package sqlusers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the limits of an operator's comparison.
const (
	maxHostsAtOnce    = 16 // how many hosts are checked concurrently
	maxTimeoutsAtHost = 2  // after this many timeouts in a row, the remaining connections to a host are skipped
)

// reconciliation is an operator's comparison of a mount with its SQL servers.
type reconciliation struct {
	*backend.Round
	users *Users
}

// requestedCheck is a check that an operator has asked for, with its error.
type requestedCheck struct {
	*serverCheck
	err error
}

// loginFix is a login that differs, with the connection through which it is repaired.
type loginFix struct {
	loginDifference
	connection, runID string // the name of that connection, and the run of the server that has the login
	fixed             bool   // the repair has succeeded
	kept              string // why the repair has only disabled the login; empty if it has not
	err               error  // why the login could not be repaired
}

// Reconcile implements backend.LostChanges. It checks the server of each SQL connection now, and with fix repairs the logins that differ.
func (us *Users) Reconcile(ctx context.Context, round *backend.Round, fix bool) (*backend.Reconciled, error) {
	result := &backend.Reconciled{}
	if !core.CanCheckServers(round.Request) {
		return result, nil
	}

	groups, err := us.sqlConnectionsByHost(round.Store)
	if err != nil {
		return nil, err
	}

	// A connection that cannot be compared gives only a warning, so that the others are still reported.
	r := &reconciliation{Round: round, users: us}
	checks := r.checkInTime(ctx, groups)
	for _, check := range checks {
		if check.err != nil {
			warning := fmt.Sprintf("connection %q was not fully compared: %s", check.name, lease.ErrorText(check.err))
			result.Warnings = append(result.Warnings, warning)
		}
	}

	logins, err := r.chooseConnections(checks)
	if err != nil {
		return nil, err
	}
	if fix && len(logins) > 0 {
		r.fixAll(ctx, logins)
		r.confirm(ctx, groups, checks, logins)
	}
	for _, login := range logins {
		result.Differences = append(result.Differences, r.describe(login))
	}

	// The passwords of static roles and of the connections' own accounts are only reported, even with fix.
	accounts, err := us.accountDifferences(round.Request, static.AllRoles)
	result.Differences = append(result.Differences, accounts...)
	return result, err
}

// checkInTime runs the first checks, and leaves a third of the request's time for the repairs and the inventory. At a host that hangs, the
// checks also wait for those of other mounts, and without a limit they would keep the healthy connections from being reported.
func (r *reconciliation) checkInTime(ctx context.Context, groups [][]sqlConnection) []requestedCheck {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*2/3)
		defer cancel()
	}
	return r.checkAll(ctx, groups, true)
}

// checkAll checks the server of each connection, one at a time for each host. With tryPasswords, the checks also try the passwords of
// static roles.
func (r *reconciliation) checkAll(ctx context.Context, groups [][]sqlConnection, tryPasswords bool) []requestedCheck {
	checks := make([][]requestedCheck, len(groups))
	var hosts errgroup.Group
	hosts.SetLimit(maxHostsAtOnce)
	for i, list := range groups {
		hosts.Go(func() error {
			checks[i] = r.checkHost(ctx, list, tryPasswords)
			return nil
		})
	}

	// No goroutine returns an error, since each check has its own.
	_ = hosts.Wait()
	return slices.Concat(checks...)
}

var errSkipped = errors.New("it was skipped, because other connections to its host did not respond in time")

// checkHost checks the connections to one host in turn. It gives the host up after a few timeouts in a row, not after the first, which may
// only be that of one database behind a pooler.
func (r *reconciliation) checkHost(ctx context.Context, list []sqlConnection, tryPasswords bool) (checks []requestedCheck) {
	timeouts := 0
	for _, c := range list {
		check := &serverCheck{Round: r.Round, users: r.users, name: c.name, requested: true, tryAll: tryPasswords}
		if timeouts == maxTimeoutsAtHost {
			checks = append(checks, requestedCheck{check, errSkipped})
			continue
		}

		checks = append(checks, requestedCheck{check, r.runCheck(ctx, c, check)})
		if check.timedOut {
			timeouts++
		} else {
			timeouts = 0
		}
	}
	return checks
}

// runCheck waits until no other check runs at the connection's host, and then runs this one.
func (r *reconciliation) runCheck(ctx context.Context, c sqlConnection, check *serverCheck) (err error) {
	// The caller's recovery from panics does not cover this goroutine.
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(fault))
		}
	}()

	return r.users.turns.Do(ctx, "", c.Hosts()[0], func() error {
		// An operator need not wait for the pause that follows a wrong password.
		r.users.pools.ForgetRefusal(check.key())
		check.began = r.CurrentTime()
		return check.run(ctx)
	})
}

// chooseConnections lists each login once, although all connections to its server see it. It prefers the connection of the login's
// role, which has the right database for the role's statements.
func (r *reconciliation) chooseConnections(checks []requestedCheck) ([]*loginFix, error) {
	unreached := map[string]bool{}
	for _, check := range checks {
		unreached[check.name] = !check.compared
	}

	type loginAtServer struct{ name, runID string }
	chosen := map[loginAtServer]*loginFix{}
	var logins []*loginFix
	for _, check := range checks {
		for _, d := range check.logins {
			login := chosen[loginAtServer{d.ExternalName, check.runID}]
			if login == nil {
				login = &loginFix{loginDifference: d, connection: check.name, runID: check.runID}
				chosen[loginAtServer{d.ExternalName, check.runID}] = login
				logins = append(logins, login)
			}

			// A login that still has a lease is reported only by the connection of that lease, so there is nothing to choose.
			if d.kind() != backend.EndedLogin {
				continue
			}

			// The role's statements must not run in another database, so the repair fails if the role's own connection was not reached.
			role, err := dynamic.Roles.Get(r.Store, d.Former.Role)
			switch {
			case err != nil:
				return nil, err
			case role == nil:
			case role.Connection == check.name:
				login.connection = check.name
			case unreached[role.Connection]:
				login.err = fmt.Errorf("its role's statements need connection %q, which could not be compared", role.Connection)
			}
		}
	}
	return logins, nil
}

// fixAll repairs the logins. It begins with the early expiries, which are quick. One that had passed at the check is not repaired.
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
			if login.kind() != step.kind || login.err != nil {
				continue
			}

			// The sessions of one connection are closed before the next one is used, so that they do not add up at a server.
			if login.connection != used {
				r.users.closeUnkept(core.PoolKey{Mount: r.Mount.ID, Name: used})
				used = login.connection
			}

			limited, cancel := context.WithTimeout(ctx, timeout)
			login.err = step.fix(limited, login)
			login.fixed = login.err == nil
			cancel()
		}
		r.users.closeUnkept(core.PoolKey{Mount: r.Mount.ID, Name: used})
	}
}

// lengthen moves the expiry of a login to the end of its lease. It needs no lock against renewals, because dialect.Logins.Renew never
// shortens.
func (r *reconciliation) lengthen(ctx context.Context, login *loginFix) error {
	// A lease that has ended since the check needs no repair.
	le := r.Active(login.ownLease().ID)
	if err := r.MayDestroy(); err != nil || le == nil {
		return err
	}

	return r.users.pools.Use(ctx, r.Store, core.PoolKey{Mount: r.Mount.ID, Name: login.connection}, func(p *core.Pool) error {
		if err := p.Renew(ctx, &dialect.Login{Name: login.ExternalName, Until: r.WallEnd(le).Add(backend.ExpirySlack)}); err != nil {
			return p.Conn.Failure("renew the login", err)
		}
		r.LogWarning(core.Connections.Prefix+login.connection, "the expiry of the login of lease "+login.ownLease().ID+" was set again")
		return nil
	})
}

// end drops a login as a revocation does, with its role's statements. If that might delete data, the login is only disabled.
func (r *reconciliation) end(ctx context.Context, login *loginFix) error {
	data, err := r.dataToEnd(login)
	if err != nil {
		return err
	}

	le := login.ownLease()
	now := r.CurrentTime()
	d := &backend.Destruction{
		LeaseID: le.ID, ExternalName: login.ExternalName, Role: le.Role, Mount: r.Mount,
		ExpireTime: now.Std(), Internal: data, Store: r.Store, Now: now, KeepData: true,
	}

	// The drop is recorded first, because that write fails on a deposed leader, which would not know of a later freeze or restore.
	err = dynamic.RecordingDrop(ctx, r.Store, login.ExternalName, func() error {
		if err := r.MayDestroy(); err != nil {
			return err
		}
		return r.users.destroy(ctx, d)
	})
	if err != nil {
		return err
	}

	login.kept = d.Kept
	path := core.Connections.Prefix + login.connection
	if d.Kept != "" {
		r.LogWarning(path, "the login of the ended lease "+le.ID+" was disabled again, and is kept because "+d.Kept)
	} else {
		r.LogWarning(path, "the login of the ended lease "+le.ID+" was ended again")
	}
	if d.Warning.Text != "" {
		r.LogWarning(path, d.Warning.Text)
	}
	return nil
}

// dataToEnd returns the data that Destroy needs for a login: that of its lease, or else as much as its connection tells.
func (r *reconciliation) dataToEnd(login *loginFix) ([]byte, error) {
	if login.data != nil {
		return login.data, nil
	}

	c, _, err := r.users.dialects.LoadConnection(r.Store, login.connection)
	if err != nil {
		return nil, err
	}

	return (&dynamic.LeaseData{Connection: login.connection, Plugin: c.Plugin, Mark: backend.Mark(r.Cluster)}).Encode()
}

// confirm checks again the connections whose logins differed. That updates their records, so the reported problem ends if nothing is left.
// It also counts the logins of irrevocable leases as fixed if they turn out to be disabled.
func (r *reconciliation) confirm(ctx context.Context, groups [][]sqlConnection, before []requestedCheck, logins []*loginFix) {
	differed := map[string]bool{}
	for _, check := range before {
		differed[check.name] = len(check.logins) > 0
	}

	var again [][]sqlConnection
	for _, list := range groups {
		again = append(again, slices.DeleteFunc(slices.Clone(list), func(c sqlConnection) bool { return !differed[c.name] }))
	}

	compared, working := map[string]bool{}, map[string]bool{}
	for _, check := range r.checkAll(ctx, again, false) {
		compared[check.name] = check.compared
		for _, d := range check.logins {
			working[d.ExternalName] = working[d.ExternalName] || d.works()
		}
	}

	// The login of an irrevocable lease cannot be dropped, and its lease says why. It is enough that it is disabled.
	for _, login := range logins {
		staysDisabled := compared[login.connection] && !working[login.ExternalName] && !errors.As(login.err, new(*dialect.NotDisabled))
		if login.kind() == backend.IrrevocableLogin && backend.IsPermanent(login.err) && staysDisabled {
			login.fixed = true
			login.err = nil
		}
	}
}

// describe returns what an operator is told about a login.
func (r *reconciliation) describe(login *loginFix) backend.Difference {
	d := backend.Difference{
		Kind: login.kind(), Account: login.ExternalName, LeaseID: login.ownLease().ID, Commands: []string{fixCommand(r.Request)},
		Fixed: login.fixed, Kept: login.kept != "", Err: login.err,
	}

	switch {
	case login.kept != "":
		d.Text = "the login's lease has ended. It was disabled, and is kept because " + login.kept
	case login.kind() == backend.EarlyExpiry:
		d.Text = "the login expires before its lease, at " + login.Until.UTC().Format(time.RFC3339)
	case login.kind() == backend.PassedExpiry:
		d.Text = "the login has expired before its lease: a renewal was lost, or an administrator has blocked it"
		d.Commands = []string{"lease renew " + login.ownLease().ID, "lease revoke " + login.ownLease().ID}
	case login.kind() == backend.EndedLogin && login.works():
		d.Text = "the login works, although its lease has ended"
	case login.kind() == backend.EndedLogin:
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

// closeUnkept closes the idle sessions of a connection, unless it has the right to keep one (see keepSession). The inventory and the
// repairs call it after each connection, since the sessions of all of them together could fill a server.
func (us *Users) closeUnkept(key core.PoolKey) {
	if !us.watches.keepsSession(key) {
		us.pools.CloseIdle(key)
	}
}
