package mysql

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

var _ dialect.ServerAdviser = (*server)(nil)

// RoleAdvice implements dialect.RoleAdviser.
func (Dialect) RoleAdvice(role dialect.Role) []string { return sqldb.PasswordAdvice(role) }

// ServerAdvice implements dialect.ServerAdviser.
func (s *server) ServerAdvice(ctx context.Context, _ []dialect.Role) (advice []dialect.Advice, err error) {
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	// SHOW leaves out the names that a server does not know, where SELECT would fail.
	queries := []string{
		"SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'general_log', 'log_raw')",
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

	// Whatever reads the binary log counts as a replica here, since the server does not tell them apart.
	_, readers, err := findProcesses(ctx, c, func(p process) bool { return strings.HasPrefix(p.command, "Binlog Dump") })
	return append(advice, sqldb.ReplicaAdvice(len(readers), len(s.replicas))...), err
}

// adviceFor returns the advice for a server with these variables, at a connection with so many replicas.
func adviceFor(values map[string]string, replicas int) (advice []string) {
	// MySQL removes passwords from what it logs, unless log_raw is set. MariaDB never does.
	verbatim := strings.Contains(values["version"], "MariaDB") || values["log_raw"] == "ON"
	if values["general_log"] == "ON" && verbatim {
		advice = append(advice, "passwords end up in the server's log, because of general_log: "+
			"turn it off, and then rotate the connection's password and those of its static roles")
	}

	// The nodes may be listed under any of their addresses, so only their number can be compared. One of them is in the URL.
	nodes, _ := strconv.Atoi(values["wsrep_cluster_size"])
	if nodes > replicas+1 {
		advice = append(advice, fmt.Sprintf("the server is one of %d nodes of a Galera cluster, and sessions of ended logins stay open "+
			"at nodes that the connection does not name: list every node in replicas", nodes))
	}
	return advice
}
