package sqlusers

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/static"
)

var _ backend.LostChanges = (*Users)(nil)

// KnownDifferences implements backend.LostChanges. It returns what the checks of the SQL servers have stored.
func (us *Users) KnownDifferences(req *backend.Request) ([]backend.Difference, error) {
	names, err := serverRecords.Names(req.Store)
	if err != nil {
		return nil, err
	}

	// Connections to one server see the same logins, so their counts cannot be added up. Only the connections are named.
	var working, early, passed []string
	for _, name := range names {
		record, err := serverRecords.Get(req.Store, name)
		if err != nil {
			return nil, err
		}

		path := core.Connections.Prefix + name
		if record == nil || record.Logins == (loginCounts{}) || !us.dialects.IsSQL(req.Store, path) {
			continue
		}
		if record.Logins.Working > 0 {
			working = append(working, path)
		}
		if record.Logins.Early > 0 {
			early = append(early, path)
		}
		if record.Logins.Passed > 0 {
			passed = append(passed, path)
		}
	}

	var found []backend.Difference
	add := func(kind backend.DifferenceKind, paths []string, text, command string) {
		if len(paths) > 0 {
			found = append(found, backend.Difference{Kind: kind, Text: fmt.Sprintf(text, someOf(paths)), Commands: []string{command}})
		}
	}
	add(backend.EndedLogin, working, "logins of ended leases work at %s", fixCommand(req))
	add(backend.EarlyExpiry, early, "logins at %s will expire before their leases", fixCommand(req))
	add(backend.PassedExpiry, passed, "logins at %s have expired before their leases, and each needs lease renew or lease revoke",
		"lease reconcile "+req.Mount.Path)

	// The refused password of a paused role is left out, because a task of package static reports it.
	accounts, err := us.accountDifferences(req, static.UnpausedRoles)
	return append(found, accounts...), err
}

// fixCommand returns the command that repairs the logins of the request's mount.
func fixCommand(req *backend.Request) string { return "lease reconcile -fix " + req.Mount.Path }

// someOf names the first few entries of a list, and counts the rest. The text of a problem in the cluster's health must stay short.
func someOf(names []string) string {
	const shown = 2
	if len(names) <= shown {
		return strings.Join(names, " and ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// accountDifferences returns what is known about the connections' own accounts and those of static roles. A refused password counts
// only for the roles that refusals selects.
func (us *Users) accountDifferences(req *backend.Request, refusals static.RefusalsOf) ([]backend.Difference, error) {
	names, err := serverRecords.Names(req.Store)
	if err != nil {
		return nil, err
	}

	var found []backend.Difference
	for _, name := range names {
		d, err := us.rootDifference(req, name)
		if err != nil {
			return nil, err
		}
		found = append(found, d...)
	}

	ofRoles, err := us.static.Differences(req, refusals)
	if err != nil {
		return nil, err
	}
	return append(found, ofRoles...), nil
}

// rootDifference returns a difference if the server of a connection has refused the password that is still its confirmed one.
func (us *Users) rootDifference(req *backend.Request, name string) ([]backend.Difference, error) {
	record, err := serverRecords.Get(req.Store, name)
	if record == nil || record.RefusedRoot == "" {
		return nil, err
	}

	c, err := core.Connections.Get(req.Store, name)
	if c == nil || core.Digest(c.Password) != record.RefusedRoot {
		return nil, err
	}

	return []backend.Difference{{
		Kind: backend.RootPassword, Account: c.Username,
		Text:     fmt.Sprintf("the server of %s%s has lost a rotate-root, and accepts an earlier password", core.Connections.Prefix, name),
		Commands: []string{"write -f " + req.Mount.Path + "rotate-root/" + name},
	}}, nil
}
