package database

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// purpose is what statements are for. It begins the name of their field.
type purpose string

const (
	forCreation   purpose = "creation"
	forRevocation purpose = "revocation"
	forRenewal    purpose = "renew"
	forRollback   purpose = "rollback"
	forRotation   purpose = "root_rotation"
	forStatic     purpose = "rotation"
)

func (p purpose) field() string { return string(p) + "_statements" }

// script is a list of statements as a dialect has read them. Only that dialect knows what they mean.
type script interface {
	empty() bool
	// render returns what to send to the server, given the values of the placeholders.
	render(values map[string]string) ([]string, error)
}

// blank reports whether statements have no text.
func blank(texts []string) bool { return strings.TrimSpace(strings.Join(texts, "")) == "" }

// errNoCreation has Vault's text. It is for dialects that cannot create a login without statements.
var errNoCreation = errors.New("empty creation statements")

// sqlScript is the script of the dialects of SQL.
type sqlScript []*statement.Template

// sqlPlaceholders are the placeholders that statements may contain.
var sqlPlaceholders = map[purpose][]string{
	forCreation:   {"name", "username", "password", "expiration"},
	forRollback:   {"name", "username", "password", "expiration"},
	forRevocation: {"name", "username"},
	forRenewal:    {"name", "username", "expiration"},
	forRotation:   {"name", "username", "password"},
	forStatic:     {"name", "username", "password"},
}

// parseSQL is dialect.parse for a dialect of SQL.
func parseSQL(syntax statement.Syntax, p purpose, texts []string) (script, error) {
	placeholders := sqlPlaceholders[p]
	var all sqlScript
	total := 0
	for _, text := range texts {
		list, err := statement.Parse(syntax, text)
		if err != nil {
			return nil, err
		}
		all, total = append(all, list...), total+len(text)
	}
	if len(all) > statement.MaxStatements || total > statement.MaxBytes {
		return nil, fmt.Errorf("%d statements of %d bytes, at most %d of %d are allowed: put the work into a function at the database",
			len(all), total, statement.MaxStatements, statement.MaxBytes)
	}
	for _, t := range all {
		if t.Transactional() {
			return nil, fmt.Errorf("%s: leave it out: the statements run in a transaction where the server has them", t.Verb())
		}
		for _, name := range t.Placeholders() {
			if !slices.Contains(placeholders, name) {
				return nil, fmt.Errorf("{{%s}} is not a known placeholder here: use {{%s}}", name, strings.Join(placeholders, "}}, {{"))
			}
		}
	}
	switch {
	case p == forStatic && !all.empty() && !slices.ContainsFunc(all, func(t *statement.Template) bool { return t.Uses("password") }):
		return nil, errors.New("{{password}} is missing: the statements must set the new password")
	case p != forCreation:
	case all.empty():
		return nil, errNoCreation
	case !all.usesName():
		return nil, errors.New("{{name}} is missing: a login with any other name could not be revoked")
	}
	return all, nil
}

func (s sqlScript) empty() bool { return len(s) == 0 }

func (s sqlScript) usesName() bool {
	return slices.ContainsFunc(s, func(t *statement.Template) bool { return t.Uses("name") || t.Uses("username") })
}

func (s sqlScript) render(values map[string]string) ([]string, error) {
	out := make([]string, 0, len(s))
	for _, t := range s {
		text, err := t.Render(values)
		if err != nil {
			return nil, &operatorError{err}
		}
		out = append(out, text)
	}
	return out, nil
}

// statements returns the script of l for a server of SQL; it is empty if there is none.
func (l *login) statements() sqlScript {
	s, _ := l.script.(sqlScript)
	return s
}

// rollback is like statements.
func (l *login) rollback() sqlScript {
	s, _ := l.undo.(sqlScript)
	return s
}
