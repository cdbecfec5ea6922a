//go:build integration

package siteloss

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
	c.start(n)
	harness.Eventually(t, "status says why the node is not ready", func() bool {
		_, all, err := c.run(n, "status")
		return err != nil && strings.Contains(all, "lacks the seal key") && !strings.Contains(all, "too old")
	})
	response, err := http.Get("http://" + n.api + "/v1/sys/health?standbyok=true")
	must(t, err)
	response.Body.Close()
	health, _, err := c.client(n).Health(t.Context())
	if err != nil || response.StatusCode != http.StatusServiceUnavailable || !health.Sealed || health.Health.Healthy {
		t.Errorf("got %d, %+v, %v", response.StatusCode, health, err)
	}
}
