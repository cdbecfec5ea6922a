package dbtest

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// StartPgpool starts Pgpool-II in front of a PostgreSQL server. It stops at the end of the test. It passes passwords on to the server, so
// every account works. settings are further lines of its configuration.
func StartPgpool(t testing.TB, target *Server, settings ...string) *Server {
	return start(t, func() (*Server, error) {
		return open(pgpool{target: target, settings: settings}, target.Database, "postgres")
	})
}

// pgpool is the kind of a Pgpool-II. Clients connect to it as to PostgreSQL, so it takes connector, url and stopSignal from that kind.
type pgpool struct {
	postgres
	target   *Server
	settings []string
}

// prepare writes the list of its administrators, which is empty.
func (pgpool) prepare(s *Server) error { return s.write("pcp.conf", "") }

// command also writes the configuration, which needs the port. That is not yet known in prepare.
func (p pgpool) command(s *Server) (*exec.Cmd, error) {
	program, err := exec.LookPath("pgpool")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgpool"); err != nil {
			return nil, missing("Pgpool-II")
		}
	}

	_, port, _ := net.SplitHostPort(s.Addr)
	_, targetPort, _ := net.SplitHostPort(p.target.Addr)
	lines := []string{
		"backend_clustering_mode = 'streaming_replication'", "num_init_children = 12", "sr_check_period = 0",
		"listen_addresses = '127.0.0.1'", "port = " + port, "pcp_listen_addresses = ''",
		"backend_hostname0 = '127.0.0.1'", "backend_port0 = " + targetPort, "backend_weight0 = 1",
		"sr_check_user = '" + p.target.User + "'", "sr_check_password = '" + p.target.Password + "'",
		"pool_passwd = ''", "allow_clear_text_frontend_auth = on",
		"pid_file_name = '" + filepath.Join(s.dir, "pgpool.pid") + "'",
	}

	// The names of these settings differ between versions, each of which ignores those that it does not know.
	for _, name := range []string{"socket_dir", "unix_socket_directories", "pcp_socket_dir", "logdir", "work_dir"} {
		lines = append(lines, name+" = '"+s.dir+"'")
	}

	config := strings.Join(append(lines, p.settings...), "\n") + "\n"
	cmd := exec.Command(program, "-n", "-f", filepath.Join(s.dir, "pgpool.conf"), "-F", filepath.Join(s.dir, "pcp.conf"))
	return cmd, s.write("pgpool.conf", config)
}
