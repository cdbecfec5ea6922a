//go:build system

package docs

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tutorial is one long session: its blocks depend on each other.
const tutorial = "docs/start/tutorial.md"

// prelude makes curl fail if the server returns an error, because no sample in a document may fail.
const prelude = `set -euo pipefail
curl() { command curl --fail-with-body --silent --show-error "$@"; }
`

// run runs a shell script in a directory and returns its output.
func run(t *testing.T, dir, shell string, env ...string) string {
	t.Helper()
	cmd := exec.Command("bash", "-c", shell)
	cmd.Dir = dir
	cmd.Env = append(cluster.Env(), "PATH="+filepath.Join(cluster.Root, "bin")+":"+os.Getenv("PATH"))
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, shell, out)
	}
	return string(out)
}

// TestTutorial runs the blocks of docs/start/tutorial.md in one shell, in the root directory of the repository, because later blocks
// use the variables of earlier ones. They also start a PostgreSQL and kill a node of this package's cluster.
func TestTutorial(t *testing.T) {
	sh := openShell(t, cluster.Root)
	t.Cleanup(func() { run(t, cluster.Root, "scripts/postgres.sh wipe") })

	sh.follow(guide{
		page: strings.TrimPrefix(tutorial, "docs/"),
		// This package's cluster has another directory and other ports, and any of its nodes may lead.
		with: []string{
			"@.cluster/", "@" + cluster.Dir + "/", "127.0.0.1:82", "127.0.0.1:85", "  leader  ", " role… ", "  follower  ", " role… ",
		},
		before: map[string]func(){
			// The script waits for a leader, but not for the others to follow it.
			"cluster.sh status\n": func() {
				sh.run(`roles() { scripts/cluster.sh status | awk '{print $2}' | sort | xargs; }
eventually eval 'test "$(roles)" = "follower follower leader"'`)
			},
			// The session ends a moment before the user is dropped.
			"leasehold lease renew \"$lease\"": func() { sh.run(`eventually eval '! leasehold lease lookup "$lease"'`) },
		},
	})

	const users = `scripts/postgres.sh psql -Atc "` + leasedUsers + `"`
	if left := sh.run(users); left != "" {
		t.Errorf("the tutorial leaves the users %q, want none", left)
	}

	// The page offers an outage, after which the data must still be there.
	sh.run("scripts/postgres.sh stop; scripts/postgres.sh start; scripts/postgres.sh psql -c 'TABLE items'")

	// A set-up that was interrupted is done again.
	sh.run(`scripts/postgres.sh psql -c 'DROP TABLE items'; rm "$LEASEHOLD_CLUSTER_DIR/postgres/complete"
scripts/postgres.sh start; scripts/postgres.sh psql -c 'TABLE items'`)

	files := sh.run("readlink -n " + cluster.Dir + "/postgres/data; scripts/postgres.sh wipe")
	if _, err := os.Stat(files); err == nil {
		t.Errorf("%s is left after a wipe", files)
	}
}

// receiver is the service of docs/engines/webhook.md, at the address that the page uses.
type receiver struct {
	t    *testing.T
	seen map[string]int // number of calls by action
}

const pageSecret = "correct horse battery staple"

func (s *receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		s.t.Error(err)
	}
	stamp, sum, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("X-Leasehold-Signature"), "t="), ",v1=")
	mac := hmac.New(sha256.New, []byte(pageSecret))
	fmt.Fprintf(mac, "%s.%s", stamp, body)
	if sum != hex.EncodeToString(mac.Sum(nil)) {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	action := strings.TrimPrefix(r.URL.Path, "/leasehold/")
	s.seen[action]++
	if action == "issue" {
		io.WriteString(w, `{"data":{"login":"a","password":"b"}}`)
		return
	}
	w.WriteHeader(http.StatusGone) // the page requires this for an unknown name
}

