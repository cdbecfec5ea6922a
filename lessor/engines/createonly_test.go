package engines

import (
	"context"
	"errors"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/memstore"
	"github.com/leasehold/leasehold/backend/stored"
)

func TestCreateOnlyLosesARace(t *testing.T) {
	ctx, store, roles := t.Context(), memstore.New(), stored.Collection[int]{Prefix: "role/"}
	spec := &backend.Spec{Exists: func(_ context.Context, req *backend.Request) (bool, error) { return roles.Exists(req.Store, "a") }}
	winner, _ := createOnly(ctx, spec, backend.Request{Store: store})
	loser, _ := createOnly(ctx, spec, backend.Request{Store: store})
	for range 2 {
		if err := roles.Put(ctx, winner, "a", new(int)); err != nil {
			t.Fatal(err)
		}
	}
	_, late := createOnly(ctx, spec, backend.Request{Store: store})
	update := roles.Update(ctx, loser, "a", func(*int, bool) error { return nil })
	for name, err := range map[string]error{"late": late, "update": update, "put": roles.Put(ctx, loser, "a", new(int))} {
		if !errors.Is(err, errNeedsUpdate) {
			t.Errorf("%s: got %v, want a denial", name, err)
		}
	}
}
