package dialect

import (
	"errors"
	"strings"
)

// Purpose is what statements are for.
type Purpose string

// These are the purposes. Each value is the beginning of the name of a field (see Field).
const (
	ForCreation     Purpose = "creation"
	ForRevocation   Purpose = "revocation"
	ForRenewal      Purpose = "renew"
	ForRollback     Purpose = "rollback"
	ForRootRotation Purpose = "root_rotation"
	ForStatic       Purpose = "rotation"
)

// Field returns the name of the field that has the statements.
func (p Purpose) Field() string { return string(p) + "_statements" }

// Script is a list of statements as a dialect has read them. Only that dialect knows what they mean. It never changes.
type Script interface {
	// Empty reports whether there are no statements.
	Empty() bool
	// UsesName reports whether the statements have a placeholder for the name of the login or account.
	UsesName() bool
	// Render returns what to send to the server, given the values of the placeholders. It fails if a value would not be safe.
	Render(values map[string]string) ([]string, error)
}

// ErrNoCreation is the error of Parse for a dialect that cannot create a login without statements. The text is Vault's.
var ErrNoCreation = errors.New("empty creation statements")

// Blank reports whether statements have no text.
func Blank(statements []string) bool { return strings.TrimSpace(strings.Join(statements, "")) == "" }

// Role has the settings of a role or a static role that advice depends on.
type Role struct {
	Name    string
	Account string             // the name of the connection's account; "" if the connection does not exist yet
	Owner   string             // the field reassign_owned_to
	Scripts map[Purpose]Script // the statements, as the dialect that gives the advice has parsed them
}

// Advice is a warning of a connection's check.
type Advice struct {
	Text  string
	Roles []string // the names of the roles that it is about; none if it is about the server
}
