package core

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// DrawPassword returns a new password, and the text that replaces {{password}}: the password or its verifier. policy is that of a role, and
// takes precedence over the connection's; without either, the password has the built-in form. The password is safe in the scripts, which
// may be nil or empty, and in the dialect's own statements. It is none of those in old. Nothing is sent to the server.
func (c *Connection) DrawPassword(req *backend.Request, policy string, old []string,
	scripts ...dialect.Script) (password, secret string, err error) {
	policy = cmp.Or(policy, c.PasswordPolicy)
	if err := c.CheckPolicy(req, policy, scripts...); err != nil {
		return "", "", err
	}

	if policy == "" {
		password, err = NewPassword(req.Random)
	} else {
		password, err = req.DrawPassword(policy, func(password string) bool {
			return !slices.Contains(old, password) && (c.hashed() || c.CheckPassword(password, scripts...) == nil)
		})
	}
	if err != nil {
		return "", "", err
	}

	secret, err = c.SecretFor(req.Random, password)
	return password, secret, err
}

// CheckPolicy returns the error that DrawPassword would return for a policy that is missing (backend.ErrNoPasswordPolicy), or has a
// character that is not safe. It judges the alphabet and not one password, so that a combination always works or never.
func (c *Connection) CheckPolicy(req *backend.Request, policy string, scripts ...dialect.Script) error {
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

// PolicyCheck judges the password policy of a role, together with those of its statements that may have {{password}}.
type PolicyCheck func(role, policy string, scripts ...dialect.Script) error

// PolicyInConfig returns the policy that credential_config names; current if the field was not sent.
func PolicyInConfig(in *field.Reader, current string) string {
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
func (c *Connection) admitOwnPolicy(req *backend.Request, before *Connection) (advice []string, err error) {
	if advice, err = req.AdmitPasswordPolicy(c.PasswordPolicy); advice != nil || err != nil {
		return advice, err
	}

	// The error can be ignored, because check has refused faulty statements.
	rotation, _ := c.Dialect().Parse(dialect.ForRootRotation, c.Rotation)
	err = c.CheckPolicy(req, "", rotation)

	// If this write changes none of the settings that matter, the policy itself has changed. That is only advice, because the write may be
	// the one that makes revocations work again.
	if err != nil && c.PasswordPolicy == before.PasswordPolicy && c.Plugin == before.Plugin &&
		c.Authentication == before.Authentication && slices.Equal(c.Rotation, before.Rotation) {
		return []string{err.Error()}, nil
	}
	return nil, err
}

// CheckPassword returns an error unless a password reaches the server unchanged through the scripts and the dialect's own statements.
func (c *Connection) CheckPassword(password string, scripts ...dialect.Script) error {
	if err := c.checkAlphabet(password, scripts...); err != nil || c.hashed() {
		return err
	}
	return c.Dialect().CheckPassword(password, scripts)
}

// checkAlphabet returns an error if a password of these characters might be taken for SQL in a statement, or might not log in.
func (c *Connection) checkAlphabet(alphabet string, scripts ...dialect.Script) error {
	return c.Dialect().CheckAlphabet(c.Settings(), alphabet, scripts)
}
