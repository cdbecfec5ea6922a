package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// drawPassword returns a new password, and the text that replaces {{password}}: the password or its verifier. policy is that of a role,
// which comes before the connection's; without either, the password has the built-in form. The password is safe in the scripts, which may be
// nil or empty, and in the dialect's own statements. It is none of those in old. Nothing is sent to the server.
func (c *connection) drawPassword(req *backend.Request, policy string, old []string, scripts ...script) (password, secret string, err error) {
	if policy = cmp.Or(policy, c.PasswordPolicy); policy == "" {
		return c.newPassword(req.Random)
	}
	if err := c.checkPolicy(req, policy, scripts...); err != nil {
		return "", "", err
	}
	hashed := c.Authentication == scramSHA256
	password, err = req.DrawPassword(policy, func(password string) bool {
		return !slices.Contains(old, password) && (hashed || c.checkPassword(password, scripts...) == nil)
	})
	if err != nil || !hashed {
		return password, password, err
	}
	secret, err = verifier(req.Random, password)
	return password, secret, err
}

// checkPolicy returns the error that drawPassword would return for a policy that is missing (backend.ErrNoPasswordPolicy), or has a character
// that is not safe. It judges the alphabet and not one password, so that a combination always works or never.
func (c *connection) checkPolicy(req *backend.Request, policy string, scripts ...script) error {
	if policy = cmp.Or(policy, c.PasswordPolicy); policy == "" {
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

// admitOwnPolicy checks the policy of a connection that is written. If only the policy's text has changed since before, the write goes
// through: it may be the one that makes revocations work again.
func (c *connection) admitOwnPolicy(ctx context.Context, req *backend.Request, before *connection) (advice []string, err error) {
	if advice, err = req.AdmitPasswordPolicy(ctx, c.PasswordPolicy); advice != nil || err != nil {
		return advice, err
	}
	rotation, _ := dialects[c.Plugin].parse(forRotation, c.Rotation) // check has refused faulty ones
	err = c.checkPolicy(req, "", rotation)
	if err != nil && c.PasswordPolicy == before.PasswordPolicy && c.Plugin == before.Plugin &&
		c.Authentication == before.Authentication && slices.Equal(c.Rotation, before.Rotation) {
		return []string{err.Error()}, nil
	}
	return nil, err
}

// checkPoliciesOfRoles returns an error if the write of a connection would leave one of its roles without safe passwords. A role that had
// none before does not hold the write up.
func (c *connection) checkPoliciesOfRoles(req *backend.Request, name string, before *connection) error {
	d := dialects[c.Plugin]
	if d != dialects[before.Plugin] || c.PasswordPolicy == before.PasswordPolicy && c.Authentication == before.Authentication {
		return nil
	}
	check := func(role, policy string, scripts ...script) error {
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
	return eachStaticRole(req.Store, func(role string, r *staticRole) error {
		if r.Connection != name {
			return nil
		}
		statements, _ := d.parse(forStatic, r.Statements) // the write of the role has refused faulty ones
		return check(role, r.Policy, statements)
	})
}

// admitPolicy checks the statements of a role that is written against its policy or the connection's, as far as those exist yet.
func (r *role) admitPolicy(ctx context.Context, req *backend.Request) (advice []string, err error) {
	if advice, err = req.AdmitPasswordPolicy(ctx, r.PasswordPolicy); err != nil {
		return nil, err
	}
	if c, d, err := usable(req.Store, r.Connection); err == nil {
		if err := c.checkPolicy(req, r.PasswordPolicy, r.passwordScripts(d)...); !errors.Is(err, backend.ErrNoPasswordPolicy) {
			return advice, err
		}
	}
	return advice, nil
}

// passwordScripts returns the statements that may have {{password}}. role.parse reports faulty ones.
func (r *role) passwordScripts(d dialect) []script {
	creation, _ := d.parse(forCreation, r.Creation)
	rollback, _ := d.parse(forRollback, r.Rollback)
	return []script{creation, rollback}
}

// looksHashed matches what PostgreSQL would store as it is, because it takes it for the hash of a password.
var looksHashed = regexp.MustCompile(`^(md5[0-9a-f]{32}$|SCRAM-SHA-256\$)`)

// checkPassword returns an error unless a password reaches the server unchanged through the scripts and the dialect's own statements.
func (c *connection) checkPassword(password string, scripts ...script) error {
	if err := c.checkAlphabet(password, scripts...); err != nil || c.Authentication == scramSHA256 {
		return err
	}
	if dialects[c.Plugin] == postgreSQL && looksHashed.MatchString(password) {
		return errors.New("PostgreSQL would mistake it for a password hash")
	}
	for _, s := range scripts {
		if list, ok := s.(sqlScript); ok {
			if _, err := list.render((&login{name: "name", secret: password}).values()); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkAlphabet returns an error if a password of these characters might not stay text, or might not log in. Redis takes all: it gets only
// a hash.
func (c *connection) checkAlphabet(alphabet string, scripts ...script) error {
	const remedy = "remove that character"
	hint := ""
	switch d := dialects[c.Plugin]; {
	case d == mySQL && strings.Contains(alphabet, `\`):
		return fmt.Errorf("%w: %s", statement.ErrBackslash, remedy)
	case c.Authentication == scramSHA256: // statements get the verifier
		for _, char := range alphabet {
			if !survivesSASLprep(char) {
				return fmt.Errorf("PostgreSQL clients normalize %q (%U) in different ways: %s", char, char, remedy)
			}
		}
		return nil
	case d == postgreSQL:
		hint = ", or give the connection password_authentication=" + scramSHA256
		for _, char := range alphabet {
			if char > unicode.MaxASCII {
				return fmt.Errorf("how PostgreSQL interprets %q depends on its encodings: %s%s", char, remedy, hint)
			}
		}
	}
	for _, s := range scripts {
		list, _ := s.(sqlScript)
		for _, t := range list {
			if err := t.CheckAlphabet("password", alphabet); err != nil {
				return fmt.Errorf("%w; %s%s", err, remedy, hint)
			}
		}
	}
	return nil
}

// survivesSASLprep reports whether the preparation of passwords for SCRAM (RFC 4013) keeps a character, whatever its neighbors are.
func survivesSASLprep(char rune) bool {
	const mongolianSoftHyphen = '\u1806' // the only character that is removed although it is printable and no mark
	text := string(char)
	return unicode.IsPrint(char) && !unicode.IsMark(char) && char != mongolianSoftHyphen &&
		norm.NFKC.IsNormalString(text) && norm.NFKC.PropertiesString(text).BoundaryBefore()
}
