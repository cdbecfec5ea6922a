package seal_test

import (
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/seal"
)

// TestT28_RootRequests checks that a request needs the static key and that only the two sides can derive its token.
func TestT28_RootRequests(t *testing.T) {
	key, now := staticKey(t, 1), time.Unix(1_800_000_000, 0)
	request, token, err := key.NewRootRequest(rand.Reader, now)
	if err != nil {
		t.Fatal(err)
	}

	got, err := key.RootToken(request, now.Add(4*time.Minute))
	switch {
	case err != nil || got.Reveal() != token.Reveal():
		t.Errorf("the other side: got %q, %v, want %q", got.Reveal(), err, token.Reveal())
	case len(got.Reveal()) != len("lhs.")+43:
		t.Errorf("the token has %d characters, want 43 after lhs.", len(got.Reveal()))
	}
	if _, again, _ := key.NewRootRequest(rand.Reader, now); again.Reveal() == token.Reveal() {
		t.Error("two requests ask for one token")
	}

	for name, change := range map[string]func(*seal.RootRequest){
		"another time":  func(r *seal.RootRequest) { r.Time++ },
		"another nonce": func(r *seal.RootRequest) { r.Nonce = slices.Clone(r.Nonce); r.Nonce[0]++ },
		"no nonce":      func(r *seal.RootRequest) { r.Nonce = nil },
		"another proof": func(r *seal.RootRequest) { r.Proof = make([]byte, 32) },
		"no proof":      func(r *seal.RootRequest) { r.Proof = nil },
	} {
		changed := request
		change(&changed)
		if _, err := key.RootToken(changed, now); !errors.Is(err, seal.ErrRootRequest) {
			t.Errorf("%s: got %v, want ErrRootRequest", name, err)
		}
	}

	for _, later := range []time.Duration{6 * time.Minute, -6 * time.Minute} {
		if _, err := key.RootToken(request, now.Add(later)); !errors.Is(err, seal.ErrRootRequest) {
			t.Errorf("%s later: got %v, want ErrRootRequest", later, err)
		}
	}
	if _, err := staticKey(t, 2).RootToken(request, now); !errors.Is(err, seal.ErrRootRequest) {
		t.Errorf("with another key: got %v, want ErrRootRequest", err)
	}
}
