package redisusers

import (
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/backend/engine/database/core"
)

// A Redis node that restarts has the password of its file, which may be one that rotate-root has replaced. The comparison then sets the
// current one again. It saves nothing unless the connection has persistence: the file may belong to a tool such as Ansible, which would
// restart the node to undo the change.

// errOutdated means that a connection was changed after its pool was opened.
var errOutdated = errors.New("the connection was changed")

// restoreAccount gives the account its current password at the nodes that have returned to a retired one. What a freeze or a rotation
// prevents is left to a later round.
func (c *comparison) restoreAccount(ctx context.Context) error {
	if !c.listing.MayHaveReverted() {
		return nil
	}

	conn := c.pool.Conn
	retired := conn.RetiredPasswords()
	if len(retired) == 0 || c.MayDestroy() != nil {
		return nil
	}

	// During a rotation the nodes have a password that is not confirmed yet, and must keep it.
	waiting, cancel := context.WithTimeout(ctx, core.RoundEvery)
	defer cancel()
	done, err := c.rotations.Lock(waiting, c.Mount.Namespace, conn.Username)
	if err != nil {
		return nil
	}
	defer done()

	// A rotation may have ended during the wait.
	if err = c.mayChangeAccount(ctx); err == nil {
		err = c.listing.RestoreAccount(ctx, conn.Password, retired, func() error { return c.mayChangeAccount(ctx) })
	}
	if err != nil && !errors.Is(err, errOutdated) {
		return fmt.Errorf("set the password of the last rotate-root again: %w", err)
	}
	return nil
}

// mayChangeAccount returns an error unless this node still leads, and the pool has the latest passwords of the connection.
func (c *comparison) mayChangeAccount(ctx context.Context) error {
	if err := c.Barrier(ctx); err != nil {
		return err
	}

	_, version, err := c.dialects.LoadConnection(c.Store, c.name)
	if err != nil {
		return err
	}
	if version != c.pool.Version {
		return errOutdated
	}
	return c.MayDestroy()
}
