package lease_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestTenantIsTheNamespaceDirectlyBelowTheRoot(t *testing.T) {
	for path, want := range map[string]string{"": "", "shop/": "shop/", "shop/eu/test/": "shop/"} {
		if got := lease.Tenant(path); got != want {
			t.Errorf("Tenant(%q) = %q, want %q", path, got, want)
		}
	}
}
