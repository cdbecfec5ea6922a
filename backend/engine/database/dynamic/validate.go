package dynamic

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// validate checks the statements of a role that is being written, with each dialect that its connection may have.
func (r *Role) validate(candidates []dialect.Dialect) (advice []string, err error) {
	for _, d := range candidates {
		for _, s := range r.statements() {
			if err := core.CheckComments(d, s.Purpose, *s.texts); err != nil {
				return nil, err
			}
		}

		more, err := d.CheckRole(r.Creation)
		if err != nil {
			return nil, lease.Unsafef("%s", err)
		}
		advice = append(advice, more...)
	}
	return advice, nil
}

// checkStatements returns an error if a dialect that the role's connection may have finds its statements unsafe. account is as for
// checkOwner.
func (r *Role) checkStatements(account string, candidates []dialect.Dialect) error {
	for _, d := range candidates {
		if err := core.CheckStatements(d, dialect.Role{Account: account, Owner: r.Owner, Scripts: r.scripts(d)}); err != nil {
			return err
		}
	}
	return nil
}

// checkOwner checks the new owner that the role names for the objects of its logins. account is "" if the connection does not exist yet.
func (r *Role) checkOwner(reg *core.Registry, account string, candidates []dialect.Dialect) error {
	if r.Owner == "" {
		return nil
	}

	for _, d := range candidates {
		if d.Traits().Reassigns {
			return core.AsInvalid(d.CheckOwner(r.Owner, account))
		}
	}

	products := reg.ProductsWith(func(t dialect.Traits) bool { return t.Reassigns })
	return lease.Errorf(lease.Invalid, "reassign_owned_to: only %s can give objects another owner: leave it out", products)
}

// checkIssue returns an error if the role must not create logins at a connection.
func (r *Role) checkIssue(name string, c *core.Connection) error {
	if err := c.Dialect().CheckIssue(c.Settings(), r.Creation); err != nil {
		return lease.Errorf(lease.Invalid, "role %q %s", name, err)
	}
	return nil
}

// advice returns the warnings about the statements of a role that is being written, from each dialect that its connection may have.
func (r *Role) advice(account string, candidates []dialect.Dialect) (advice []string) {
	for _, d := range candidates {
		for _, text := range d.RoleAdvice(dialect.Role{Account: account, Owner: r.Owner, Scripts: r.scripts(d)}) {
			if !slices.Contains(advice, text) {
				advice = append(advice, text)
			}
		}
	}
	return advice
}

// scripts returns the statements of a role as a dialect reads them, or nil if it cannot read them all.
func (r *Role) scripts(d dialect.Dialect) map[dialect.Purpose]dialect.Script {
	scripts := map[dialect.Purpose]dialect.Script{}
	for _, s := range r.statements() {
		script, err := d.Parse(s.Purpose, *s.texts)
		if err != nil {
			return nil
		}
		scripts[s.Purpose] = script
	}
	return scripts
}

// adviceOnConnection warns if a role that was just written cannot use its connection. c is that connection, or nil if it is missing.
func (r *Role) adviceOnConnection(req *backend.Request, name string, c *core.Connection) []string {
	if c != nil && !c.Allows(name) {
		return []string{fmt.Sprintf("this role issues nothing until you add it to allowed_roles of %s%s%s",
			req.Mount.Path, core.Connections.Prefix, r.Connection)}
	}

	// Writing a mount's first role before its first connection is no mistake.
	if existing, _ := core.Connections.Names(req.Store); len(existing) > 0 && !slices.Contains(existing, r.Connection) {
		return []string{fmt.Sprintf("db_name: there is no connection %[1]s%[2]s%[3]s yet: it names a connection, not a database, and "+
			`"leasehold list %[1]sconfig" shows those`, req.Mount.Path, core.Connections.Prefix, r.Connection)}
	}
	return nil
}
