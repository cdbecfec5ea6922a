//go:build system

package docs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/format"
	"io"
	"net/http"
	"os"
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

// compile runs the go command on files as if they were a package of this module, without writing them into it.
func compile(t *testing.T, files map[string]string, args ...string) {
	t.Helper()
	dir := t.TempDir()
	overlay := map[string]map[string]string{"Replace": {}}
	for name, text := range files {
		if formatted, err := format.Source([]byte(text)); err != nil || string(formatted) != text {
			t.Errorf("%s on the page is not as gofmt has it (%v)", name, err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		overlay["Replace"][filepath.Join(cluster.Root, "test/docs/onthepage", name)] = filepath.Join(dir, name)
	}
	text, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("go", append(args, "-overlay="+filepath.Join(dir, "overlay.json"), "./test/docs/onthepage")...)
	cmd.Dir = cluster.Root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
}

// program compiles a program of one file.
func program(t *testing.T, source string) *exec.Cmd {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "program")
	compile(t, map[string]string{"main.go": source}, "build", "-o="+binary)
	return exec.Command(binary)
}

// runTest compiles a program with its test, and runs the test.
func runTest(t *testing.T, source, test string) {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "program.test")
	compile(t, map[string]string{"main.go": source, "main_test.go": test}, "test", "-c", "-o="+binary)
	if out, err := exec.Command(binary, "-test.v").CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: Test")) {
		t.Errorf("%v\n%s", err, out)
	}
}

// database is a PostgreSQL server. The cluster leases its logins to clients that log in with an AppRole.
type database struct {
	*dbtest.Server
	env []string // environment of the programs
}

func newDatabase(t *testing.T) *database {
	t.Helper()
	d := &database{Server: dbtest.StartPostgres(t)}
	policy := code(t, "docs/use/go.md", "hcl", 1)[0]
	env := []string{"URL=" + d.URL(d.Addr), "LOGIN=" + d.User, "SECRET=" + d.Password, "POLICY=" + policy}
	t.Cleanup(func() { run(t, t.TempDir(), "leasehold secrets disable database; leasehold auth disable approle") })
	ids := run(t, t.TempDir(), `set -e
		{
			leasehold secrets enable database
			leasehold write database/config/app plugin_name=postgresql-database-plugin connection_url="$URL" username="$LOGIN" password="$SECRET" allowed_roles=app
			leasehold write database/roles/app db_name=app default_ttl=1h max_ttl=24h \
				creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"
			printf %s "$POLICY" | leasehold policy write app -
			leasehold auth enable approle
			leasehold write auth/approle/role/app token_policies=app token_ttl=2h
		} > log 2>&1 || { cat log; exit 1; }
		echo $(leasehold read -field=role_id auth/approle/role/app/role-id) $(leasehold write -f -field=secret_id auth/approle/role/app/secret-id)`, env...)
	role, secret, _ := strings.Cut(strings.TrimSpace(ids), " ")
	_, address, _ := strings.Cut(d.URL(d.Addr), "@")
	d.env = append(cluster.Env(), "ROLE_ID="+role, "SECRET_ID="+secret, "DATABASE_URL=postgresql://"+address, "LISTEN=127.0.0.1:8590")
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
	user := func(other string) (name string) {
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
	first := user("")
	run(t, t.TempDir(), "leasehold lease revoke -prefix -sync database/creds/app")
	second := user(first)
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

func (d *database) awaitNoLogins(t *testing.T) {
	t.Helper()
	if !harness.Poll(func() bool { return len(d.logins(t)) == 0 }) {
		t.Fatalf("the program has left %q", d.logins(t))
	}
}

// TestPrograms runs every program on the pages for programmers with a real database, and every test that they show.
func TestPrograms(t *testing.T) {
	d := newDatabase(t)
	ours, stock, python := code(t, "docs/use/go.md", "go", 3), code(t, "docs/use/vault-go.md", "go", 2), code(t, "docs/use/python.md", "python", 2)
	t.Run("a service in Go", func(t *testing.T) { d.runService(t, program(t, ours[0])) })
	t.Run("its test", func(t *testing.T) { runTest(t, ours[0], ours[2]) })
	t.Run("a job in Go", func(t *testing.T) {
		job := program(t, ours[1])
		out, ended := d.start(t, job)
		if err := <-ended; err != nil || !regexp.MustCompile(`^done by v-\S+\n$`).MatchString(out.String()) {
			t.Errorf("got %v and %q, want who has done it", err, out)
		}
		d.awaitNoLogins(t)
	})
	t.Run("a service with Vault's client", func(t *testing.T) { d.runService(t, program(t, stock[0])) })
	t.Run("the test of that", func(t *testing.T) { runTest(t, stock[0], stock[1]) })
	for i, name := range []string{"a service in Python", "a test in Python"} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), fmt.Sprintf("page%d.py", i))
			if err := os.WriteFile(file, []byte(python[i]), 0o600); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				d.runService(t, exec.Command("/usr/bin/python3", file))
				return
			}
			run(t, t.TempDir(), "/usr/bin/python3 "+file)
		})
	}
}
