package database

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file runs the checks of the optional interfaces dialect.Validator, dialect.StatementChecker and dialect.Reassigner. If a dialect
// lacks the interface, they pass, except that reassign_owned_to is refused.

// asInvalid turns a dialect's error into one with the code lease.Invalid. It returns nil for nil.
func asInvalid(err error) error {
	if err == nil {
		return nil
	}
	return lease.Errorf(lease.Invalid, "%s", err)
}

// validate returns an error for settings that the connection's dialect refuses.
func (c *connection) validate() error {
	if v, ok := c.dialect().(dialect.Validator); ok {
		return asInvalid(v.CheckConnection(c.settings()))
	}
	return nil
}

// validate checks the statements of a role that is being written, with each dialect that its connection may have.
func (r *role) validate(candidates []dialect.Dialect) (advice []string, err error) {
	for _, d := range candidates {
		for _, s := range r.statements() {
			if err := checkComments(d, s.Purpose, *s.texts); err != nil {
				return nil, err
			}
		}

		if v, ok := d.(dialect.Validator); ok {
			more, err := v.CheckRole(r.Creation)
			if err != nil {
				return nil, lease.Unsafef("%s", err)
			}
			advice = append(advice, more...)
		}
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

func checkStatements(d dialect.Dialect, role dialect.Role) error {
	if checker, ok := d.(dialect.StatementChecker); ok {
		if err := checker.CheckStatements(role); err != nil {
			return lease.Unsafef("%s", err)
		}
	}
	return nil
}

// checkOwner checks the new owner that the role names for the objects of its logins. account is "" if the connection does not exist yet.
func (r *role) checkOwner(account string, candidates []dialect.Dialect) error {
	if r.Owner == "" {
		return nil
	}

	for _, d := range candidates {
		if reassigner, ok := d.(dialect.Reassigner); ok {
			return asInvalid(reassigner.CheckOwner(r.Owner, account))
		}
	}
	return lease.Errorf(lease.Invalid, "reassign_owned_to: only PostgreSQL can give objects another owner: leave it out")
}

// checkIssue returns an error if the role must not create logins at a connection.
func (r *role) checkIssue(name string, c *connection) error {
	if v, ok := c.dialect().(dialect.Validator); ok {
		if err := v.CheckIssue(c.settings(), r.Creation); err != nil {
			return lease.Errorf(lease.Invalid, "role %q %s", name, err)
		}
	}
	return nil
}

// unsafeRoles returns a warning for each role of a connection that checkIssue refuses.
func (c *connection) unsafeRoles(store backend.Store, name string) (warnings []string) {
	if _, ok := c.dialect().(dialect.Validator); !ok {
		return nil
	}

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

// checkAccount returns an error if a static role must not have an account at the connection.
func (c *connection) checkAccount(username string) error {
	if v, ok := c.dialect().(dialect.Validator); ok {
		return asInvalid(v.CheckAccount(c.settings(), username))
	}
	return nil
}

// checkNewAccounts checks the accounts of a static role that is new at the connection.
func (c *connection) checkNewAccounts(usernames []string) (advice []string, err error) {
	if v, ok := c.dialect().(dialect.Validator); ok {
		advice, err = v.CheckNewAccounts(c.settings(), usernames)
	}
	return advice, asInvalid(err)
}
