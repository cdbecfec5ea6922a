package sql

import (
	"cmp"
	"context"
	"strings"

	"github.com/leasehold/leasehold/test/sim/target"
)

// IsLockOut reports whether a call disables many logins.
func IsLockOut(c target.Call) bool { return strings.HasPrefix(c.What, string(opLockOut)) }

// LockOut implements dialect.SQLServer. It takes no lock for a name.
func (p *pool) LockOut(ctx context.Context, names []string) (int, error) {
	disabled, err := p.call(ctx, request{Op: opLockOut, Names: names, Wait: briefWait})
	if err != nil && !fromServer(err) {
		return 0, err
	}

	// The sessions are ended even if the server has refused to disable the logins.
	_, swept := p.call(ctx, request{Op: opSweep, Names: names})
	return len(disabled.Names), cmp.Or(err, swept)
}

// lockOut is the server's side of opLockOut. It disables those of the accounts that exist, and responds with their names.
func (m *Model) lockOut(names []string, by target.Call) (resp response) {
	var steps []step
	for _, name := range names {
		if m.accounts[name].exists() {
			steps = append(steps, step{Verb: verbDisable, Name: name})
			resp.Names = append(resp.Names, name)
		}
	}
	resp.Err = m.commit(steps, by)
	return resp
}

// sweep is the server's side of opSweep, which ends the sessions of accounts. Only MySQL finds those of an account that is gone.
func (m *Model) sweep(c *client, names []string, by target.Call) {
	for _, name := range names {
		if m.accounts[name].exists() || m.options.Flavour == MySQL {
			c.kill(name)
			m.record(name, by)
		}
	}
}
