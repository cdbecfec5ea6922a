package database

import (
	"cmp"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// drawPassword returns a new password, and the text that replaces {{password}}: the password or its verifier. policy is that of a role, and
// takes precedence over the connection's; without either, the password has the built-in form. The password is safe in the scripts, which
// may be nil or empty, and in the dialect's own statements. It is none of those in old. Nothing is sent to the server.
func (c *connection) drawPassword(req *backend.Request, policy string, old []string,
	scripts ...dialect.Script) (password, secret string, err error) {
	policy = cmp.Or(policy, c.PasswordPolicy)
	if err := c.checkPolicy(req, policy, scripts...); err != nil {
		return "", "", err
	}

	if policy == "" {
		password, err = newPassword(req.Random)
	} else {
		password, err = req.DrawPassword(policy, func(password string) bool {
			return !slices.Contains(old, password) && (c.hashed() || c.checkPassword(password, scripts...) == nil)
		})
	}
	if err != nil {
		return "", "", err
	}

	secret, err = c.secretFor(req.Random, password)
	return password, secret, err
}

// checkPolicy returns the error that drawPassword would return for a policy that is missing (backend.ErrNoPasswordPolicy), or has a
// character that is not safe. It judges the alphabet and not one password, so that a combination always works or never.
func (c *connection) checkPolicy(req *backend.Request, policy string, scripts ...dialect.Script) error {
	policy = cmp.Or(policy, c.PasswordPolicy)
	if policy == "" {
		return nil
	}

	p, err := req.PasswordPolicy(policy)
	if err != nil {
		return err
	}
	if err := c.checkAlphabet(p.Alphabet(), scripts...); err != nil {
		return lease.Invalidf("password policy %q cannot be used here: %s", field.CleanText(policy), err)
	}
	return nil
}

// policyInConfig returns the policy that credential_config names; current if the field was not sent.
func policyInConfig(in *field.Reader, current string) string {
	if !in.Has("credential_config") {
		return current
	}

	config := in.StringMap("credential_config")
	for key, value := range config {
		if key != "password_policy" && value != "" {
			in.Failf("credential_config: %q is not supported: it takes only password_policy", field.CleanText(key))
		}
	}
	return config["password_policy"]
}

// admitOwnPolicy returns an error if the password policy of a connection that is written cannot be used for rotate-root. A policy that does
// not exist yet only gives advice.
func (c *connection) admitOwnPolicy(req *backend.Request, before *connection) (advice []string, err error) {
	if advice, err = req.AdmitPasswordPolicy(c.PasswordPolicy); advice != nil || err != nil {
		return advice, err
	}

	// The error can be ignored, because check has refused faulty statements.
	rotation, _ := c.dialect().Parse(dialect.ForRootRotation, c.Rotation)
	err = c.checkPolicy(req, "", rotation)

	// If this write changes none of the settings that matter, the policy itself has changed. That is only advice, because the write may be
	// the one that makes revocations work again.
	if err != nil && c.PasswordPolicy == before.PasswordPolicy && c.Plugin == before.Plugin &&
		c.Authentication == before.Authentication && slices.Equal(c.Rotation, before.Rotation) {
		return []string{err.Error()}, nil
	}
	return nil, err
}

// checkPoliciesOfRoles returns an error if a change of the connection's password policy or password_authentication would leave one of its
// roles without safe passwords. A write that changes the dialect is not checked.
func (c *connection) checkPoliciesOfRoles(req *backend.Request, name string, before *connection) error {
	d := c.dialect()
	if d != before.dialect() || (c.PasswordPolicy == before.PasswordPolicy && c.Authentication == before.Authentication) {
		return nil
	}

	// A role does not hold the write up if its policy is missing, or was unsafe before.
	check := func(role, policy string, scripts ...dialect.Script) error {
		err := c.checkPolicy(req, policy, scripts...)
		if err == nil || errors.Is(err, backend.ErrNoPasswordPolicy) || before.checkPolicy(req, policy, scripts...) != nil {
			return nil
		}
		return lease.Invalidf("role %q could no longer generate passwords: %s", role, err)
	}

	names, err := roles.Names(req.Store)
	if err != nil {
		return err
	}
	for _, role := range names {
		r, err := roles.Get(req.Store, role)
		if r != nil && r.Connection == name {
			err = check(role, r.PasswordPolicy, r.passwordScripts(d)...)
		}
		if err != nil {
			return err
		}
	}

	statics, err := staticRolesByConnection(req.Store)
	for _, r := range statics[name] {
		// The error can be ignored, because the write of the role has refused faulty statements.
		statements, _ := d.Parse(dialect.ForStatic, r.Statements)
		if err := check(r.name, r.Policy, statements); err != nil {
			return err
		}
	}
	return err
}

// admitPolicy checks the statements of a role that is written against its policy or the connection's, as far as those exist yet.
// c may be nil.
func (r *role) admitPolicy(req *backend.Request, c *connection) (advice []string, err error) {
	if advice, err = req.AdmitPasswordPolicy(r.PasswordPolicy); err != nil {
		return nil, err
	}

	// A missing policy is no error here, since it may be written later.
	if c != nil {
		if err := c.checkPolicy(req, r.PasswordPolicy, r.passwordScripts(c.dialect())...); !errors.Is(err, backend.ErrNoPasswordPolicy) {
			return advice, err
		}
	}
	return advice, nil
}

// passwordScripts returns the role's statements that may have {{password}}. It ignores faulty ones, which role.parse reports.
func (r *role) passwordScripts(d dialect.Dialect) []dialect.Script {
	creation, _ := d.Parse(dialect.ForCreation, r.Creation)
	rollback, _ := d.Parse(dialect.ForRollback, r.Rollback)
	return []dialect.Script{creation, rollback}
}

// checkPassword returns an error unless a password reaches the server unchanged through the scripts and the dialect's own statements.
func (c *connection) checkPassword(password string, scripts ...dialect.Script) error {
	if err := c.checkAlphabet(password, scripts...); err != nil || c.hashed() {
		return err
	}
	return c.dialect().CheckPassword(password, scripts)
}

// checkAlphabet returns an error if a password of these characters might be taken for SQL in a statement, or might not log in.
func (c *connection) checkAlphabet(alphabet string, scripts ...dialect.Script) error {
	return c.dialect().CheckAlphabet(c.settings(), alphabet, scripts)
}
