package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// auditing starts a -dev server with an audit file, and returns a function that makes requests with the root token.
func auditing(t *testing.T, file string) (*process, func(method, path, body string) int) {
	t.Helper()
	s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", "-dev-root-token-id=root")
	url := s.awaitMatch(`export VAULT_ADDR=(\S+)\n`)[1]

	call := func(method, path, body string) int {
		t.Helper()
		req, err := http.NewRequest(method, url+"/v1/"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Vault-Token", "root")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body) // only the status is needed
		return resp.StatusCode
	}

	if got := call("PUT", "sys/audit/file", fmt.Sprintf(`{"type":"file","options":{"file_path":%q}}`, file)); got != 204 {
		t.Fatalf("enable: got %d, want 204", got)
	}
	return s, call
}

// SIGHUP reopens audit files: a file that was moved away is not changed any more, and the records continue in a new
// one.
func TestSIGHUPOpensAuditFilesAnew(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "audit.log")
	s, call := auditing(t, file)
	call("GET", "sys/mounts", "")

	moved := file + ".1"
	if err := os.Rename(file, moved); err != nil {
		t.Fatal(err)
	}
	s.hangUp()
	s.awaitMatch(`msg="audit files were reopened"`)
	before, err := os.ReadFile(moved)
	if err != nil {
		t.Fatalf("read what was moved away: %v", err)
	}
	if !strings.Contains(string(before), `"path":"sys/mounts"`) {
		t.Fatalf("what was moved away is\n%s\nwant the call of sys/mounts in it", before)
	}

	if got := call("GET", "sys/policies/acl?list=true", ""); got != 200 {
		t.Errorf("a call after it: got %d, want 200", got)
	}
	after, err := os.ReadFile(file)
	if err != nil {
		t.Errorf("read the new file: %v", err)
	} else if !strings.Contains(string(after), `"path":"sys/policies/acl"`) {
		t.Errorf("the new file is\n%s\nwant the call of sys/policies/acl in it", after)
	}
	if again, err := os.ReadFile(moved); err != nil || len(again) != len(before) {
		t.Errorf("what was moved away has changed from %d to %d bytes (%v)", len(before), len(again), err)
	}
}

// An audit file that cannot be opened is logged, and the node keeps running.
func TestSIGHUPTellsOfAnAuditFileThatCannotBeOpened(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "audit.log")
	s, call := auditing(t, file)

	// The directory is only moved, because the node would notice a deleted file by itself, before the signal.
	if err := os.Rename(dir, dir+".old"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // a file where the directory was
		t.Fatal(err)
	}
	s.hangUp()
	s.awaitMatch(`level=ERROR msg="an audit device could not be reopened".*` + "not a directory")
	if got := call("GET", "sys/health", ""); got != 200 {
		t.Errorf("health: got %d, want 200", got)
	}
	select {
	case <-s.done:
		t.Errorf("the server ended with %d:\n%s", s.code, s.output())
	case <-time.After(50 * time.Millisecond):
	}
}

// Profiles are served only if they are enabled, and only to tokens with sudo.
func TestProfilesOfAServer(t *testing.T) {
	t.Parallel()
	for enabled, want := range map[string]int{"false": 404, "true": 200} {
		s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", "-dev-root-token-id=root", "-enable-pprof="+enabled)
		url := s.awaitMatch(`export VAULT_ADDR=(\S+)\n`)[1]
		for _, path := range []string{"/v1/sys/pprof/goroutine?debug=1", "/debug/pprof/goroutine?debug=1"} {
			status, body := get(url+path, "root")
			if status != want {
				t.Errorf("enable_pprof = %s: %s: got %d %.100s, want %d", enabled, path, status, body, want)
			}
			if strings.Contains(body, "goroutine profile") != (want == 200) {
				t.Errorf("enable_pprof = %s: %s: got %.100s, want a profile: %t", enabled, path, body, want == 200)
			}
			if nobody, body := get(url+path, ""); nobody == 200 {
				t.Errorf("%s without a token: got %d %.100s", path, nobody, body)
			}
		}
	}
}

func TestAReloadRefusesTheSettingsOfAnotherNode(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	args, _ := single(t, key(1))
	p.WriteFile("node.hcl", []byte(`cluster_name = "blue"`))
	s := startServer(t, append(args, "-config="+p.Path("node.hcl"))...)
	s.serves()
	p.WriteFile("node.hcl", []byte(`cluster_name = "green"`))
	s.hangUp()
	s.awaitMatch(`level=ERROR msg="the settings were not reloaded".*of cluster green, but this is node \S+ of cluster blue`)
}
