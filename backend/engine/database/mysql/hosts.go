package mysql

import (
	"context"
	"crypto/sha1"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// userAccounts is the user of a static role or a connection before a change. It has one account for each host, each with its own password.
type userAccounts struct {
	name    string
	hosts   []string
	hashes  map[string]string // the hash of each host's password; empty if the server does not show them
	plugins map[string]string // the plugin of each host at MariaDB, once readPlugins has found it
	assumed bool              // hosts is a guess
}

// readUser reads the accounts of a user. If the connection's account may not do that, it assumes the host %, as Vault does.
func readUser(ctx context.Context, c *sql.Conn, name string) (*userAccounts, error) {
	hosts, err := readHosts(ctx, c, name)
	switch {
	case classify(err).Permanent:
		return &userAccounts{name: name, hosts: []string{"%"}, assumed: true}, nil
	case err != nil:
		return nil, err
	case len(hosts) == 0:
		return nil, dialect.ErrAbsent
	}

	u := &userAccounts{name: name, hosts: hosts}
	u.hashes = u.readHashes(ctx, c)
	return u, nil
}

// readHashes returns the hashes that the server of c has now for the hosts of u, or nil after an error. Old servers keep the hashes in
// another column, so that none is found.
func (u *userAccounts) readHashes(ctx context.Context, c *sql.Conn) map[string]string {
	hashes := map[string]string{}
	for _, host := range u.hosts {
		query := "SELECT authentication_string FROM mysql.user WHERE LENGTH(authentication_string) > 0 AND User = " +
			syntax.QuoteText(u.name) + " AND Host = " + syntax.QuoteText(host)
		found, err := queryColumn(ctx, c, query)
		if err != nil {
			return nil
		}
		if len(found) > 0 {
			hashes[host] = found[0]
		}
	}
	return hashes
}

// changedHosts returns the hosts whose accounts have got a password since u was read. known is false if there may be others:
// the server does not show every hash, or a host was added.
func (u *userAccounts) changedHosts(ctx context.Context, c *sql.Conn, password string) (changed []string, known bool) {
	hashesNow := u.readHashes(ctx, c)
	canCompare := u.hashes != nil && hashesNow != nil
	for _, host := range u.hosts {
		differs := canCompare && hashesNow[host] != u.hashes[host]

		// A hash without salt stays the same when an earlier attempt has set the password.
		isNewPassword := slices.Contains(unsaltedHashes(password), hashesNow[host])

		if differs || isNewPassword {
			changed = append(changed, host)
		}
	}

	hostsNow, err := readHosts(ctx, c, u.name)
	if err != nil {
		return changed, false
	}
	hostAdded := slices.ContainsFunc(hostsNow, func(host string) bool { return !slices.Contains(u.hosts, host) })
	showsEveryHash := u.hashes != nil && len(hashesNow) == len(u.hosts)
	return changed, showsEveryHash && !hostAdded
}

// unsaltedHashes returns what the plugins that use no salt store for a password.
func unsaltedHashes(password string) []string {
	return []string{nativeHash(password), ed25519Key(password)}
}

// nativeHash returns what mysql_native_password stores.
func nativeHash(password string) string {
	once := sha1.Sum([]byte(password))
	twice := sha1.Sum(once[:])
	return fmt.Sprintf("*%X", twice)
}

// defaultHosts returns the host that the default statements change: %, or else the only one. It is empty if there is neither.
func (u *userAccounts) defaultHosts() []string {
	switch {
	case slices.Contains(u.hosts, "%"):
		return []string{"%"}
	case len(u.hosts) == 1:
		return u.hosts
	}
	return nil
}

// setPassword returns the default statement. There must be a default host.
func (u *userAccounts) setPassword(password string) string {
	return u.setPasswordAt(u.defaultHosts()[0], password)
}

// setPasswordAt returns the default statement for one host.
func (u *userAccounts) setPasswordAt(host, password string) string {
	return passwordStatement(account(u.name, host), u.plugins[host], password)
}

// minHashLen is the length of the shortest hash. A shorter text in its place is something else, such as the name of a service of PAM.
const minHashLen = 41

// hostsWithSamePassword returns the hosts besides those in changed that had the same password as one of them, or had the password leaked.
// A hash with a salt shows that only if it was copied.
func (u *userAccounts) hostsWithSamePassword(changed []string, leaked string) (same []string) {
	var hashes []string
	for _, host := range changed {
		hashes = append(hashes, u.hashes[host])
	}

	// An earlier attempt may have replaced the hashes of those in changed.
	if leaked != "" {
		hashes = append(hashes, unsaltedHashes(leaked)...)
	}

	for _, host := range u.hosts {
		hash := u.hashes[host]
		if len(hash) >= minHashLen && slices.Contains(hashes, hash) && !slices.Contains(changed, host) {
			same = append(same, host)
		}
	}
	return same
}

// keepsPasswordBesides reports whether an account is seen to keep a password when those of the hosts in changed get a new one.
func (u *userAccounts) keepsPasswordBesides(changed []string) bool {
	// If the server shows no hashes, every account is taken to have a password.
	hashesHidden := len(u.hashes) == 0

	for _, host := range u.hosts {
		hasPassword := hashesHidden || u.hashes[host] != ""
		if hasPassword && !slices.Contains(changed, host) {
			return true
		}
	}
	return false
}

// adviceBesides warns of the accounts whose hosts are not in changed. They are not changed unasked: somebody else may use them. Those
// without a hash are named too, since MariaDB shows only the last of an account's authentication methods.
func (u *userAccounts) adviceBesides(changed []string, statements dialect.Purpose) []string {
	if u.assumed {
		return []string{"an old password of " + field.CleanText(u.name) + " may still work for another host, which the connection's " +
			"account cannot check: grant it SELECT ON mysql.user"}
	}

	var kept []string
	for _, host := range u.hosts {
		if !slices.Contains(changed, host) {
			kept = append(kept, field.CleanText(account(u.name, host)))
		}
	}
	if len(kept) == 0 || len(changed) == 0 {
		return nil
	}
	return []string{"rotations do not change the password of " + strings.Join(kept, ", ") + ", so an old one may still work there: " +
		"name every host in " + statements.Field() + ", or drop the accounts that are not needed"}
}

// AccountAdvice warns of the accounts of a user that the default statements do not change, and of a plugin that they replace.
func (s *server) AccountAdvice(ctx context.Context, username string) string {
	c, err := s.db.Conn(ctx)
	if err != nil {
		return ""
	}
	defer c.Close()

	// Errors are ignored, since each rotation looks again.
	user, err := readUser(ctx, c, username)
	if err != nil {
		return ""
	}
	_ = user.readPlugins(ctx, c)

	hostAdvice := user.adviceBesides(user.defaultHosts(), dialect.ForStatic)
	advice := slices.Concat(hostAdvice, user.pluginAdvice())
	return strings.Join(advice, "; ")
}
