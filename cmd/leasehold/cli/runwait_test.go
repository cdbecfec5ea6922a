package cli_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A waiter that gave up at a failover would leave behind a slot that blocks the role until intent_deadline.
func TestRunWaitsForItsTurnThroughAFailover(t *testing.T) {
	var mu sync.Mutex
	var keys []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/db/creds/m" {
			io.WriteString(w, `{"data":{}}`)
			return
		}
		if wait := r.URL.Query().Get("wait"); wait != "25s" {
			t.Errorf("one call waits for %s, want 25s", wait)
		}

		mu.Lock()
		defer mu.Unlock()
		keys = append(keys, r.Header.Get("Idempotency-Key"))
		switch len(keys) {
		case 1:
			http.Error(w, `{"errors":["the leader was lost"]}`, http.StatusGatewayTimeout)
		case 2:
			http.Error(w, `{"errors":["lock is held"]}`, http.StatusConflict)
		default:
			io.WriteString(w, `{"lease_id":"db/creds/m/1","lease_duration":3600,"data":{"username":"u"}}`)
		}
	}))
	defer server.Close()

	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, "run", "-path=db/creds/m", "wait=10m", "--", "true")
	cmd.Args[0] = "leasehold"
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "VAULT_TOKEN=hvs.test", "VAULT_ADDR="+server.URL, "GORACE=atexit_sleep_ms=0")
	if shown, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, shown)
	}

	mu.Lock()
	defer mu.Unlock()
	if len(keys) != 3 {
		t.Fatalf("the calls have the keys %q, want three calls", keys)
	}
	if keys[0] == "" {
		t.Error("the first call has no key, want one")
	}
	if len(slices.Compact(slices.Clone(keys))) != 1 {
		t.Errorf("the calls have the keys %q, want the same each time", keys)
	}
}

func TestASecondLoginRemembersStandardInput(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	for _, source := range []string{"-", "@/dev/stdin"} {
		logins := make(chan string, 2)
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasSuffix(r.URL.Path, "/login") {
				http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
				return
			}
			body, _ := io.ReadAll(r.Body)
			logins <- string(body)
			io.WriteString(w, `{"auth":{"client_token":"hvs.test","lease_duration":3600}}`)
		}))

		cmd := exec.Command(exe, "run", "-method=approle", "-login=role_id=r", "-login=secret_id="+source,
			"-path=db/creds/m", "wait=10m", "--", "true")
		cmd.Args[0], cmd.Stdin = "leasehold", strings.NewReader("piped\n")
		cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "VAULT_ADDR="+server.URL, "GORACE=atexit_sleep_ms=0")
		shown, _ := cmd.CombinedOutput()
		server.Close()
		close(logins)

		first, second := <-logins, <-logins
		if !strings.Contains(first, `"piped"`) {
			t.Errorf("%s: first login = %s, want the piped secret ID in it:\n%s", source, first, shown)
		}
		if second != first {
			t.Errorf("%s: second login = %s, want the same as the first, %s:\n%s", source, second, first, shown)
		}
	}
}
