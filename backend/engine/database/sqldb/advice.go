package sqldb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file has the advice that the SQL dialects share.

// Code returns a role's statements for a purpose as one text without comments, in which a pattern can see where each statement ends.
func Code(role dialect.Role, p dialect.Purpose) string {
	script, _ := role.Scripts[p].(Script)

	var code strings.Builder
	for _, t := range script {
		code.WriteString(t.WithoutComments() + ";\n")
	}
	return code.String()
}

// PasswordAdvice warns if a role's logins do not get the password that is issued with them. Such a role is accepted, since its logins may
// authenticate in another way.
func PasswordAdvice(role dialect.Role) []string {
	creation, _ := role.Scripts[dialect.ForCreation].(Script)
	if creation.Empty() || creation.uses("password") {
		return nil
	}
	return []string{"creation_statements have no {{password}}, so the password that is issued will not work: " +
		"set it in the statement that creates the user"}
}

// KeepsPassword reports whether a role's creation statements still have the password after conceal has replaced what it can.
func KeepsPassword(role dialect.Role, conceal func(statement, password string) string) bool {
	sample := dialect.Login{Name: "name", Secret: "a-sample-password"}
	creation, _ := role.Scripts[dialect.ForCreation].(Script)

	// Statements that cannot be rendered are never sent.
	steps, _ := creation.Render(sample.Values())
	return slices.ContainsFunc(steps, func(step string) bool { return strings.Contains(conceal(step, sample.Secret), sample.Secret) })
}

// ReplicaAdvice warns if more servers replicate from the primary than the connection names. They may be named by any of their addresses,
// so only their numbers can be compared.
func ReplicaAdvice(replicating, named int) []dialect.Advice {
	if replicating <= named {
		return nil
	}
	return []dialect.Advice{{Text: fmt.Sprintf("the connection names %d of the server's %d replicas, and sessions of ended logins "+
		"stay open at the others: if users can log in there, list them in replicas", named, replicating)}}
}