// TestWebhookPage runs the blocks of docs/engines/webhook.md. The only change is the host name of the page's service, which is replaced
// by one on this machine.
func TestWebhookPage(t *testing.T) {
	service := &receiver{t: t, seen: make(map[string]int)}
	server := httptest.NewServer(service)
	defer server.Close()
	host := strings.TrimPrefix(server.URL, "http://")
	here := strings.NewReplacer("https://accounts.example.com", server.URL, "accounts.example.com", host)
	page := document{"docs/engines/webhook.md", read(t, "docs/engines/webhook.md")}

	dir := t.TempDir()
	vector := regexp.MustCompile(`(?m)^    (\{"action":"revoke".*\})$`).FindStringSubmatch(page.text)
	header := regexp.MustCompile(`X-Leasehold-Signature: t=1800003600,v1=([0-9a-f]{64})`).FindStringSubmatch(page.text)
	if vector == nil {
		t.Fatal("the page has no body to check a signature against")
	}
	if header == nil {
		t.Fatal("the page has no header with a signature")
	}
	if err := os.WriteFile(filepath.Join(dir, "body"), []byte(vector[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	// The expected output of each block, in order.
	wants := []string{"", `"lease_id":"hooks/creds/ci/`, header[1], "HTTP/1.1 410"}
	blocks := page.blocks(t)
	if len(blocks) != len(wants) {
		t.Fatalf("%d blocks, want %d: say here what a new one prints", len(blocks), len(wants))
	}
	for i, b := range blocks {
		shell := prelude + here.Replace(b.text)
		if strings.HasPrefix(wants[i], "HTTP/1.1 4") { // the page announces this error
			shell = "set -euo pipefail\n" + here.Replace(b.text)
		}
		if out := run(t, dir, shell, "SECRET="+pageSecret); !strings.Contains(out, wants[i]) {
			t.Errorf("docs/engines/webhook.md:%d prints no %q:\n%s", b.line, wants[i], out)
		}
	}

	if service.seen["issue"] != 1 {
		t.Errorf("the service saw %v, want one issue", service.seen)
	}
	if service.seen["revoke"] != 1 {
		t.Errorf("the service saw %v, want one revoke, the one by hand", service.seen)
	}
	run(t, dir, prelude+"leasehold lease revoke -prefix -sync hooks && leasehold secrets disable hooks")
}

// withOwnTest are the pages whose blocks another test runs.
var withOwnTest = []string{
	installPage,
	locksPage,
	tutorial,
	"docs/auth/jwt.md",
	"docs/engines/mysql.md",
	"docs/engines/redis.md",
	"docs/engines/webhook.md",
	"docs/operate/moving.md",
	"docs/operate/revoke-access.md",
	"docs/operate/role-does-not-work.md",
	"docs/operate/targets.md",
	"docs/reference/api/access.md",
	"docs/reference/api/batches.md",
	"docs/reference/api/leases.md",
	"docs/reference/api/locks.md",
	"docs/reference/api/revocation.md",
	"docs/reference/events.md",
	"docs/use/approle.md",
	"docs/use/aws-machines.md",
	"docs/use/ci.md",
	"docs/use/curl.md",
	"docs/use/go.md",
	"docs/use/migrations.md",
	"docs/use/people.md",
	"docs/use/pods.md",
	"docs/use/python.md",
	"docs/use/services.md",
}

// TestOtherPages runs all other blocks, each page in its own shell and directory.
func TestOtherPages(t *testing.T) {
	for _, d := range documents(t) {
		if slices.Contains(withOwnTest, d.name) || sessions[d.name] != nil || !strings.Contains(d.text, "```sh\n") {
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			dir := t.TempDir()
			d.text = strings.ReplaceAll(d.text, "/tmp/", dir+"/") // so that no files of an earlier run are in the way
			openShell(t, dir).followDocument(d, guide{})
		})
	}
}

// blocks returns the shell blocks of a document, for a test that runs them by itself.
func (d document) blocks(t *testing.T) []block {
	t.Helper()
	var out []block
	for _, b := range d.allBlocks(t) {
		if b.kind != "sh" {
			continue
		}
		if b.output != "" {
			t.Errorf("%s:%d shows its output, which this test would not compare: use shell.follow", d.name, b.line)
		}
		out = append(out, b)
	}
	return out
}
