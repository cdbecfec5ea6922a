//go:build integration

package process

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// TestRotateRootAndRestore follows one account through a wrong port, rotations with and without scheduled snapshots, and rewinds.
func TestRotateRootAndRestore(t *testing.T) {
	t.Parallel()
	c, srv := start(t, 1), dbtest.StartPostgres(t)
	srv.Exec(t, `CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'first-password'`)
	c.must(200, 1, "POST", "sys/namespaces/team", "")
	for _, prefix := range []string{"sys/mounts/db", "sys/mounts/reports", "team/sys/mounts/db"} {
		c.must(204, 1, "POST", prefix, `{"type":"database"}`)
	}

	connect := func(mount, addr string) {
		c.must(204, 1, "POST", mount+"/config/main",
			object(t, map[string]any{"plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
				"connection_url": srv.URL(addr), "username": "keeper", "password": "first-password", "verify_connection": false}))
	}

	connect("db", harness.Refused(t))
	c.must(204, 1, "POST", "db/roles/app", `{"db_name":"main","creation_statements":"CREATE ROLE {{name}} LOGIN PASSWORD {{password}}"}`)
	if r := c.send(1, "GET", "db/creds/app", ""); r.status == http.StatusOK {
		t.Fatal("the wrong port has answered")
	}
	for _, mount := range []string{"db", "reports", "team/db"} {
		connect(mount, srv.Addr) // the failed issue does not block the correction
	}

	run := func(args ...string) string {
		out, err := c.cli(1, args...)
		if err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
		return out
	}
	wantFailing := func(snapshot string, paths ...string) {
		t.Helper()
		run("operator", "raft", "snapshot", "restore", "-rewind", snapshot)
		eventually(t, "the hold can be read", func() bool { return c.send(1, "GET", "sys/storage/raft/hold", "").status == http.StatusOK })
		out := run("status")
		for _, path := range paths {
			if !strings.Contains(out, " "+path+"/config/main: connect: the database refuses the connection's account") {
				t.Errorf("the status does not name %s:\n%s", path, out)
			}
		}
		if want := fmt.Sprintf("%d working, %d failing", 3-len(paths), len(paths)); !strings.Contains(out, want) {
			t.Errorf("the status lacks %q:\n%s", want, out)
		}
	}

	before := filepath.Join(t.TempDir(), "before.snap")
	run("operator", "raft", "snapshot", "save", before)
	if got := c.must(204, 1, "POST", "db/rotate-root/main", "").header.Get(client.WarningHeader); !strings.Contains(got, "snapshot save") {
		t.Errorf("without a schedule: got the warning %q", got)
	}

	c.script("down")
	dir := filepath.Join(c.Dir, "backups")
	c.configureStorage(1, fmt.Sprintf("snapshot_dir = %q\n", dir))
	c.script("up")
	got := c.must(204, 1, "POST", "reports/rotate-root/main", "").header.Get(client.WarningHeader)
	if got != "" && !strings.Contains(got, "still being saved") {
		t.Errorf("with a schedule: got the warning %q", got)
	}

	var saved []string
	eventually(t, "a snapshot follows the rotation", func() bool {
		saved, _ = filepath.Glob(filepath.Join(dir, "*.snap"))
		return got == "" || len(saved) > 1
	})
	if len(saved) == 0 {
		t.Fatal("no snapshot was saved")
	}

	wantFailing(saved[len(saved)-1], "team/db") // another namespace never gets the password
	wantFailing(before, "db", "reports", "team/db")
}

// The snapshot has a password that no longer works, and lacks the lease.
func TestARestoreDestroysNewerLoginsAfterRotateRoot(t *testing.T) {
	t.Parallel()
	c, srv := start(t, 1), dbtest.StartPostgres(t)
	srv.Exec(t, `CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'first-password'`, `GRANT pg_signal_backend TO keeper`)
	c.must(204, 1, "POST", "sys/mounts/db", `{"type":"database"}`)
	c.must(204, 1, "POST", "db/config/main", object(t, map[string]any{"plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
		"connection_url": srv.URL(srv.Addr), "username": "keeper", "password": "first-password", "verify_connection": false}))
	c.must(204, 1, "POST", "db/roles/app", `{"db_name":"main","creation_statements":"CREATE ROLE {{name}} LOGIN PASSWORD {{password}}"}`)

	snapshot := func(args ...string) {
		if out, err := c.cli(1, append([]string{"operator", "raft", "snapshot"}, args...)...); err != nil {
			t.Fatalf("%v: %v: %s", args, err, out)
		}
	}
	file := filepath.Join(t.TempDir(), "before.snap")
	snapshot("save", file)
	c.must(204, 1, "POST", "db/rotate-root/main", "")
	user := c.must(200, 1, "GET", "db/creds/app", "").field("data.username")

	exists := func() bool { return len(srv.Column(t, "SELECT rolname FROM pg_roles WHERE rolname = $1", user)) > 0 }
	snapshot("restore", file)
	if !exists() {
		t.Fatal("the user is gone during the hold")
	}

	snapshot("release")
	eventually(t, "the user is dropped", func() bool { return !exists() })
}
