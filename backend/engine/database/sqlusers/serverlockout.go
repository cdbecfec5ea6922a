package sqlusers

import (
	"cmp"
	"context"
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
)

// After a restart or a change of server, a check disables the logins that are back although their leases have ended, and ends their
// sessions. That is all that a check changes, since it loses no data and an administrator can undo it. It is done only in the two
// comparisons that follow the change, so a login that an administrator opens again stays open until the next one.

// loginsToLockOut returns those of the compared logins that are to be disabled, if the comparison is one that follows a change of server.
func (c *serverCheck) loginsToLockOut(server dialect.SQLServer, record *serverRecord) (ended []loginDifference) {
	if !server.IsReadOnlyInRecovery() || !record.needsComparison(c.began) {
		return nil
	}

	for _, login := range c.logins {
		if login.Verdict() == backend.Ended {
			ended = append(ended, login)
		}
	}
	return ended
}

// lockOut disables logins and ends their sessions, also at the replicas.
func (c *serverCheck) lockOut(ctx context.Context, logins []loginDifference) error {
	// A deposed leader would not know of a later freeze or restore.
	if err := cmp.Or(c.Barrier(ctx), c.MayDestroy()); err != nil {
		return err
	}

	var names []string
	working := 0
	for _, login := range logins {
		names = append(names, login.ExternalName)
		if login.works() {
			working++
		}
	}

	// The check's own server has no replicas, and the pool with which it began may lead to the former primary.
	err := c.users.pools.Use(ctx, c.Store, c.key(), func(p *core.Pool) error {
		if p.SQL == nil || !p.SQL.IsReadOnlyInRecovery() {
			return nil
		}
		defer p.NoteWrite()

		ctx, cancel := context.WithTimeout(ctx, core.CompareTimeout)
		defer cancel()
		if _, err := p.SQL.LockOut(ctx, names); err != nil {
			return p.Conn.Failure("disable the logins of ended leases", err)
		}
		return nil
	})
	c.users.closeUnkept(c.key())

	if err == nil && working > 0 {
		c.warn(fmt.Sprintf("%d logins of ended leases were back, and have been disabled: to drop them, run leasehold %s",
			working, fixCommand(c.Request)))
	}

	// Some may have been disabled in spite of an error.
	return cmp.Or(err, c.noteLockedOut(ctx, logins))
}

// noteLockedOut records logins as begun drops. They would otherwise look as if they were kept on purpose: the next check would not end a
// session that is left at a replica, and an operator's repair would not drop them.
func (c *serverCheck) noteLockedOut(ctx context.Context, logins []loginDifference) error {
	for _, login := range logins {
		if login.kind() != backend.EndedLogin || login.DestructionBegun {
			continue
		}

		if err := dynamic.NoteBegunDrop(ctx, c.Store, login.ExternalName); err != nil {
			return err
		}
	}
	return nil
}
