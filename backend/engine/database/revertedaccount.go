package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// A Redis node that restarts has the password of its file, which may be one that rotate-root has replaced. The comparison then sets the
// current one again. It saves nothing unless the connection has persistence: the file may belong to a tool such as Ansible, which would
// restart the node to undo the change.

// supersededKey is the key of an option. It has the digest of the rotated password that was in force when an operator wrote another one.
const supersededKey = "superseded"

// errOutdated means that a connection was changed after its pool was opened.
var errOutdated = errors.New("the connection was changed")

// retiredPasswords returns the passwords that rotate-root has replaced; none if the account has the one that an operator wrote.
func (c *connection) retiredPasswords() []string {
	written := c.writtenPassword()
	if c.Password == written || !c.isRotated(c.Password) {
		return nil
	}

	// A password that was written after the last rotation is what an administrator has set, or is about to set.
	writtenIsNewer := option[string](c, supersededKey) == digest(c.Password)
	return slices.DeleteFunc(c.knownPasswords(), func(password string) bool {
		return password == c.Password || (writtenIsNewer && password == written)
	})
}

// restoreAccount gives the account its current password at the nodes that have returned to a retired one. What a freeze or a rotation
// prevents is left to a later round.
func (c *comparison) restoreAccount(ctx context.Context) error {
	if !c.listing.MayHaveReverted() {
		return nil
	}

	conn := c.pool.conn
	retired := conn.retiredPasswords()
	if len(retired) == 0 || c.MayDestroy() != nil {
		return nil
	}

	// During a rotation the nodes have a password that is not confirmed yet, and must keep it.
	waiting, cancel := context.WithTimeout(ctx, roundEvery)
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

	_, version, err := c.pool.conn.dialects.loadConnection(c.Store, c.name)
	if err != nil {
		return err
	}
	if version != c.pool.version {
		return errOutdated
	}
	return c.MayDestroy()
}
