//go:build integration

package siteloss

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

func TestInitShowsTheHashAndANodeWithoutTheKeyIsNotReady(t *testing.T) {
	c := newOutside(t).machines(3)
	c.configure(c.kmsBlock)
	c.start(c.nodes...)
	c.awaitFormed()
	var made client.InitResponse
	c.decode(&made, "operator", "init")
	c.token = made.RootToken
	c.awaitServing()
	if want := c.keyStatus().Hash; made.SealKeyHash != want {
		t.Fatalf("init shows the hash %q, want %q", made.SealKeyHash, want)
	}
	n := c.nodes[0]
	if leader, err := c.client(n).Leader(t.Context()); err == nil && leader.IsSelf {
		n = c.nodes[1]
	}
	harness.Eventually(t, "the hash is logged", func() bool { return strings.Contains(n.log(), made.SealKeyHash) })

	n.kill()
	must(t, os.Remove(filepath.Join(n.data(), "seal-keys.json")))
	c.configure(c.transitBlock)
	manager := c.listenAsSystemd()
	c.start(n)
	harness.Eventually(t, "status says why the node is not ready", func() bool {
		_, all, err := c.run(n, "status")
		return err != nil && strings.Contains(all, "lacks the seal key") && !strings.Contains(all, "too old")
	})

	response, err := http.Get("http://" + n.api + "/v1/sys/health?standbyok=true")
	must(t, err)
	response.Body.Close()
	health, _, err := c.client(n).Health(t.Context())
	switch {
	case err != nil:
		t.Errorf("ask for the node's health: %v", err)
	case response.StatusCode != http.StatusServiceUnavailable:
		t.Errorf("status of the health check = %d, want 503", response.StatusCode)
	case !health.Sealed:
		t.Errorf("health = %+v, want it sealed", health)
	case health.Health.Healthy:
		t.Errorf("health = %+v, want it not healthy", health.Health)
	}

	// The first message comes when a node that only waits for others would count as started.
	if got := manager.await(t, "lacks the seal key"); strings.Contains(got, "READY=1") {
		t.Errorf("systemd was told that the node is ready:\n%s", got)
	}
	c.configure(c.kmsBlock)
	must(t, n.process.Process.Signal(syscall.SIGHUP))
	manager.await(t, "READY=1\nSTATUS=")
	c.awaitServing()
}

// notifySocket receives what nodes tell systemd.
type notifySocket struct{ net.PacketConn }

// listenAsSystemd applies to the nodes that are started from now on.
func (c *cluster) listenAsSystemd() notifySocket {
	dir, err := os.MkdirTemp("", "notify") // the path of a socket is limited to 107 bytes
	must(c.t, err)
	c.t.Cleanup(func() { os.RemoveAll(dir) })
	conn, err := net.ListenPacket("unixgram", filepath.Join(dir, "socket"))
	must(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	c.env = append(c.env, "NOTIFY_SOCKET="+conn.LocalAddr().String())
	return notifySocket{conn}
}

// await returns the messages up to and including the first with a text.
func (s notifySocket) await(t *testing.T, text string) (messages string) {
	t.Helper()
	must(t, s.SetReadDeadline(time.Now().Add(harness.WaitLimit)))
	for buf := make([]byte, 4096); !strings.Contains(messages, text); {
		n, _, err := s.ReadFrom(buf)
		if err != nil {
			t.Fatalf("no message has %q: %v\n%s", text, err, messages)
		}
		messages += string(buf[:n]) + "\n"
	}
	return messages
}

func TestANodeBehindAProxyThatAddsTheTransitToken(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(1)
	n, transit := c.nodes[0], c.transit.Config("")
	var stalls atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if stalls.Load() {
			<-t.Context().Done()
			return
		}
		r.Header.Set("X-Vault-Token", transit.Token)
		c.transit.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	c.configure(block(`seal "transit"`, "address", proxy.URL, "key_name", transit.KeyName))
	c.start(n)
	c.initialize()
	c.storeSecret()
	c.succeeds("validate", n.config()) // or systemd would refuse a reload
	n.kill()
	c.start(n)
	c.diagnoses(2, "Would every node start again? yes")

	stalls.Store(true)
	c.diagnoses(2, "n1: it would not get its seal key")
	c.wantSecret()
}
