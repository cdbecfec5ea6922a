package backend

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// A lock is kept only while it is held or waited for: users can create any number of keys.
func TestKeyedLockLeavesNothingBehind(t *testing.T) {
	locks := NewKeyedLock(2)
	unlock, err := locks.Lock(t.Context(), "db", "a")
	if err != nil {
		t.Fatal(err)
	}
	other, err := locks.Lock(t.Context(), "db", "b")
	if err != nil {
		t.Fatal(err)
	}

	if _, err := locks.Lock(t.Context(), "db", "c"); lease.CodeOf(err) != lease.Unavailable {
		t.Errorf("beyond the limit: got %v, want Unavailable", err)
	}

	other()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := locks.Lock(ctx, "db", "a"); lease.CodeOf(err) != lease.Unavailable {
		t.Errorf("a caller that left: got %v, want Unavailable", err)
	}

	unlock()
	if len(locks.locks) != 0 {
		t.Errorf("left behind: %d locks", len(locks.locks))
	}
	if locks.callers.Used() != 0 {
		t.Errorf("left behind: %d callers", locks.callers.Used())
	}
}

func TestKeyedLockLeavesRoomForOtherTenants(t *testing.T) {
	of := func(tenant string) context.Context {
		return fair.NewContext(t.Context(), fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: tenant}})
	}
	locks := NewKeyedLock(2)
	for _, key := range []string{"a", "b"} {
		if _, err := locks.Lock(of("loud/"), "kv", key); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := locks.Lock(of("loud/"), "another", "c"); lease.CodeOf(err) != lease.Unavailable {
		t.Errorf("the tenant that has all: got %v, want Unavailable", err)
	}
	if _, err := locks.Lock(of("quiet/"), "its own", "c"); err != nil {
		t.Errorf("another tenant: %v", err)
	}
}
