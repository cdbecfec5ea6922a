//go:build integration

package conformance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/seal"
)

// TestT28_GenerateRoot: an operator who can read the seal key on a node gets a root token through any node, and nobody else does.
// (T28)
func TestT28_GenerateRoot(t *testing.T) {
	key := filepath.Join(cluster.Dir, "seal.key")
	for i, node := range cluster.Nodes {
		out, errs, code := cluster.CLI("operator", "generate-root", "-token=none", "-address="+node, "-seal-key-file="+key)
		token, found := strings.CutPrefix(strings.TrimSpace(out), "Root Token: ")
		if code != 0 {
			t.Fatalf("node %d: exit code %d, want 0: %s%s", i+1, code, out, errs)
		}
		if !found {
			t.Fatalf("node %d: got %s%s, want a root token", i+1, out, errs)
		}

		if out, errs, code := cluster.CLI("token", "lookup", "-token="+token, "-field=policies"); code != 0 {
			t.Errorf("node %d: the token is refused: %s%s", i+1, out, errs)
		} else if !strings.Contains(out, "root") {
			t.Errorf("node %d: the token has the policies %s, want root", i+1, out)
		}

		if _, errs, code := cluster.CLI("token", "revoke", "-self", "-token="+token); code != 0 {
			t.Error(errs)
		}
	}

	foreign := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(foreign, []byte(strings.Repeat("A", 4*seal.KeySize/3+1)+"="), 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs, code := cluster.CLI("operator", "generate-root", "-seal-key-file="+foreign)
	if code != 2 {
		t.Errorf("with another key: exit code %d, want 2: %s", code, errs)
	}
	if !strings.Contains(errs, "not made with the seal key") {
		t.Errorf("with another key: got %s, want a refusal of the key", errs)
	}
}
