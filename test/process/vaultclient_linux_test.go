package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/test/harness"
)

// This is the one run of real nodes in "make test". A second lease, which nobody renews, shows when the first would have ended.
func TestVaultsClientKeepsALeaseThroughAKillOfTheLeader(t *testing.T) {
	c := started(t)(harness.StartBinary(currentBinary(t), 3, takePorts(t)))
	c.mount("jobs")
	leader := c.leader()
	client, err := vault.NewClient(&vault.Config{Address: c.Nodes[c.others(leader)[0]-1], HttpClient: api, MaxRetries: 5})
	if err != nil {
		t.Fatal(err)
	}
	client.SetToken(c.Token)
	client.ClearNamespace()
	client.SetWrappingLookupFunc(func(_, _ string) string { return "" }) // whatever VAULT_WRAP_TTL says
	issue := func() string {
		secret, err := client.Logical().Write("jobs/nightly", map[string]any{"ttl": "15s"})
		if err != nil {
			t.Fatal(err)
		}
		return secret.LeaseID
	}
	kept, abandoned := issue(), issue()

	c.script("kill", strconv.Itoa(leader))
	if renewed, err := client.Sys().Renew(kept, 3600); err != nil || renewed.LeaseDuration < 3500 {
		t.Fatalf("the renewal after the kill: got %+v, %v, want an hour", renewed, err)
	}

	c.script("start", strconv.Itoa(leader))
	eventually(t, "the abandoned lease ends", func() bool { return c.lookup(leader, abandoned).status == 400 })
	for _, address := range c.Nodes {
		if err := client.SetAddress(address); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Sys().Lookup(kept); err != nil {
			t.Errorf("the renewed lease at %s: %v", address, err)
		}
	}
}

// currentBinary returns LEASEHOLD_BIN, or builds a binary, so that "go test ./..." works in a fresh clone.
func currentBinary(t *testing.T) string {
	t.Helper()
	if binary := os.Getenv("LEASEHOLD_BIN"); binary != "" {
		return binary
	}
	binary := filepath.Join(t.TempDir(), "leasehold")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", binary, "../../cmd/leasehold").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return binary
}
