package mysql

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// grants has the privileges of an account and its active roles, by scope: "*.*", "mysql.*", "mysql.user", "PROCEDURE mysql.rds_kill".
type grants map[string][]string

var (
	grantLine  = lazy.Regexp(`^GRANT (.+?) ON (.+?) TO `)
	revokeLine = lazy.Regexp(`^REVOKE (.+?) ON \W?(.+?)\W?\.\* FROM `)
)

// ownGrants reads the privileges of the session's account.
func ownGrants(ctx context.Context, c *sql.Conn) (grants, error) {
	lines, err := queryColumn(ctx, c, "SHOW GRANTS")
	if err != nil {
		return nil, err
	}

	// With partial_revokes, a global privilege may have exceptions. They are applied once all grants are known.
	g := grants{}
	for _, line := range lines {
		g.addGrant(line)
	}
	for _, line := range lines {
		g.applyPartialRevoke(line)
	}
	return g, nil
}

// addGrant adds the privileges of a line of SHOW GRANTS, if that grants any.
func (g grants) addGrant(line string) {
	match := grantLine().FindStringSubmatch(line)
	if match == nil {
		return
	}
	privileges := match[1]
	quotedScope := match[2]

	scope := strings.NewReplacer("`", "", `"`, "").Replace(quotedScope)
	for privilege := range strings.SplitSeq(privileges, ",") {
		g[scope] = append(g[scope], strings.TrimSpace(privilege))
	}
}

// applyPartialRevoke removes the global privileges that a line of SHOW GRANTS revokes for a schema, unless that is mysql or sys.
func (g grants) applyPartialRevoke(line string) {
	match := revokeLine().FindStringSubmatch(line)
	if match == nil {
		return
	}
	revoked := strings.Split(match[1], ", ")
	schema := match[2]

	if schema == "mysql" || schema == "sys" {
		return
	}
	g["*.*"] = slices.DeleteFunc(g["*.*"], func(privilege string) bool { return slices.Contains(revoked, privilege) })
}

// allow reports whether a privilege is granted globally or in one of the scopes.
func (g grants) allow(privilege string, scopes ...string) bool {
	scopes = append(scopes, "*.*")
	return slices.ContainsFunc(scopes, func(scope string) bool {
		return slices.Contains(g[scope], privilege) || slices.Contains(g[scope], "ALL PRIVILEGES")
	})
}

// managesLogins reports whether the grants suffice to create, lock and drop logins.
func (g grants) managesLogins() bool {
	writesGrantTables := g.allow("INSERT", "mysql.*") && g.allow("UPDATE", "mysql.*") && g.allow("DELETE", "mysql.*")
	return g.allow("CREATE USER") || writesGrantTables
}

// sessionRights is what a session knows about its account and its server.
type sessionRights struct {
	grants
	name        string // the account, quoted and with its host
	mariadb     bool
	version     string
	readOnly    bool
	connections int // how many connections the account may open; 0: any number
}

// readOnlyCondition is the condition that the server takes no changes. Aurora's readers have only innodb_read_only set.
const readOnlyCondition = "(CONCAT(@@read_only) NOT IN ('0', 'OFF') OR CONCAT(@@innodb_read_only) NOT IN ('0', 'OFF'))"

// ownRights reads the rights of the session's account.
func ownRights(ctx context.Context, c *sql.Conn) (sessionRights, error) {
	const query = "SELECT CURRENT_USER(), SUBSTRING_INDEX(CURRENT_USER(), '@', -1), VERSION(), " +
		readOnlyCondition + ", @@max_user_connections"

	var rights sessionRights
	var userAtHost, host string
	err := c.QueryRowContext(ctx, query).Scan(&userAtHost, &host, &rights.version, &rights.readOnly, &rights.connections)
	if err != nil {
		return sessionRights{}, err
	}

	user := strings.TrimSuffix(userAtHost, "@"+host)
	rights.name = account(user, host)
	rights.mariadb = strings.Contains(rights.version, "MariaDB")
	rights.grants, err = ownGrants(ctx, c)
	return rights, err
}

// seesAllDefiners reports whether the account can see the definers of all objects.
func (r sessionRights) seesAllDefiners() bool { return len(r.missingForDefiners()) == 0 }

