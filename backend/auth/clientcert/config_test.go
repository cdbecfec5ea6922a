package clientcert_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
)

func TestAliasMetadataIsReadBack(t *testing.T) {
	const name = "enable_identity_alias_metadata"
	r := newRig(t)

	for _, value := range []bool{true, false} {
		r.Must(backend.Write, "config", params{name: value})
		if got := r.Must(backend.Read, "config", nil).Data[name]; got != value {
			t.Errorf("got %v, want %v", got, value)
		}
	}
}
