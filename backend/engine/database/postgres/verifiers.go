package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lazy"
)

// A server logs statements that fail, and often all that change users. So a statement that sets a role's password gets the verifier that
// the server would have made of it. A password that goes anywhere else, as into a function, is sent as it is.

// concealer puts the verifier of one password into statements.
type concealer struct {
	password string
	isOff    bool // statements are sent as they are
	hasSent  bool // conceal has returned a statement with a verifier
}

// withVerifiers runs a change that sets a password. change must be a whole transaction, since some servers refuse a verifier only at the
// commit. If the connection may then fall back to the password, it runs again.
func withVerifiers(c *dialect.Connection, password string, change func(*concealer) error) error {
	first := &concealer{password: password, isOff: !c.Conceals || mayBeNormalized(password)}
	err := change(first)
	if !first.hasSent || !refusesVerifier(err) {
		return err
	}

	if c.FallBack == nil {
		return fmt.Errorf("%w: %w", dialect.ErrHashRefused, err)
	}
	if err := change(&concealer{isOff: true}); err != nil {
		return err
	}
	c.FallBack()
	return nil
}

// refusesVerifier reports whether an error of a statement with a verifier is about the password. Hosted servers and extensions that check
// passwords have no common code for that. Errors of syntax and rights, which may quote the word, are in class 42.
func refusesVerifier(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && !strings.HasPrefix(e.Code, "42") && strings.Contains(strings.ToLower(e.Message), "password")
}

// conceal returns steps with the verifier wherever they set a role's password, if the server would store one there.
func (h *concealer) conceal(ctx context.Context, conn *pgconn.PgConn, steps []string) ([]string, error) {
	if h.isOff {
		return steps, nil
	}

	isStored, err := storesVerifiers(ctx, conn, steps)
	if !isStored || err != nil {
		return steps, err
	}
	verifier, err := Dialect{}.Verifier(rand.Reader, h.password)
	if err != nil {
		return nil, err
	}

	concealed := make([]string, len(steps))
	for i, step := range steps {
		concealed[i] = replacePassword(step, h.password, verifier)
	}
	h.hasSent = h.hasSent || !slices.Equal(steps, concealed)
	return concealed, nil
}

// choosesEncryption matches a statement that sets password_encryption. Its group is the value.
var choosesEncryption = lazy.Regexp(`(?i)\bpassword_encryption\W+(?:to\W+)?([\w-]+)`)

// storesVerifiers reports whether the server would store a password that the steps set as a verifier of SCRAM, and not as an MD5 hash.
func storesVerifiers(ctx context.Context, conn *pgconn.PgConn, steps []string) (bool, error) {
	const scram = "scram-sha-256"
	if chosen := choosesEncryption().FindStringSubmatch(strings.Join(steps, ";")); chosen != nil {
		return strings.EqualFold(chosen[1], scram), nil
	}

	results, err := run(ctx, conn, "SELECT pg_catalog.current_setting('password_encryption')")
	return value(results) == scram, err
}

var (
	// ignored matches a comment, or a semicolon at the end of a text, as in format('... PASSWORD %L;', ...). Neither ends a statement.
	// It matches a quoted name with two dashes too, so that they begin no comment.
	ignored = lazy.Regexp(`["'][\w-]+--[\w-]*["']|--[^\n]*|(?s:/\*.*?\*/)|;\s*'`)

	// awaitsPassword matches the text before a role's password, also in a DO block that assembles the statement. The text of
	// a format may go on with other statements after the password's placeholder.
	awaitsPassword = lazy.Regexp(`(?i)\b(?:CREATE|ALTER)\s+(?:ROLE|USER|GROUP)\b[^;]*\bPASSWORD\b(?:\s+%\S*L[^'$]*)?[^;]*$`)
	// usesPassword matches text that makes another use of a password after all: it logs in elsewhere, or computes the hash itself.
	usesPassword = lazy.Regexp(`(?i)(?:\bUSER\s+MAPPING\b[^'$]*|\bmd5\s*\()[^;]*$`)
)

// assigns matches the text before a value that a DO block puts into a variable. Its group is the variable's name.
var assigns = lazy.Regexp(`(?is)^.*(?:\bDECLARE\s|\bBEGIN\s|;)\s*(\w+)[\w\s()]*(?::?=|\bDEFAULT)\s*E?$`)

// replacePassword returns a statement with a verifier in place of each quoted password that it gives to a role.
func replacePassword(statement, password, verifier string) string {
	quoted := "'" + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(password) + "'"
	parts := strings.Split(statement, quoted)

	text := parts[0]
	for i := 1; i < len(parts); i++ {
		before := ignored().ReplaceAllString(strings.Join(parts[:i], "''"), " ")
		after := ignored().ReplaceAllString(strings.Join(parts[i:], "''"), " ")
		if goesToRole(before) || variableGoesToRole(before, after) {
			text += "'" + verifier + "'" + parts[i]
		} else {
			text += quoted + parts[i]
		}
	}
	return text
}

// goesToRole reports whether the value at the end of some code becomes a role's password.
func goesToRole(code string) bool {
	return awaitsPassword().MatchString(code) && !usesPassword().MatchString(code)
}

// variableGoesToRole reports whether the value between two pieces of code is put into a variable that is used as a role's password, and for
// nothing else.
func variableGoesToRole(before, after string) bool {
	variable := assigns().FindStringSubmatch(before)
	if variable == nil {
		return false
	}

	// A type with a limited length would cut the verifier off, and what is left would become the password.
	isUnlimited := regexp.MustCompile(`(?i)\b` + variable[1] + `\s+(?:CONSTANT\s+)?(?:text|varchar|character\s+varying)\b\s*[^\s(]`)
	if !isUnlimited.MatchString(before) {
		return false
	}

	uses := regexp.MustCompile(`(?i)\b`+variable[1]+`\b`).FindAllStringIndex(after, -1)
	return len(uses) > 0 && !slices.ContainsFunc(uses, func(use []int) bool { return !goesToRole(after[:use[1]]) })
}
