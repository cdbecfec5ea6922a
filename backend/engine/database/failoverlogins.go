package database

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// begunDrops has the names of the logins that a repair has begun to end. It tells one that an interrupted repair has left closed from one
// that revocation statements keep on purpose.
var begunDrops = stored.Collection[struct{}]{Prefix: "failover/logins/", Noun: "drop of the login", TTL: 24 * time.Hour}

// loginStates are logins with the cluster's mark, by name.
type loginStates map[string]dialect.LoginState

func (f *failoverRound) listLogins(ctx context.Context) (loginStates, error) {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	logins, mark := loginStates{}, backend.Mark(f.Cluster)
	return logins, f.engine.pools.use(ctx, f.Store, f.key(), func(p *pool) error {
		return errors.Join(logins.read(ctx, p, mark), logins.read(ctx, p, dialect.PlainName(mark)))
	})
}

// read adds the logins whose names contain a text.
func (l loginStates) read(ctx context.Context, p *pool, text string) error {
	server, more := p.Server.(dialect.Replicated)
	for after := ""; more; {
		err := p.change(ctx, func() error { // see pool.Names
			page, err := server.LoginStates(ctx, text, after, inventoryPage)
			for _, login := range page {
				l[login.Name], after = login, login.Name
			}
			more = len(page) == inventoryPage
			return err
		})
		if err != nil {
			return p.conn.failure("list the logins", err)
		}
	}
	return nil
}

// dataOf returns what a lease of the mount keeps; nil if it belongs to another connection.
func (f *failoverRound) dataOf(le *lease.Lease) ([]byte, error) {
	data, err := f.Internal(le)
	if err != nil {
		return nil, err
	}
	if k, err := decodeLeaseData(data); err != nil || k.Connection != f.name {
		return nil, err
	}
	return data, nil
}

// restoreExpiries extends the logins that would expire before their leases. It needs no lock against renewals, because
// dialect.Logins.Renew never shortens.
func (f *failoverRound) restoreExpiries(ctx context.Context, logins loginStates) error {
	var early []string
	for le := range f.Leases {
		if le.MountID != f.Mount.ID {
			break
		}
		// An expiry before the issuance is no lost renewal: somebody has locked the login out.
		if until := logins[le.ExternalName()].Until; until.After(le.IssueTime.Std()) && until.Before(f.WallEnd(le)) {
			early = append(early, le.ID)
		}
	}
	return repairEach(ctx, f.began, early, f.restoreExpiry)
}

func (f *failoverRound) restoreExpiry(ctx context.Context, leaseID string) error {
	le := f.Active(leaseID)
	if err := f.Allowed(); err != nil || le == nil {
		return err
	}
	if data, err := f.dataOf(le); data == nil {
		return err
	}
	return f.engine.pools.use(ctx, f.Store, f.key(), func(p *pool) error {
		err := p.Renew(ctx, &dialect.Login{Name: le.ExternalName(), Until: f.WallEnd(le).Add(backend.ExpirySlack)})
		if err == nil {
			f.warn("the login of the lease " + le.ID + " would have expired early, so its expiry was set again")
		} else if !errors.Is(err, dialect.ErrAbsent) {
			return p.conn.failure("renew the login", err)
		}
		return nil
	})
}

// endedLogin is a login that exists although its lease has ended.
type endedLogin struct {
	dialect.LoginState
	leaseID, role string
	irrevocable   *lease.Lease // nil if the lease is gone
}

// endedLogins returns the logins that were destroyed before, and those of irrevocable leases, which were disabled and may have their
// next attempt only in an hour. It reads the history after the leases, so it misses no lease that leaves in between.
func (f *failoverRound) endedLogins(logins loginStates, seen *seenServer) (ended []endedLogin, err error) {
	orphans := maps.Clone(logins)
	for le := range f.Leases {
		if len(orphans) == 0 {
			break
		}
		login, exists := orphans[le.ExternalName()]
		delete(orphans, le.ExternalName())
		awaitsAttempt := le.MountID == f.Mount.ID && le.Status == lease.Irrevocable && le.Ending.NextAttempt != 0
		if exists && awaitsAttempt && !login.Closed && !seen.Retried {
			ended = append(ended, endedLogin{login, le.ID, le.Role, le})
		}
	}
	if len(orphans) == 0 {
		return ended, nil
	}
	names := slices.Sorted(maps.Keys(orphans))
	latest, err := f.History(names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if le, known := latest[name]; known && !le.Forced {
			ended = append(ended, endedLogin{orphans[name], le.ID, le.Role, nil})
		}
	}
	return ended, nil
}

func (f *failoverRound) endAgain(ctx context.Context, ended []endedLogin) error {
	return repairEach(ctx, f.began, ended, func(ctx context.Context, login endedLogin) error {
		if err := f.end(ctx, login); err != nil {
			return fmt.Errorf("lease %s: %w", login.leaseID, err)
		}
		return nil
	})
}

func (f *failoverRound) end(ctx context.Context, login endedLogin) error {
	data, err := f.dataToEnd(ctx, login)
	if data == nil {
		return err
	}
	// The write also fails on a deposed leader, which would know of no freeze or restore.
	if err := begunDrops.Update(ctx, f.Store, login.Name, func(*struct{}, bool) error { return nil }); err != nil {
		return err
	}
	if err := f.MayDestroy(); err != nil {
		return err
	}
	d := &backend.Destruction{
		LeaseID: login.leaseID, ExternalName: login.Name, Role: login.role, Mount: f.Mount,
		ExpireTime: f.began.Std(), Internal: data, Store: f.Store, Now: f.CurrentTime(),
	}
	err = f.engine.Destroy(ctx, d)
	switch {
	case login.irrevocable != nil && backend.IsPermanent(err): // the lease reports that
	case err != nil:
		return err
	case d.Warning.Text != "":
		f.warn(d.Warning.Text)
		fallthrough
	default:
		f.warn("the login of the ended lease " + login.leaseID + " was found at the database, and was ended again")
	}
	return f.Store.Delete(ctx, begunDrops.Prefix+login.Name)
}

// dataToEnd returns the data for Destroy; nil if this connection must leave the login alone.
func (f *failoverRound) dataToEnd(ctx context.Context, login endedLogin) ([]byte, error) {
	if login.irrevocable != nil {
		return f.dataOf(login.irrevocable)
	}
	if begun, err := begunDrops.Exists(f.Store, login.Name); login.Closed && !begun {
		return nil, err
	}
	r, err := roles.Get(f.Store, login.role)
	if err != nil {
		return nil, err
	}
	if r != nil && r.Connection != f.name { // if that leads to the same server, it has the right database for the role's statements
		there, key := loginStates{}, poolKey{f.Mount.ID, r.Connection}
		err := f.engine.pools.use(ctx, f.Store, key, func(p *pool) error { return there.read(ctx, p, login.Name) })
		if len(there) > 0 || (err != nil && !errors.As(err, new(*missingConnection))) {
			return nil, err
		}
	}
	c, _, err := f.engine.dialects.loadConnection(f.Store, f.name)
	if err != nil {
		return nil, err
	}
	return (&leaseData{Connection: f.name, Plugin: c.Plugin, Mark: backend.Mark(f.Cluster)}).encode()
}
