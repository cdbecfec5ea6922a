package engines_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// crowdedAccounts gives a mount one connection that works or, if its store has the key "crowded", a hundred that hang.
type crowdedAccounts struct{}

func (crowdedAccounts) Connections(store backend.Store) (paths []string, err error) {
	if keys, err := store.List("crowded"); len(keys) == 0 {
		return []string{"config/works"}, err
	}
	for i := range 100 {
		paths = append(paths, fmt.Sprint("config/hangs", i))
	}
	return paths, nil
}

func (crowdedAccounts) TryConnection(ctx context.Context, _ backend.Store, path string) error {
	if path != "config/works" {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestConnectionsThatHangDoNotKeepAnotherMountFromBeingTested(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		w.Backends.OfType("fake").Accounts = crowdedAccounts{}
		crowded := w.Enable("a", "fake", lease.MountConfig{})
		w.Enable("b", "fake", lease.MountConfig{})
		if err := w.Barrier.Store(crowded.ID).Put(t.Context(), "crowded", []byte("yes")); err != nil {
			t.Fatal(err)
		}

		tried, err := w.Router.TryConnections(t.Context())
		if err != nil || len(tried) != 101 {
			t.Fatalf("got %d connections, %v; want 101", len(tried), err)
		}

		last := tried[100]
		if last.Path != "b/config/works" {
			t.Errorf("the last connection = %q, want b/config/works", last.Path)
		}
		if !last.Tested {
			t.Errorf("%s was not tested", last.Path)
		}
		if last.Err != nil {
			t.Errorf("%s: %v, want that it works", last.Path, last.Err)
		}
	})
}
