//go:build system

package docs

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// sessions are the pages whose blocks share one shell, with what they must print, in this order.
var sessions = map[string][]string{
	"docs/reference/policies.md": {
		`create, update\n`, `queued successfully`, `permission denied`, `production is denied`,
		`path "sys/leases/lookup/runners/staging"`, `(?m)^deny$`, `create, read, update\ndeny\n`,
	},
	"docs/operate/namespaces.md": {
		`lease_id +workers/1/`, `the token belongs to another namespace`, `lease_id +workers/2/`,
		`Namespace deleted: payments/ \(3 leases revoked\)`,
	},
}

func TestSessions(t *testing.T) {
	for name, wants := range sessions {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := openShell(t, t.TempDir()).follow(guide{page: strings.TrimPrefix(name, "docs/")})
			wantInOrder(t, out, wants...)
		})
	}
}

const installPage = "docs/start/install.md"

// TestDevelopmentServer follows the page in the second terminal, while the server runs in the first. The only change is the port.
func TestDevelopmentServer(t *testing.T) {
	server := step{page: "start/install.md", block: "leasehold server -dev"}.find(t).text
	address := startDevelopmentServer(t)
	openShell(t, t.TempDir()).follow(guide{page: "start/install.md", with: []string{server, "true\n", "127.0.0.1:8200", address}})
}

// startDevelopmentServer runs the manual's command for it until the end of the test, and returns the server's host and port.
func startDevelopmentServer(t *testing.T) string {
	t.Helper()
	address := porttest.FreeAddr(t)

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()

	command := strings.TrimSpace(step{page: "start/install.md", block: "leasehold server -dev"}.find(t).text)
	server := exec.CommandContext(t.Context(), "bash", "-c", "exec "+command+" -dev-listen-address="+address)
	server.Env = []string{"PATH=" + filepath.Dir(cluster.Bin)}
	server.Stdout, server.Stderr = log, log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the context has killed it

	// The reader changes terminals when the server tells them to.
	var printed []byte
	ready := harness.Poll(func() bool {
		printed, _ = os.ReadFile(log.Name())
		return bytes.Contains(printed, []byte("In another terminal"))
	})
	if !ready {
		t.Fatalf("the development server is not ready:\n%s", printed)
	}
	return address
}

// TestComposePageFailsOverAsTheREADMEDoes: TestFreshClone runs only the README's copy of these commands.
func TestComposePageFailsOverAsTheREADMEDoes(t *testing.T) {
	commands := step{page: "start/compose.md", block: "docker-compose kill"}.find(t)
	if !strings.Contains(read(t, "README.md"), commands.above+"\n```text\n"+commands.text+"```") {
		t.Errorf("the README has no such block:\n%s", commands.text)
	}
}

// wantInOrder checks that the patterns match one after the other, and that no warning surprises the reader.
func wantInOrder(t *testing.T, out string, patterns ...string) {
	t.Helper()
	if strings.Contains(out, "WARNING") {
		t.Errorf("the page prints a warning:\n%s", out)
	}
	rest := out
	for _, pattern := range patterns {
		at := regexp.MustCompile(pattern).FindStringIndex(rest)
		if at == nil {
			t.Fatalf("the page prints nothing like %s in its place:\n%s", pattern, out)
		}
		rest = rest[at[1]:]
	}
}
