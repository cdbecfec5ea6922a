//go:build system

package docs

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// code returns the blocks of a page in a programming language.
func code(t *testing.T, page, language string, want int) []string {
	t.Helper()
	var found []string
	for _, m := range regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(read(t, page), -1) {
		found = append(found, m[1])
	}
	if len(found) != want {
		t.Fatalf("%s has %d blocks in %s, want %d: say here what runs a new one", page, len(found), language, want)
	}
	return found
}

// goExample compiles a program below examples/.
func goExample(t *testing.T, name string) *exec.Cmd {
	t.Helper()
	binary := filepath.Join(t.TempDir(), name)
	build := exec.Command("go", "build", "-buildvcs=false", "-o="+binary, "./examples/"+name)
	build.Dir = cluster.Root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", name, err, out)
	}
	return exec.Command(binary)
}

func pythonExample(file string) *exec.Cmd {
	return exec.Command("/usr/bin/python3", filepath.Join(cluster.Root, "examples", file))
}

// withoutDefaultDriver runs a Python program for which postgresql:// means a driver that is not installed. That is so from SQLAlchemy 2.1
// on, whose default is psycopg 3.
const withoutDefaultDriver = `
import runpy, sys, sqlalchemy.dialects
sqlalchemy.dialects.registry.register("postgresql", "not_installed", "dialect")
runpy.run_path(sys.argv[1], run_name="__main__")
`

// wantExcerpts checks that a page has one block in the language for each file below examples/, and that it is a part of that file.
func wantExcerpts(t *testing.T, page, language string, files ...string) {
	t.Helper()
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for i, excerpt := range code(t, page, language, len(files)) {
		if !strings.Contains(words(read(t, "examples/"+files[i])), words(excerpt)) {
			t.Errorf("%s shows code that is not in examples/%s:\n%s", page, files[i], excerpt)
		}
	}
}

// database is a PostgreSQL server. The cluster leases its logins to clients that log in with an AppRole.
type database struct {
	*dbtest.Server
	env []string // environment of the programs
}

// newDatabase sets up the engine, and grants access with the AppRole guide's commands and those of a page below docs/.
func newDatabase(t *testing.T, page string) *database {
	t.Helper()
	d := &database{Server: dbtest.StartPostgres(t)}
	policy, role, files := appRoleSteps(t)
	access := policy + role + files + step{page: page, block: "export ROLE_ID"}.find(t).text
	env := []string{"URL=" + d.URL(d.Addr), "LOGIN=" + d.User, "SECRET=" + d.Password, "ACCESS=" + access}

	t.Cleanup(func() {
		run(t, t.TempDir(), "leasehold secrets disable postgresql; leasehold auth disable approle; true")
	})
	ids := run(t, t.TempDir(), `set -e
		{
			leasehold secrets disable postgresql || true # other pages use this path too
			leasehold secrets enable -path=postgresql database
			leasehold write postgresql/config/app plugin_name=postgresql-database-plugin connection_url="$URL" \
				username="$LOGIN" password="$SECRET" allowed_roles=readonly
			leasehold write postgresql/roles/readonly db_name=app default_ttl=1h max_ttl=24h \
				creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"
			eval "$ACCESS"
		} > log 2>&1 || { cat log; exit 1; }
		echo $ROLE_ID $SECRET_ID`, env...)

	roleID, secretID, _ := strings.Cut(strings.TrimSpace(ids), " ")
	_, address, _ := strings.Cut(d.URL(d.Addr), "@")
	d.env = append(cluster.Env(), "ROLE_ID="+roleID, "SECRET_ID="+secretID, "DATABASE_URL=postgresql://"+address, "LISTEN=127.0.0.1:8590")
	return d
}

// logins returns the names of the existing logins.
func (d *database) logins(t *testing.T) []string {
	return d.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'")
}

// created returns the number of logins that were ever created.
func (d *database) created() int { return strings.Count(d.Log(), `: CREATE ROLE "v-`) }

// start starts a program. It returns the output and a channel that receives the result when the program exits.
func (d *database) start(t *testing.T, cmd *exec.Cmd) (*bytes.Buffer, <-chan error) {
	t.Helper()
	out := new(bytes.Buffer)
	cmd.Env, cmd.Stdout, cmd.Stderr = d.env, out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() { _ = cmd.Process.Kill() }) // it has exited already, unless the test failed
	return out, ended
}

