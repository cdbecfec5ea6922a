//go:build system && release

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// nodeAddress is where the nodes reach the servers, and so also where their sessions come from. The test's own come from 127.0.0.1.
const nodeAddress = "10.0.0.1"

// nodeSession matches the line with which PostgreSQL's log or MySQL's general log records a session of the nodes.
var nodeSession = regexp.MustCompile(`(connection received: host=|Connect\t\w+@)` + regexp.QuoteMeta(nodeAddress))

// restoredServer is a server that is set up as the manual says, with the table items and the account shop in the database app.
type restoredServer struct {
	*dbtest.Server
	plugin   string
	creation string // the statements of a role
	clients  string // shell commands that point the page's programs at the server
	dataDir  string // as the page names it
	log      string // the file that names the address of each new session

	alterAccount string // the statement that sets the password of Leasehold's account, without the password
}

func (s *restoredServer) port() string {
	_, port, _ := strings.Cut(s.Addr, ":")
	return port
}

// readLog returns the log of sessions.
func (s *restoredServer) readLog(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(s.Dir(), s.log))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func startPostgresToRestore(t *testing.T) *restoredServer {
	s := &restoredServer{
		Server:   dbtest.StartPostgresWith(t, "listen_addresses=*", "archive_mode=on", "archive_command=mkdir -p ../wal && cp %p ../wal/%f"),
		plugin:   "postgresql-database-plugin",
		creation: `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE app_reader`,
		dataDir:  "/var/lib/postgresql/15/main",
		log:      "server.log",

		alterAccount: "ALTER ROLE leasehold PASSWORD",
	}
	s.clients = fmt.Sprintf(`export PGHOST=127.0.0.1 PGPORT=%s PGUSER=%s PGPASSWORD=%s PGDATABASE=postgres
sudo() { "${@:3}"; }
`, s.port(), s.User, s.Password)

	s.Exec(t, "CREATE DATABASE app")
	run(t, s.Dir(), prelude+"echo 'host all all "+nodeAddress+"/32 scram-sha-256' >>data/pg_hba.conf")
	s.Database = "app"
	restart(t, s.Server, func() {})

	s.Exec(t, "CREATE TABLE items (id int PRIMARY KEY)", "CREATE ROLE app_reader NOLOGIN", "GRANT SELECT ON items TO app_reader",
		"CREATE ROLE shop LOGIN", "CREATE ROLE leasehold LOGIN CREATEROLE PASSWORD 'first'",
		"GRANT app_reader, shop TO leasehold WITH ADMIN OPTION", "GRANT pg_signal_backend TO leasehold")
	return s
}

func startMySQLToRestore(t *testing.T) *restoredServer {
	options := []string{"--bind-address=0.0.0.0", "--log-bin=binlog", "--server-id=1", "--general-log", "--general-log-file=../general.log"}
	gtids := dbtest.ByFlavour([]string{"--gtid-strict-mode=ON"}, []string{"--gtid-mode=ON", "--enforce-gtid-consistency=ON"})
	s := &restoredServer{
		Server:   dbtest.StartMariaDBWith(t, append(options, gtids...)...),
		plugin:   "mysql-database-plugin",
		creation: "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON app.* TO '{{name}}'@'%'",
		dataDir:  "/var/lib/mysql",
		log:      "general.log",

		alterAccount: "ALTER USER 'leasehold'@'%' IDENTIFIED BY",
	}
	s.clients = fmt.Sprintf(`export MYSQL_PWD=%s
client() { command "$1" --no-defaults --default-character-set=utf8mb4 -h127.0.0.1 -P%s -u%s "${@:2}"; }
mysql() { client %s "$@"; }
mysqldump() { client %s "$@"; }
mysqlbinlog() { command %s --no-defaults "$@"; }
`, s.Password, s.port(), s.User, dbtest.ByFlavour("mariadb", "mysql"),
		dbtest.ByFlavour("mariadb-dump", "mysqldump --set-gtid-purged=OFF"), dbtest.ByFlavour("mariadb-binlog", "mysqlbinlog"))

	s.Exec(t, "CREATE DATABASE app", "CREATE TABLE app.items (id int PRIMARY KEY)", "CREATE USER shop", "GRANT SELECT ON app.* TO shop")
	account := step{page: "engines/mysql.md", block: "CREATE USER 'leasehold'"}.find(t).text
	s.Exec(t, strings.Split(strings.TrimSuffix(account, ";\n"), ";\n")...)
	s.Exec(t, "ALTER USER leasehold IDENTIFIED BY 'first'")

	// The pool's sessions are in the former database, and only a stop closes them.
	s.Database = "app"
	restart(t, s.Server, func() {})
	return s
}

// restart stops a server, calls meanwhile, and starts it again.
func restart(t *testing.T, s *dbtest.Server, meanwhile func()) {
	t.Helper()
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	meanwhile()
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
}

// restoreMethod is one of the page's examples of a restore.
type restoreMethod struct {
	name   string
	block  string // text that only its block has
	start  func(*testing.T) *restoredServer
	backUp func(*restore)
	// markPoint makes the present the recovery point, and returns pairs of a placeholder and its value. It is nil for a dump.
	markPoint func(*restore) []string
}

var restoreMethods = []restoreMethod{
	{
		name: "postgres-dump", block: "pg_restore", start: startPostgresToRestore,
		backUp: func(r *restore) { r.shell("pg_dumpall --roles-only >roles.sql; pg_dump -Fc app >app.dump") },
	},
	{
		name: "postgres-replay", block: "recovery.signal", start: startPostgresToRestore,
		backUp: func(r *restore) {
			r.shell("pg_basebackup --no-sync --checkpoint=fast -D base; chown -R --reference=data base")
		},
		markPoint: func(r *restore) []string {
			return []string{"2026-01-31 15:00:00+00", r.server.Column(r.t, "SELECT clock_timestamp()::text")[0]}
		},
	},
	{
		name: "mysql-dump", block: "all.sql", start: startMySQLToRestore,
		backUp: func(r *restore) { r.shell("mysqldump --all-databases --single-transaction >all.sql") },
	},
	{
		name: "mysql-replay", block: "--stop-position", start: startMySQLToRestore,
		backUp: func(r *restore) {
			// A server begins a new binary log when it starts, so that one has everything since the backup.
			restart(r.t, r.server.Server, func() { r.shell("cp -a data base") })
		},
		markPoint: func(r *restore) []string {
			status := strings.Fields(r.shell("mysql -Ne '" + dbtest.ByFlavour("SHOW MASTER STATUS", "SHOW BINARY LOG STATUS") + "' 2>/dev/null"))
			return []string{"binlog.000042", status[0], "73519", status[1]}
		},
	},
}
