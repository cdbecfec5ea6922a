package database

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
)

// This file collects the advice of dialects on roles and servers. Advice refuses nothing, and a connection is ready in spite of it.

// advice returns the warnings about the statements of a role that is being written, from each dialect that its connection may have.
func (r *role) advice(account string, candidates []dialect.Dialect) (advice []string) {
	for _, d := range candidates {
		for _, text := range d.RoleAdvice(dialect.Role{Account: account, Owner: r.Owner, Scripts: r.scripts(d)}) {
			if !slices.Contains(advice, text) {
				advice = append(advice, text)
			}
		}
	}
	return advice
}

// scripts returns the statements of a role as a dialect reads them, or nil if it cannot read them all.
func (r *role) scripts(d dialect.Dialect) map[dialect.Purpose]dialect.Script {
	scripts := map[dialect.Purpose]dialect.Script{}
	for _, s := range r.statements() {
		script, err := d.Parse(s.Purpose, *s.texts)
		if err != nil {
			return nil
		}
		scripts[s.Purpose] = script
	}
	return scripts
}

// checkAdvice returns the advice of a connection's check: on its server, and on its roles. Those may have been written before the
// connection, by a release that gave no warning, or by a tool that shows none.
func (c *connection) checkAdvice(ctx context.Context, dialer dial.Dialer, req *backend.Request, name string) (texts []string) {
	issuing, skipped := c.issuingRoles(req.Store, name)
	mayName := req.MayList != nil && req.MayList(roles.Prefix)

	for _, advice := range append(c.serverAdvice(ctx, dialer, issuing), adviceOnRoles(c.dialect(), issuing)...) {
		texts = append(texts, describeRoles(advice.Roles, mayName)+advice.Text)
	}
	if len(skipped) > 0 {
		texts = append(texts, describeRoles(skipped, mayName)+"not checked, because the connection's roles have too many statements: "+
			"writing a role gives most of its warnings too")
	}
	return texts
}

// maxCheckedBytes limits the statements that one check reads, in all roles together. Each is searched for many patterns.
const maxCheckedBytes = 1 << 20

// issuingRoles returns the roles that issue logins at the connection, and the names of those beyond maxCheckedBytes.
func (c *connection) issuingRoles(store backend.Store, name string) (issuing []dialect.Role, skipped []string) {
	account := c.user()
	size := 0

	// Errors of the store are ignored, since a role that cannot be read issues nothing.
	names, _ := roles.Names(store)
	for _, role := range names {
		r, _ := roles.Get(store, role)
		if r == nil || r.Connection != name || !c.allows(role) {
			continue
		}

		for _, text := range slices.Concat(r.Creation, r.Revocation, r.Renewal, r.Rollback) {
			size += len(text)
		}
		if size > maxCheckedBytes {
			skipped = append(skipped, role)
			continue
		}
		issuing = append(issuing, dialect.Role{Name: role, Account: account, Owner: r.Owner, Scripts: r.scripts(c.dialect())})
	}
	return issuing, skipped
}

// serverAdvice returns warnings about the server's settings.
func (c *connection) serverAdvice(ctx context.Context, dialer dial.Dialer, issuing []dialect.Role) []dialect.Advice {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()

	d := c.dialect()
	srv, err := c.open(dialer)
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
