package database

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
)

// This file collects the advice of dialects on roles and servers. Advice refuses nothing, and a connection is ready in spite of it.

// checkAdvice returns the advice of a connection's check: on its server, and on its roles. Those may have been written before the
// connection, by a release that gave no warning, or by a tool that shows none.
func checkAdvice(ctx context.Context, c *core.Connection, dialer dial.Dialer, req *backend.Request, name string) (texts []string) {
	issuing, skipped := dynamic.IssuingRoles(c, req.Store, name)
	mayName := req.MayList != nil && req.MayList(dynamic.Roles.Prefix)

	for _, advice := range append(serverAdvice(ctx, c, dialer, issuing), adviceOnRoles(c.Dialect(), issuing)...) {
		texts = append(texts, describeRoles(advice.Roles, mayName)+advice.Text)
	}
	if len(skipped) > 0 {
		texts = append(texts, describeRoles(skipped, mayName)+"not checked, because the connection's roles have too many statements: "+
			"writing a role gives most of its warnings too")
	}
	return texts
}

// serverAdvice returns warnings about the server's settings.
func serverAdvice(ctx context.Context, c *core.Connection, dialer dial.Dialer, issuing []dialect.Role) []dialect.Advice {
	ctx, cancel := context.WithTimeout(ctx, core.VerifyTimeout)
	defer cancel()

	d := c.Dialect()
	srv, err := c.Open(dialer)
	if err != nil {
		// examine meets the same error, and reports it.
		return nil
	}
	defer srv.Close()

	advice, err := srv.ServerAdvice(ctx, issuing)
	if err != nil {
		advice = append(advice, dialect.Advice{Text: "the server's settings could not be checked: " + dialect.Cause(d, err)})
	}

	// A text may have a name from the server, but none of its messages.
	for i := range advice {
		advice[i].Text = field.CleanText(advice[i].Text)
	}
	return advice
}

// adviceOnRoles returns the warnings that writing the roles would give. Each comes once, however many roles it is about.
func adviceOnRoles(d dialect.Dialect, issuing []dialect.Role) (all []dialect.Advice) {
	for _, role := range issuing {
		for _, text := range d.RoleAdvice(role) {
			i := slices.IndexFunc(all, func(advice dialect.Advice) bool { return advice.Text == text })
			if i < 0 {
				i = len(all)
				all = append(all, dialect.Advice{Text: text})
			}
			all[i].Roles = append(all[i].Roles, role.Name)
		}
	}
	return all
}

// maxNamedRoles is the number of roles that one warning names. It only counts the others.
const maxNamedRoles = 10

// describeRoles returns the beginning of a warning about some roles, or "" if there are none. A caller that may not list the roles gets
// only their number (T29).
func describeRoles(names []string, mayName bool) string {
	noun := "roles"
	if len(names) == 1 {
		noun = "role"
	}

	switch {
	case len(names) == 0:
		return ""
	case !mayName:
		return fmt.Sprintf("%d %s: ", len(names), noun)
	case len(names) > maxNamedRoles:
		return fmt.Sprintf("roles %s and %d more: ", strings.Join(names[:maxNamedRoles], ", "), len(names)-maxNamedRoles)
	}
	return noun + " " + strings.Join(names, ", ") + ": "
}
