package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// TestASignalEndsTheWaitsOfRun: a signal ends the wait for a lease, and the wait for its revocation.
func TestASignalEndsTheWaitsOfRun(t *testing.T) {
	t.Parallel()
	run := runUntilItHangs(t, "", "slots/a")
	_ = run.cmd.Process.Signal(syscall.SIGTERM)
	if code := run.awaitEnd(); code != 143 {
		t.Errorf("a signal while there is no lease: exit code %d, want 143:\n%s", code, run.output())
	}
	if !strings.Contains(run.output(), "interrupted") {
		t.Errorf("a signal while there is no lease: got\n%s\nwant interrupted in it", run.output())
	}

	run = runUntilItHangs(t, `{"lease_id":"slots/a/1","lease_duration":3600,"renewable":true}`, "sys/leases/revoke/")
	time.Sleep(time.Second) // an earlier signal counts as the one that has ended the command
	_ = run.cmd.Process.Signal(syscall.SIGTERM)
	if code := run.awaitEnd(); code != 2 {
		t.Errorf("a signal while the lease is being revoked: exit code %d, want 2:\n%s", code, run.output())
	}
	if !strings.Contains(run.output(), "interrupted") {
		t.Errorf("a signal while the lease is being revoked: got\n%s\nwant interrupted in it", run.output())
	}
}

// runUntilItHangs starts "leasehold run" with a server that issues a lease, unless that is "", and neither renews nor revokes it. It
// returns when a request for a path with the prefix hangs.
func runUntilItHangs(t *testing.T, lease, prefix string) *process {
	t.Helper()
	var hangs atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := strings.TrimPrefix(r.URL.Path, "/v1/"); {
		case path == "slots/a" && lease != "":
			io.WriteString(w, lease)
		case path == "auth/token/lookup-self":
			io.WriteString(w, `{"data":{"ttl":0}}`)
		default:
			if strings.HasPrefix(path, prefix) {
				hangs.Store(true)
			}
			_, _ = io.Copy(io.Discard, r.Body) // the server notices that the client has disconnected only after reading the body
			<-r.Context().Done()
		}
	}))
	t.Cleanup(api.Close)

	run := startTool(t, []string{"VAULT_ADDR=" + api.URL, "VAULT_TOKEN=x", "HOME=" + t.TempDir()}, "run", "-path=slots/a", "--", "true")
	if !harness.Poll(hangs.Load) {
		t.Fatalf("%s was never asked for:\n%s", prefix, run.output())
	}
	return run
}
