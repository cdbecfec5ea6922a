package composekeys_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/composekeys"
)

// The nodes would trust the old CA, and reject each other's new certificates.
func TestANewCAIsNotMixedWithTheNodesCopiesOfTheOldOne(t *testing.T) {
	clone := t.TempDir()
	if err := os.WriteFile(filepath.Join(clone, "docker-compose.yml"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := composekeys.Create(clone, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"*.pem", "n?/node*.pem"} {
		found, _ := filepath.Glob(filepath.Join(clone, ".compose", pattern))
		for _, path := range found {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := composekeys.Create(clone, time.Now()); err == nil || !strings.Contains(err.Error(), "n1/ca.pem") {
		t.Errorf("got %v, want a refusal that names the copy of the old CA", err)
	}
}