// runService runs a program that is a service. Its login is revoked while it runs, and it must continue with exactly one new
// login. After its end no login is left.
func (d *database) runService(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	before := d.created()
	out, ended := d.start(t, cmd)
	first := awaitOtherUser(t, "")

	run(t, t.TempDir(), "leasehold lease revoke -prefix -sync postgresql/creds/readonly")
	second := awaitOtherUser(t, first)
	if got := d.logins(t); len(got) != 1 || got[0] != second {
		t.Errorf("the logins %q live, want only the second, %s", got, second)
	}
	if made := d.created() - before; made != 2 {
		t.Errorf("%d logins were made, want 2: one revocation makes one", made)
	}

	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("the service ended with %v:\n%s", err, out)
		}
	case <-time.After(harness.WaitLimit):
		t.Fatal("the service does not end")
	}
	d.awaitNoLogins(t)
}

// awaitOtherUser waits until the service responds with another user than the given one, and returns that.
func awaitOtherUser(t *testing.T, other string) (name string) {
	t.Helper()
	harness.Eventually(t, fmt.Sprintf("the service has another login than %q", other), func() bool {
		response, err := http.Get("http://127.0.0.1:8590/")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		name = string(text)
		return err == nil && response.StatusCode == http.StatusOK && name != other
	})
	return name
}

// loseUser runs a service, and drops its user while the pool has a session open. The lease stays active, and is not renewed for half an
// hour, so only the service can notice.
func (d *database) loseUser(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	out, ended := d.start(t, cmd)
	first := awaitOtherUser(t, "")
	d.Exec(t, `DROP ROLE "`+first+`"`)
	awaitOtherUser(t, first)

	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Errorf("the service ended with %v, want success:\n%s", err, out)
	}
	if !strings.Contains(out.String(), "is gone") {
		t.Errorf("the service logged\n%s\nwant that its user is gone", out)
	}
	d.awaitNoLogins(t)
}

func (d *database) awaitNoLogins(t *testing.T) {
	t.Helper()
	if !harness.Poll(func() bool { return len(d.logins(t)) == 0 }) {
		t.Fatalf("the program has left %q", d.logins(t))
	}
}

// runJob runs a program that prints its login, and must leave none behind.
func (d *database) runJob(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	out, ended := d.start(t, cmd)
	if err := <-ended; err != nil {
		t.Errorf("the job ended with %v, want success: %q", err, out)
	}
	if !regexp.MustCompile(`^done by v-\S+\n$`).MatchString(out.String()) {
		t.Errorf("the job printed %q, want who has done it", out)
	}
	d.awaitNoLogins(t)
}

// TestPrograms follows the pages for programmers, and runs their examples with a real database. The Go examples have unit tests too.
func TestPrograms(t *testing.T) {
	t.Run("Go", func(t *testing.T) {
		wantExcerpts(t, "docs/use/go.md", "go", "service-go/main.go", "service-go/main.go")
		d := newDatabase(t, "use/go.md")
		t.Run("service", func(t *testing.T) { d.runService(t, goExample(t, "service-go")) })
		t.Run("service whose user is lost", func(t *testing.T) { d.loseUser(t, goExample(t, "service-go")) })
		t.Run("job", func(t *testing.T) { d.runJob(t, goExample(t, "job-go")) })
		t.Run("service with Vault's client", func(t *testing.T) { d.runService(t, goExample(t, "service-vault-go")) })
		t.Run("service with Vault's client whose user is lost", func(t *testing.T) { d.loseUser(t, goExample(t, "service-vault-go")) })
	})

	t.Run("Python", func(t *testing.T) {
		wantExcerpts(t, "docs/use/python.md", "python", "job-python/job.py", "service-python/service.py", "service-python/service.py")
		d := newDatabase(t, "use/python.md")
		t.Run("service", func(t *testing.T) { d.runService(t, pythonExample("service-python/service.py")) })
		t.Run("service with another default driver", func(t *testing.T) {
			service := filepath.Join(cluster.Root, "examples/service-python/service.py")
			d.runService(t, exec.Command("/usr/bin/python3", "-c", withoutDefaultDriver, service))
		})
		t.Run("job", func(t *testing.T) { d.runJob(t, pythonExample("job-python/job.py")) })
		t.Run("test", func(t *testing.T) { run(t, cluster.Root, "/usr/bin/python3 examples/service-python/test_lease.py") })
	})
}