// missingForDefiners returns the grants, without their grantee, that are missing to see the definers of all objects.
func (r sessionRights) missingForDefiners() (missing []string) {
	var global []string
	if !r.allow("SHOW VIEW") && !r.allow("SELECT") {
		global = append(global, "SHOW VIEW")
	}
	if !r.allow("TRIGGER") {
		global = append(global, "TRIGGER")
	}
	if !r.allow("EVENT") {
		global = append(global, "EVENT")
	}

	// For routines, MySQL asks for a global privilege, and MariaDB for one on the table that holds them.
	if !r.mariadb && !r.allow("SHOW_ROUTINE") && !r.allow("SELECT") {
		global = append(global, "SHOW_ROUTINE")
	}
	if len(global) > 0 {
		missing = append(missing, strings.Join(global, ", ")+" ON *.*")
	}
	if r.mariadb && !r.allow("SELECT", "mysql.*", "mysql.proc") {
		missing = append(missing, "SELECT ON mysql.proc")
	}
	return missing
}

// lacks returns the warning for something that the account cannot do, with the grant that would allow it.
func (r sessionRights) lacks(what, grant string) string {
	return sqldb.Lacks(what, "GRANT "+grant+" TO "+r.name)
}

// Check implements dialect.Server.
func (s *server) Check(ctx context.Context) (problems []string, err error) {
	c, err := s.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()

	rights, err := ownRights(ctx, c)
	if err != nil {
		return nil, err
	}

	if rights.readOnly {
		problems = append(problems, "the database is read-only, as replicas are: point connection_url at the primary")
	}
	if !rights.managesLogins() {
		problems = append(problems, rights.lacks("cannot create, lock or drop logins", "CREATE USER ON *.*"))
	}

	// An error here does not stop the other checks. It is returned along with their results.
	sessionProblems, sessionsErr := s.checkSessions(ctx, c, rights, "")
	problems = append(problems, sessionProblems...)

	const cannotSeeDefiners = "cannot see the DEFINER of all triggers, views, routines and events, " +
		"which fail once their login is dropped"
	for _, grant := range rights.missingForDefiners() {
		problems = append(problems, rights.lacks(cannotSeeDefiners, grant))
	}

	limited := rights.connections > 0
	if limited && rights.connections < s.conn.MaxOpen {
		tooFew := sqldb.TooFewConnections(rights.connections, s.conn)
		raiseLimit := "ALTER USER " + rights.name + " WITH MAX_USER_CONNECTIONS 100"
		problems = append(problems, sqldb.Lacks(tooFew, raiseLimit))
	}

	replicaProblems := s.checkReplicas(ctx, sessionProblems)
	return append(problems, replicaProblems...), sessionsErr
}

// checkSessions returns what the account lacks to end sessions at a replica, or with "" at the primary.
func (s *server) checkSessions(ctx context.Context, c *sql.Conn, rights sessionRights, replica string) (problems []string, err error) {
	_, err = readHosts(ctx, c, "")
	if worthRetrying(err) {
		return nil, err
	}
	if err != nil {
		problems = append(problems, rights.lacks("cannot look up logins", "SELECT ON mysql.user"))
	}

	sees, seesErr := seesSessions(ctx, c)
	if seesErr == nil && !sees {
		problems = append(problems, rights.lacks("cannot see the sessions of logins, so no revocation is confirmed", "PROCESS ON *.*"))
	}

	if !s.mayKill(ctx, c, rights, replica) {
		problems = append(problems, rights.lacks("cannot end the sessions of logins", killGrant(ctx, c)))
	}
	return problems, seesErr
}

// checkReplicas returns the problems at the replicas other than the known ones of the primary, whose remedies are replicated.
func (s *server) checkReplicas(ctx context.Context, known []string) []string {
	// The replicas are checked concurrently, so each has its own element.
	found := make([][]string, len(s.replicas))
	problems := s.replicas.Check(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (err error) {
		i := slices.Index(s.replicas, r)
		found[i], err = s.checkReplica(ctx, r)
		return err
	})

	for i, r := range s.replicas {
		for _, problem := range found[i] {
			if !slices.Contains(known, problem) {
				problems = append(problems, "at replica "+r.Addr+", "+problem)
			}
		}
	}
	return problems
}

// checkReplica is checkSessions on a connection to a replica.
func (s *server) checkReplica(ctx context.Context, r *sqldb.Replica) (problems []string, err error) {
	c, err := r.DB.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()

	rights, err := ownRights(ctx, c)
	if err != nil {
		return nil, err
	}
	return s.checkSessions(ctx, c, rights, r.Addr)
}
