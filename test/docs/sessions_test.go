//go:build system

package docs

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"
)

// sessions are the pages whose blocks share one shell, with what they must print, in this order.
var sessions = map[string][]string{
	"docs/use/leases.md": {
		`status +active`, `lease_duration +2h`, `Success! Revoked lease: sandboxes/ann/`, `working under sandboxes/ann/`,
		`lease_id +sandboxes/bob/`,
	},
	"docs/engines/lock.md": {`lease_id +mutexes/report/`, `lease_duration +30s`},
	"docs/use/tokens.md": {
		`(?m)^read$`, `display_name +token-deploy`, `token_duration +2h`, `permission denied`, `the token is revoked`,
		`token_duration +30m`, `Success! Revoked any leases with prefix: auth/token/create/daemon`,
	},
	"docs/reference/policies.md": {
		`create, update\n`, `queued successfully`, `permission denied`, `production is denied`,
		`path "sys/leases/lookup/runners/staging"`, `(?m)^deny$`, `create, read, update\ndeny\n`,
	},
	"docs/reference/wrapping.md": {
		`auth/token/create\n`, `token_duration +10m`, `wrapping token is not valid`, `it opens only once`, `hello`,
	},
	"docs/operate/namespaces.md": {
		`lease_id +workers/1/`, `the token belongs to another namespace`, `lease_id +workers/2/`,
		`Namespace deleted: payments/ \(3 leases revoked\)`,
	},
	"docs/engines/lease.md": {
		`url\W+https://pr-42`, `lease_duration +2h`, `previews/shop/pr-42/\w+\n`, `previews/shop/pr-42/\w+ +active`,
		`Success! Revoked any leases`,
	},
}

func TestSessions(t *testing.T) {
	for name, wants := range sessions {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			script := prelude
			for _, b := range (document{name, read(t, name)}).blocks(t) {
				script += b.text
			}
			wantInOrder(t, run(t, t.TempDir(), script), wants...)
		})
	}
}

// TestREADME runs the README's two terminals. The only changes are the port and that the binary is built already.
func TestREADME(t *testing.T) {
	blocks := document{"README.md", read(t, "README.md")}.blocks(t)
	if len(blocks) != 2 {
		t.Fatalf("%d blocks, want the server's and the client's", len(blocks))
	}
	build, server, _ := strings.Cut(strings.TrimSpace(blocks[0].text), "\n")
	if !strings.HasPrefix(build, "make build ") {
		t.Fatalf("the README begins with %q, want make build", build)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()

	// The reader changes terminals when the server tells them to.
	script := fmt.Sprintf(`%s -dev-listen-address=%s >"$LOG" 2>&1 &
trap 'kill $!; wait' EXIT
until grep -qs 'In another terminal' "$LOG"; do kill -0 $! || { cat "$LOG"; exit 1; }; sleep 0.05; done
`, server, address) + strings.ReplaceAll(blocks[1].text, "127.0.0.1:8200", address)
	// A server refuses variables with its prefix that are not settings, and the harness sets some.
	out := run(t, cluster.Root, prelude+"unset ${!LEASEHOLD_@}\n"+script, "LOG="+t.TempDir()+"/log")
	wantInOrder(t, out, `lease_id +demo/first/`, `lease_duration +1h`, `queued successfully`)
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
