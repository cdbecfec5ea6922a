package database

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// asInvalid turns a dialect's error into one with the code lease.Invalid. It returns nil for nil.
func asInvalid(err error) error {
	if err == nil {
		return nil
	}
	return lease.Errorf(lease.Invalid, "%s", err)
}

// validate checks the statements of a role that is being written, with each dialect that its connection may have.
func (r *role) validate(candidates []dialect.Dialect) (advice []string, err error) {
	for _, d := range candidates {
		for _, s := range r.statements() {
			if err := checkComments(d, s.Purpose, *s.texts); err != nil {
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
func (r *role) checkStatements(account string, candidates []dialect.Dialect) error {
	for _, d := range candidates {
		if err := checkStatements(d, dialect.Role{Account: account, Owner: r.Owner, Scripts: r.scripts(d)}); err != nil {
			return err
		}
	}
	return nil
}

// checkStatements returns an error if the connection's dialect finds the statements of a static role unsafe.
func (r *staticRole) checkStatements(c *connection) error {
	// It is for checkFor to refuse statements that cannot be read.
	script, _ := c.dialect().Parse(dialect.ForStatic, r.Statements)
	scripts := map[dialect.Purpose]dialect.Script{dialect.ForStatic: script}
	return checkStatements(c.dialect(), dialect.Role{Account: c.user(), Scripts: scripts})
}

// checkStatements returns an error if a dialect finds the statements of a role unsafe.
func checkStatements(d dialect.Dialect, role dialect.Role) error {
	if err := d.CheckStatements(role); err != nil {
		return lease.Unsafef("%s", err)
	}
	return nil
}

// checkOwner checks the new owner that the role names for the objects of its logins. account is "" if the connection does not exist yet.
func (r *role) checkOwner(reg *registry, account string, candidates []dialect.Dialect) error {
	if r.Owner == "" {
		return nil
	}

	for _, d := range candidates {
		if d.Traits().Reassigns {
			return asInvalid(d.CheckOwner(r.Owner, account))
		}
	}

	products := reg.productsWith(func(t dialect.Traits) bool { return t.Reassigns })
	return lease.Errorf(lease.Invalid, "reassign_owned_to: only %s can give objects another owner: leave it out", products)
}

// checkIssue returns an error if the role must not create logins at a connection.
func (r *role) checkIssue(name string, c *connection) error {
	if err := c.dialect().CheckIssue(c.settings(), r.Creation); err != nil {
		return lease.Errorf(lease.Invalid, "role %q %s", name, err)
	}
	return nil
}

// unsafeRoles returns a warning for each role of a connection that checkIssue refuses.
func (c *connection) unsafeRoles(store backend.Store, name string) (warnings []string) {
	// Errors of the store are ignored, since a role that cannot be read issues nothing.
	names, _ := roles.Names(store)
	for _, role := range names {
		if r, _ := roles.Get(store, role); r != nil && r.Connection == name {
			if err := r.checkIssue(role, c); err != nil {
				warnings = append(warnings, messageOf(err))
			}
		}
	}
	return warnings
}
