package core

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/builtin"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// The test is internal, because a value that is never forgotten shows only in memory.
func TestAValueIsKeptUntilItsPoolIsClosed(t *testing.T) {
	store, key := backendtest.NewStore(), PoolKey{Mount: "mount", Name: "main"}
	c := &Connection{Plugin: "postgresql-database-plugin", URL: "postgresql://keeper@localhost/app"}
	if err := Connections.Put(t.Context(), store, key.Name, c); err != nil {
		t.Fatal(err)
	}
	pools := NewPools(dialtest.InMemory(), NewRegistry(builtin.Kinds, ""), time.Hour, func(PoolKey) {})
	defer pools.Close()

	var uses PerPool[int]
	for want := 1; want <= 2; want++ {
		err := pools.Use(t.Context(), store, key, func(p *Pool) error {
			*uses.Of(p)++
			if got := *uses.Of(p); got != want {
				t.Errorf("got %d uses, want %d", got, want)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	pools.Drop(key)
	if got := len(uses.values); got != 0 {
		t.Errorf("got %d values after the pool was closed, want none", got)
	}
}
