package dynamic

import (
	"errors"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// admitPolicy checks the statements of a role that is written against its policy or the connection's, as far as those exist yet.
// c may be nil.
func (r *Role) admitPolicy(req *backend.Request, c *core.Connection) (advice []string, err error) {
	if advice, err = req.AdmitPasswordPolicy(r.PasswordPolicy); err != nil {
		return nil, err
	}

	// A missing policy is no error here, since it may be written later.
	if c != nil {
		if err := c.CheckPolicy(req, r.PasswordPolicy, r.passwordScripts(c.Dialect())...); !errors.Is(err, backend.ErrNoPasswordPolicy) {
			return advice, err
		}
	}
	return advice, nil
}

// passwordScripts returns the role's statements that may have {{password}}. It ignores faulty ones, which Role.parse reports.
func (r *Role) passwordScripts(d dialect.Dialect) []dialect.Script {
	creation, _ := d.Parse(dialect.ForCreation, r.Creation)
	rollback, _ := d.Parse(dialect.ForRollback, r.Rollback)
	return []dialect.Script{creation, rollback}
}

// CheckPolicies calls check for each role of a connection, whose dialect is d, and returns the first error.
func CheckPolicies(store backend.Store, name string, d dialect.Dialect, check core.PolicyCheck) error {
	names, err := Roles.Names(store)
	if err != nil {
		return err
	}
	for _, role := range names {
		r, err := Roles.Get(store, role)
		if r != nil && r.Connection == name {
			err = check(role, r.PasswordPolicy, r.passwordScripts(d)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
