package tokens_test

import (
	"crypto/rand"
	"errors"
	"net/netip"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// TestT28_GenerateRoot checks that, after the loss of all tokens, each request made with the seal key creates one root
// token, and only once.
func TestT28_GenerateRoot(t *testing.T) {
	w := lessortest.New(t)
	if _, err := w.Tokens.Revoke(t.Context(), replica.Progress{}, w.Root().Hash, false); err != nil {
		t.Fatal(err)
	}

	request, bearer, err := w.SealKey.NewRootRequest(rand.Reader, w.Clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	made, err := w.Tokens.GenerateRoot(t.Context(), request, netip.Addr{})
	if err != nil {
		t.Fatal(err)
	}
	switch got := w.Token(bearer.Reveal()); {
	case got == nil:
		t.Errorf("there is no token behind %s", bearer.Reveal())
	case got.Accessor != made.Accessor:
		t.Errorf("the token's accessor = %s, want %s", got.Accessor, made.Accessor)
	case !got.Root():
		t.Errorf("the token's policies = %q, want root", got.Policies)
	case w.Lease(got.LeaseID).ExpireTime != 0:
		t.Errorf("the token ends at %v, want no end", w.Lease(got.LeaseID).ExpireTime)
	}

	if _, err := w.Tokens.Revoke(t.Context(), replica.Progress{}, made.Hash, false); err != nil {
		t.Fatal(err)
	}

	// Someone who saw the request cannot use it to get a token again after it was revoked.
	var refusal *lease.Error
	if _, err := w.Tokens.GenerateRoot(t.Context(), request, netip.Addr{}); !errors.As(err, &refusal) || refusal.Code != lease.Conflict {
		t.Errorf("the same request again: got %v, want a conflict", err)
	}

	other, err := seal.NewStaticKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	foreign, _, _ := other.NewRootRequest(rand.Reader, w.Clock.Wall())
	if _, err := w.Tokens.GenerateRoot(t.Context(), foreign, netip.Addr{}); !errors.As(err, &refusal) || refusal.Code != lease.Denied {
		t.Errorf("with another key: got %v, want a denial", err)
	}
}
