//go:build servers

package programs

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/test/harness"
)

// nobody is the ID of the user and the group as which the servers run. PostgreSQL refuses to run as root.
const nobody = 65534

// administrator is the superuser that Patroni creates.
var administrator = account{name: "postgres", password: "of-the-administrator"}

// account is a user of PostgreSQL.
type account struct{ name, password string }

// patroniCluster is two PostgreSQL servers under Patroni, with etcd.
type patroniCluster struct {
	dir              string
	primary, standby *member
}

// member is a Patroni process and its PostgreSQL server.
type member struct {
	name    string
	address string // of PostgreSQL
	api     string // the address of Patroni's REST API
	kill    func() // ends all its processes at once, as a power failure does
}

// startPatroni starts a cluster on ports that begin with the given two digits, above those of a Leasehold node.
func startPatroni(t *testing.T, ports string) *patroniCluster {
	t.Helper()
	address := func(digits string) string { return "127.0.0.1:" + ports + digits }

	// The user nobody cannot enter a directory of t.TempDir.
	dir, err := os.MkdirTemp("", "leasehold-patroni-")
	must(t, err)
	c := &patroniCluster{
		dir:     dir,
		primary: &member{name: "db1", address: address("61"), api: address("71")},
		standby: &member{name: "db2", address: address("62"), api: address("72")},
	}
	t.Cleanup(func() { c.remove(t) })
	harness.NeedRoot(t, os.Chown(dir, nobody, nobody))

	etcd, peer := address("50"), address("51")
	c.spawn(t, "etcd", "etcd", "--data-dir=etcd", "--listen-client-urls=http://"+etcd, "--advertise-client-urls=http://"+etcd,
		"--listen-peer-urls=http://"+peer, "--initial-advertise-peer-urls=http://"+peer, "--initial-cluster=default=http://"+peer)
	awaitOK(t, etcd+"/health")

	c.configure(t, c.primary, etcd)
	c.start(t, c.primary)
	awaitOK(t, c.primary.api+"/primary")

	c.configure(t, c.standby, etcd)
	c.start(t, c.standby)
	c.awaitStandby(t)
	return c
}

// configure writes the configuration of a member.
func (c *patroniCluster) configure(t *testing.T, m *member, etcd string) {
	t.Helper()
	template, err := os.ReadFile("testdata/patroni.yml")
	must(t, err)

	values := map[string]string{"name": m.name, "address": m.address, "api": m.api, "etcd": etcd, "dir": c.dir,
		"programs": postgresPrograms(t), "password": administrator.password}
	config := os.Expand(string(template), func(name string) string { return values[name] })
	must(t, os.WriteFile(c.configFile(m), []byte(config), 0o644))
}

func (c *patroniCluster) configFile(m *member) string { return filepath.Join(c.dir, m.name+".yml") }

// start starts a member, also one that was killed.
func (c *patroniCluster) start(t *testing.T, m *member) {
	t.Helper()
	m.kill = c.spawn(t, m.name, "patroni", c.configFile(m))
}

