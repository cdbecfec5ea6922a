//go:build manual

package sim

import (
	"os"
	"testing"
)

// TestKeptHistory checks the saved history that LEASEHOLD_SIM_HISTORY names.
func TestKeptHistory(t *testing.T) {
	path := os.Getenv("LEASEHOLD_SIM_HISTORY")
	if path == "" {
		t.Fatal("set LEASEHOLD_SIM_HISTORY to the file of a saved history")
	}
	h, err := loadHistory(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range h.check() {
		t.Error(v)
	}
}
