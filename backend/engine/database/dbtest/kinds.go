package dbtest

import (
	"bytes"
	"database/sql/driver"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

// postgres is the kind of a PostgreSQL server. Its settings, such as "fsync=on", override those that command gives every server.
type postgres struct{ settings []string }

// program returns the path of a PostgreSQL program. It looks in Debian's directories, of which there is one for each version, and then in
// PATH. Of several versions it takes the last in alphabetical order, which is usually the newest.
func (postgres) program(name string) (string, error) {
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	if err != nil {
		return "", err
	}
	if len(found) > 0 {
		return found[len(found)-1], nil
	}
	if path, err := exec.LookPath(name); err == nil {
		return path, nil
	}
	return "", missing("PostgreSQL's " + name)
}

// emptyPostgres is an archive of the data directory that initdb has made for the first server of this process. All servers begin with
// the same account and database, and unpacking takes a tenth of initdb's time.
var emptyPostgres struct {
	sync.Mutex
	archive []byte
}

func (p postgres) prepare(s *Server) error {
	emptyPostgres.Lock()
	defer emptyPostgres.Unlock()

	if emptyPostgres.archive != nil {
		unpack := exec.Command("tar", "-xf", "-")
		unpack.Stdin = bytes.NewReader(emptyPostgres.archive)
		return s.run(unpack)
	}

	if err := p.initdb(s); err != nil {
		return err
	}
	archive, err := exec.Command("tar", "-C", s.dir, "-cf", "-", "data").Output()
	if err != nil {
		return fmt.Errorf("archive the data directory: %w", err)
	}
	emptyPostgres.archive = archive
	return nil
}

// initdb runs that program, which reads the password of the root account from a file.
func (p postgres) initdb(s *Server) error {
	initdb, err := p.program("initdb")
	if err != nil {
		return err
	}
	if err := s.write("password", s.Password+"\n"); err != nil {
		return err
	}

	cmd := exec.Command(initdb, "--no-sync", "--auth=scram-sha-256", "--username="+s.User, "--encoding=UTF8",
		"--locale=C", "--pwfile="+filepath.Join(s.dir, "password"), "-D", filepath.Join(s.dir, "data"))
	return s.run(cmd)
}

func (p postgres) command(s *Server) (*exec.Cmd, error) {
	program, err := p.program("postgres")
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(s.Addr)
	if err != nil {
		return nil, err
	}

	args := []string{"-D", filepath.Join(s.dir, "data"), "-c", "listen_addresses=127.0.0.1", "-c", "port=" + port,
		"-c", "unix_socket_directories=", "-c", "fsync=off", "-c", "shared_buffers=16MB", "-c", "max_connections=60",
		"-c", "autovacuum=off", "-c", "log_statement=all", "-c", "log_connections=on", "-c", "ssl=on",
		"-c", "ssl_cert_file=" + filepath.Join(s.dir, "cert.pem"), "-c", "ssl_key_file=" + filepath.Join(s.dir, "key.pem")}

	// If a setting is given twice, the later one counts.
	for _, setting := range append(unfriendly(unfriendlyPostgres), p.settings...) {
		args = append(args, "-c", setting)
	}
	return exec.Command(program, args...), nil
}

func (postgres) connector(addr, user, password, database string) (driver.Connector, error) {
	config, err := pgx.ParseConfig("postgresql://user@" + addr + "/" + url.PathEscape(database) + "?sslmode=disable&connect_timeout=10")
	if err != nil {
		return nil, err
	}
	config.User, config.Password = user, password
	return stdlib.GetConnector(*config, stdlib.OptionAfterConnect(befriendPostgres)), nil
}

func (postgres) url(addr, database string) string {
	return "postgresql://{{username}}:{{password}}@" + addr + "/" + database + "?sslmode=disable"
}

// stopSignal returns the signal for a fast shutdown, which ends the sessions.
func (postgres) stopSignal() syscall.Signal { return syscall.SIGINT }

// mariadb is the kind of a MariaDB server, or of MySQL if IsMySQL says so. Its options are additional ones, such as
// "--performance-schema=ON".
type mariadb struct{ options []string }

// program returns the path of MariaDB's server, or else that of MySQL's.
func (mariadb) program() (string, error) {
	for _, name := range []string{"mariadbd", "/usr/sbin/mariadbd", mysqld} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", missing("MariaDB's server")
}

// scripts returns the paths of the scripts that create the system tables. MariaDB 11 has renamed them and their directory.
func (mariadb) scripts() ([]string, error) {
	for _, prefix := range []string{"/usr/share/mariadb/mariadb", "/usr/share/mysql/mysql"} {
		paths := []string{prefix + "_system_tables.sql", prefix + "_performance_tables.sql", prefix + "_system_tables_data.sql"}
		if _, err := os.Stat(paths[0]); err == nil {
			return paths, nil
		}
	}
	return nil, missing("MariaDB's script for the system tables")
}

// prepare creates the data directory, by running the server once in bootstrap mode.
func (m mariadb) prepare(s *Server) error {
	program, err := m.program()
	if err != nil {
		return err
	}
	if IsMySQL() {
		return prepareMySQL(s)
	}

	paths, err := m.scripts()
	if err != nil {
		return err
	}

	// The script creates the system tables, gives root its password, and creates the database of the tests.
	script := []io.Reader{strings.NewReader("CREATE DATABASE mysql;\nUSE mysql;\n" +
		"SET @auth_root_socket = NULL, @skip_auth_anonymous = 1;\n")}
	for _, path := range paths {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		script = append(script, f)
	}
	script = append(script, strings.NewReader("FLUSH PRIVILEGES;\nALTER USER root@'127.0.0.1' IDENTIFIED BY '"+s.Password+"';\n"+
		"DROP USER root@localhost, root@'::1';\nCREATE DATABASE "+s.Database+";\n"))

	// The directory must belong to the server's user, so that user creates it.
	if err := s.run(exec.Command("mkdir", filepath.Join(s.dir, "data"))); err != nil {
		return err
	}

	cmd := exec.Command(program, append(m.flags(s), "--bootstrap", "--skip-networking")...)
	cmd.Stdin = io.MultiReader(script...)
	return s.run(cmd)
}

// flags returns the options that the bootstrap and the running server share. They keep the server small and fast, and in its own directory.
func (mariadb) flags(s *Server) []string {
	if IsMySQL() {
		return mysqlFlags(s)
	}

	// A server that starts deletes all temporary tables in its tmpdir, also those of other servers. So each has its own.
	return []string{"--no-defaults", "--datadir=" + filepath.Join(s.dir, "data"),
		"--socket=" + filepath.Join(s.dir, "socket"), "--pid-file=" + filepath.Join(s.dir, "pid"), "--skip-name-resolve",
		"--tmpdir=" + s.dir,
		"--innodb-flush-log-at-trx-commit=0", "--innodb-buffer-pool-size=32M", "--skip-log-bin",
		"--innodb-fast-shutdown=1", "--aria-log-file-size=8M", "--innodb-log-file-size=8M"}
}

func (m mariadb) command(s *Server) (*exec.Cmd, error) {
	program, err := m.program()
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(s.Addr)
	if err != nil {
		return nil, err
	}

	flags := slices.Concat(m.flags(s), []string{"--bind-address=127.0.0.1"}, unfriendly(unfriendlyMySQL), m.options)
	return exec.Command(program, append(flags, "--port="+port,
		"--ssl-cert="+filepath.Join(s.dir, "cert.pem"), "--ssl-key="+filepath.Join(s.dir, "key.pem"))...), nil
}

func (mariadb) connector(addr, user, password, database string) (driver.Connector, error) {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd, config.DBName = "tcp", addr, user, password, database
	config.Logger, config.Params = &mysql.NopLogger{}, friendlyMySQL()
	return mysql.NewConnector(config)
}

// url returns a URL that names no database.
func (mariadb) url(addr, database string) string {
	return "{{username}}:{{password}}@tcp(" + addr + ")/"
}

func (mariadb) stopSignal() syscall.Signal { return syscall.SIGTERM }
