package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// fullPipe returns a pipe on which every write blocks.
func fullPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.Close()
		w.Close()
	})
	go w.Write(make([]byte, 4<<20))
	if _, err := r.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestAServerRevokesAndStopsWhileItsLogIsNotRead(t *testing.T) {
	t.Parallel()
	var revocations atomic.Int32
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/revoke" && revocations.Add(1) == 1 { // so that the scheduler has something to log
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, `{"data":{}}`)
	}))
	defer target.Close()

	banner := &process{t: t}
	cmd := leaseholdCommand(nil, "server", "-dev", "-dev-listen-address=127.0.0.1:0", "-dev-root-token-id=root-of-s1", "-log-level=debug")
	cmd.Stdout, cmd.Stderr = banner, fullPipe(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()

	s := watchedServer{t, &http.Client{Timeout: harness.WaitLimit}, banner.awaitMatch(`VAULT_ADDR=(\S+)\s`)[1]}
	s.must("POST", "sys/mounts/hooks", `{"type":"webhook"}`)
	s.must("POST", "hooks/config", `{"allowed_hosts":["127.0.0.1"]}`)
	s.must("POST", "hooks/roles/ci",
		fmt.Sprintf(`{"issue_url":"%s/issue","revoke_url":"%[1]s/revoke","secret":"correct horse battery staple"}`, target.URL))
	s.must("POST", "hooks/creds/ci", `{"ttl":"1h"}`)

	harness.Eventually(t, "a second attempt to revoke", func() bool {
		s.must("PUT", "sys/leases/revoke-prefix/hooks", `{"sync":false}`) // skips the pause between attempts
		return revocations.Load() > 1
	})

	defer time.AfterFunc(harness.WaitLimit, func() { cmd.Process.Kill() }).Stop()
	if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
		t.Errorf("stopping: %v", err)
	}
}
