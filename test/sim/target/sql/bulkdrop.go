package sql

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/test/sim/target"
)

// IsBulkDrop reports whether a call drops many logins.
func IsBulkDrop(c target.Call) bool { return strings.HasPrefix(c.What, string(opBulkDrop)) }

// DropsInBulk implements dialect.SQLServer.
func (*postgresServer) DropsInBulk() bool { return true }

// DropUnused implements dialect.SQLServer.
func (s *postgresServer) DropUnused(ctx context.Context, names []string) (int, error) {
	dropped, err := s.call(ctx, request{Op: opBulkDrop, Names: names, Wait: briefWait})
	return len(dropped.Names), err
}

// dropUnused is the server's side of opBulkDrop. It drops those of the accounts that are disabled and have no sessions, and responds with
// their names. It drops none if the lock of one of the names is taken.
func (m *Model) dropUnused(c *client, names []string, by target.Call) (resp response) {
	var steps []step
	for _, name := range names {
		if len(c.process.locks[name]) > 0 {
			return response{Err: errLockTimeout}
		}
		if m.accounts[name].disabled && c.process.sessions[name] == 0 {
			steps = append(steps, step{Verb: verbDrop, Name: name})
			resp.Names = append(resp.Names, name)
		}
	}
	resp.Err = m.commit(steps, by)
	return resp
}
