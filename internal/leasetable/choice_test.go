package leasetable_test

import (
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/leasetable"
)

func TestNoPartOfACellRunsAsAFormula(t *testing.T) {
	role, _, _ := leasetable.Choose([]string{"role"})

	for text, want := range map[string]string{"=1+1": "'=1+1", "Doe;=1+1": "Doe;'=1+1", "Doe; Jane": "Doe; Jane", "-2": "-2"} {
		if got := role.AppendRow(nil, &client.FoundLease{Role: text}); got[0] != want {
			t.Errorf("%q becomes %q, want %q", text, got[0], want)
		}
	}
}