// spawn starts a command as nobody, with its output in a log of the given name. It returns a function that kills the command and all
// its descendants, which is also called at the end of the test.
func (c *patroniCluster) spawn(t *testing.T, name string, command ...string) (kill func()) {
	t.Helper()
	log, err := os.OpenFile(filepath.Join(c.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(t, err)

	// Patroni detaches PostgreSQL, so a signal to a process group would miss it. Namespaces end with their processes and shared memory.
	inNamespaces := []string{"--pid", "--ipc", "--mount-proc", "--kill-child"}
	asNobody := []string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=keep"}
	cmd := exec.Command("unshare", slices.Concat(inNamespaces, asNobody, command)...)
	cmd.Dir, cmd.Env = c.dir, environment(t, c.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

	// A writer that is no file gets a pipe, and Wait then returns only when every descendant has ended.
	output := io.MultiWriter(log)
	cmd.Stdout, cmd.Stderr = output, output
	must(t, cmd.Start())

	kill = func() {
		cmd.Process.Kill()
		cmd.Wait()
		log.Close()
	}
	t.Cleanup(kill)
	return kill
}

// switchOver has Patroni swap the primary and the standby, and waits until replication works again.
func (c *patroniCluster) switchOver(t *testing.T) {
	t.Helper()
	cmd := exec.Command("/usr/bin/patronictl", "-c", c.configFile(c.primary), "switchover", "--candidate", c.standby.name, "--force")
	cmd.Env = environment(t, c.dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("patronictl switchover: %v\n%s", err, out)
	}
	if strings.Contains(string(out), "failed") {
		t.Fatalf("patronictl switchover reports a failure:\n%s", out)
	}

	c.awaitPromotion(t)
	c.awaitStandby(t)
}

// awaitPromotion waits until the standby has become the primary, and swaps the two fields.
func (c *patroniCluster) awaitPromotion(t *testing.T) {
	t.Helper()
	c.primary, c.standby = c.standby, c.primary
	harness.Eventually(t, c.primary.name+" is promoted", func() bool { return c.primary.holds(t, "NOT pg_is_in_recovery()") })
}

// awaitStandby waits until the standby streams, has all that the primary has written so far, and is healthy in Patroni's view.
func (c *patroniCluster) awaitStandby(t *testing.T) {
	t.Helper()
	var position string
	c.primary.scan(t, "SELECT pg_current_wal_lsn()::text", &position)

	caughtUp := "EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AND pg_last_wal_replay_lsn() >= '" + position + "'"
	harness.Eventually(t, c.standby.name+" has caught up", func() bool { return c.standby.holds(t, caughtUp) })
	awaitOK(t, c.standby.api+"/replica")
}

// remove deletes the cluster's files. After a failure it first shows the end of each log.
func (c *patroniCluster) remove(t *testing.T) {
	defer os.RemoveAll(c.dir)
	if !t.Failed() {
		return
	}

	logs, _ := filepath.Glob(filepath.Join(c.dir, "*.log"))
	for _, path := range logs {
		text, _ := os.ReadFile(path)
		lines := strings.Split(string(text), "\n")
		t.Logf("%s:\n%s", filepath.Base(path), strings.Join(lines[max(0, len(lines)-40):], "\n"))
	}
}

// awaitOK waits until an HTTP server responds with 200. target is its address and a path.
func awaitOK(t *testing.T, target string) {
	t.Helper()
	web := http.Client{Timeout: harness.WaitLimit}
	harness.Eventually(t, target+" responds with 200", func() bool {
		response, err := web.Get("http://" + target)
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

// connect opens a session at the member.
func (m *member) connect(t *testing.T, as account, database string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig("postgresql://" + m.address + "/" + database + "?sslmode=disable&connect_timeout=30")
	must(t, err)
	config.User, config.Password = as.name, as.password
	return pgx.ConnectConfig(t.Context(), config)
}

// exec runs statements as the administrator.
func (m *member) exec(t *testing.T, database, statements string) {
	t.Helper()
	conn, err := m.connect(t, administrator, database)
	must(t, err)
	defer conn.Close(context.Background())

	_, err = conn.Exec(t.Context(), statements)
	must(t, err)
}

// scan runs a query with a single value as the administrator.
func (m *member) scan(t *testing.T, query string, into any) {
	t.Helper()
	must(t, m.tryScan(t, query, into))
}

// holds reports whether the server responds and finds a condition true.
func (m *member) holds(t *testing.T, condition string) (holds bool) {
	return m.tryScan(t, "SELECT "+condition, &holds) == nil && holds
}

func (m *member) tryScan(t *testing.T, query string, into any) error {
	conn, err := m.connect(t, administrator, "postgres")
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())
	return conn.QueryRow(t.Context(), query).Scan(into)
}
