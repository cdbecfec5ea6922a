package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// RoleAdvice implements dialect.Statements.
func (Dialect) RoleAdvice(role dialect.Role) []string {
	advice := sqldb.PasswordAdvice(role)

	// Until its connection exists, the role may be one for another kind of server.
	hasConnection := role.Account != ""
	if hasConnection && sqldb.Code(role, dialect.ForRenewal) != "" {
		advice = append(advice, "renew_statements do not run at MySQL and MariaDB, whose users do not expire: leave them out")
	}
	return advice
}

// ServerAdvice implements dialect.Server.
func (s *server) ServerAdvice(ctx context.Context, roles []dialect.Role) (advice []dialect.Advice, err error) {
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	// SHOW leaves out the names that a server does not know, where SELECT would fail.
	queries := []string{
		"SHOW GLOBAL VARIABLES WHERE Variable_name IN ('general_log', 'log_raw', " +
			"'group_replication_group_name', 'group_replication_group_seeds', 'group_replication_local_address')",
		"SHOW GLOBAL STATUS LIKE 'wsrep_cluster_size'",
	}
	values := map[string]string{}
	for _, query := range queries {
		rows, err := queryTable(ctx, c, query, 2)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			name := strings.ToLower(row[0])
			values[name] = row[1]
		}
	}
	for _, text := range adviceFor(values, len(s.replicas)) {
		advice = append(advice, dialect.Advice{Text: text})
	}

	if values["general_log"] == "ON" && s.conn.Conceals {
		advice = append(advice, adviceOnProcedures(roles)...)
	}

	members, err := countGroupMembers(ctx, c, values)
	if err != nil {
		return advice, err
	}
	if members > len(s.replicas)+1 {
		advice = append(advice, dialect.Advice{Text: fmt.Sprintf("the server is one of %d members of a replication group, and sessions of "+
			"ended logins stay open at members that the connection does not name: list every member in replicas", members)})
	}

	// Whatever reads the binary log counts as a replica here, since the server does not tell them apart.
	_, readers, err := findProcesses(ctx, c, func(p process) bool { return strings.HasPrefix(p.command, "Binlog Dump") })
	return append(advice, sqldb.ReplicaAdvice(len(readers), len(s.replicas))...), err
}

// adviceFor returns the advice for a server with these variables, at a connection with so many replicas.
func adviceFor(values map[string]string, replicas int) (advice []string) {
	// MySQL removes passwords from what it logs, unless log_raw is set. MariaDB gets hashes.
	if values["general_log"] == "ON" && values["log_raw"] == "ON" {
		advice = append(advice, "passwords end up in the server's log, because of general_log and log_raw: "+
			"turn one off, and then rotate the connection's password and those of its static roles")
	}

	// The nodes may be listed under any of their addresses, so only their number can be compared. One of them is in the URL.
	nodes, _ := strconv.Atoi(values["wsrep_cluster_size"])
	if nodes > replicas+1 {
		advice = append(advice, fmt.Sprintf("the server is one of %d nodes of a Galera cluster, and sessions of ended logins stay open "+
			"at nodes that the connection does not name: list every node in replicas", nodes))
	}
	return advice
}

// adviceOnProcedures warns of roles that pass the password on, as to a procedure. No server knows it for a password there.
func adviceOnProcedures(roles []dialect.Role) []dialect.Advice {
	var names []string
	for _, role := range roles {
		if sqldb.KeepsPassword(role, func(statement, _ string) string { return aboutAccount().ReplaceAllString(statement, "") }) {
			names = append(names, role.Name)
		}
	}

	if names == nil {
		return nil
	}
	return []dialect.Advice{{Roles: names, Text: "{{password}} is passed on as text, as to a procedure, and ends up in the server's log " +
		"because of general_log: turn that off, or set the password with CREATE USER"}}
}

// aboutAccount matches a statement that sets an account's password.
var aboutAccount = lazy.Regexp(`(?is)^\s*((CREATE|ALTER|GRANT)\b.*\bIDENTIFIED|SET\s+PASSWORD)\b.*`)

// countGroupMembers returns the size of the server's group in MySQL's Group Replication, or 0 if it has none. values are its variables.
func countGroupMembers(ctx context.Context, c *sql.Conn, values map[string]string) (int, error) {
	if values["group_replication_group_name"] == "" {
		return 0, nil
	}

	// Few accounts may read this table. For the others, the server's configuration has to do.
	members, err := queryColumn(ctx, c, "SELECT MEMBER_ID FROM performance_schema.replication_group_members")
	if fromServer(err) {
		return countConfiguredMembers(values), nil
	}
	return len(members), err
}

// countConfiguredMembers returns how many members a server's variables name, and at least 2: the first member of a group needs no seeds.
func countConfiguredMembers(values map[string]string) int {
	list := values["group_replication_group_seeds"] + "," + values["group_replication_local_address"]

	addresses := map[string]bool{}
	for _, address := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		addresses[strings.ToLower(address)] = true
	}
	return max(len(addresses), 2)
}
