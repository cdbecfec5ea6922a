package clientcert_test

import (
	"context"
	"errors"
	"testing"

	"github.com/leasehold/leasehold/backend"
)

func TestAliasMetadataWaitsForItsFeatureLevel(t *testing.T) {
	const name = "enable_identity_alias_metadata"
	r, tooLow := newRig(t), errors.New("the feature level is too low")
	for _, test := range []struct {
		level         uint32
		value, stored bool
		want          error
	}{{8, false, false, nil}, {8, true, false, tooLow}, {9, true, true, nil}} {
		req := r.Request(backend.Write, "config", params{name: test.value})
		req.AwaitLevel = func(_ context.Context, needs uint32) error {
			if needs > test.level {
				return tooLow
			}
			return nil
		}

		_, err := r.Spec.Handle(t.Context(), req)
		if !errors.Is(err, test.want) {
			t.Errorf("%+v: error = %v, want %v", test, err, test.want)
		}
		if stored := r.Must(backend.Read, "config", nil).Data[name]; stored != test.stored {
			t.Errorf("%+v: %v is stored, want %v", test, stored, test.stored)
		}
	}
}
