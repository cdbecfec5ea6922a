package jwt

// These tests are inside the package because they replace the function that fetches the keys, so that hours pass at once.

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// source is an issuer whose responses a test determines.
type source struct {
	asked int
	takes time.Duration
	err   error
	keys  keyring
}

func newSource(t *testing.T) (*issuer, *source) {
	b := New(Options{})
	t.Cleanup(func() { b.Close() })
	i, err := b.newIssuer(&backend.Request{Store: backendtest.NewStore()},
		&config{KeysURL: "https://issuer.test/keys", BoundIssuer: "https://issuer.test"})
	if err != nil {
		t.Fatal(err)
	}

	s := &source{}
	i.fetch = func(ctx context.Context) (*keySet, error) {
		s.asked++
		select {
		case <-time.After(s.takes):
			return &keySet{keys: s.keys}, s.err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return i, s
}

// newKey returns a key and a token of the issuer that it has signed.
func newKey(t *testing.T, name string) (jose.JSONWebKey, *jose.JSONWebSignature) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: jose.JSONWebKey{Key: private, KeyID: name}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := signer.Sign([]byte(`{"iss":"https://issuer.test"}`))
	if err != nil {
		t.Fatal(err)
	}
	return jose.JSONWebKey{Key: public, KeyID: name}, signed
}

func (i *issuer) takes(t *testing.T, token *jose.JSONWebSignature) bool {
	t.Helper()
	_, err := i.verify(t.Context(), token)
	var e *lease.Error
	if err != nil && (!errors.As(err, &e) || e.Code != lease.Invalid) {
		t.Fatalf("got %v, want a verdict", err)
	}
	return err == nil
}

// TestForgedTokensCostTheIssuerLittle checks that a minute of forged tokens causes only a few calls, one at a time, and does not
// delay valid tokens.
func TestForgedTokensCostTheIssuerLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, s := newSource(t)
		key, genuine := newKey(t, "a")
		_, forged := newKey(t, "b")
		s.keys, s.takes = keyring{key}, 100*time.Millisecond
		if !i.takes(t, genuine) {
			t.Fatal("a genuine token is refused")
		}

		var all sync.WaitGroup
		end := time.Now().Add(time.Minute)
		for range 20 {
			all.Go(func() {
				for time.Now().Before(end) {
					if i.takes(t, forged) {
						t.Error("a forged token is accepted")
					}
				}
			})
		}

		for time.Now().Before(end) {
			begin := time.Now()
			if !i.takes(t, genuine) {
				t.Error("a genuine token is refused among forged ones")
			}
			if time.Since(begin) > 0 {
				t.Errorf("a genuine token took %v, want no wait", time.Since(begin))
			}
			time.Sleep(time.Second)
		}

		all.Wait()
		if most := fetchBurst + int(time.Minute/fetchPause) + 2; s.asked > most {
			t.Errorf("the issuer was asked %d times, want at most %d", s.asked, most)
		}
	})
}

// TestNewAndWithdrawnKeys checks that a new key is accepted at its first token, and a withdrawn one refused after refreshAfter at
// the latest.
func TestNewAndWithdrawnKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, s := newSource(t)
		old, byOld := newKey(t, "a")
		next, byNext := newKey(t, "b")

		s.keys = keyring{old}
		if !i.takes(t, byOld) {
			t.Fatal("the first key does not count")
		}
		if i.takes(t, byNext) {
			t.Fatal("the next key counts before it is published")
		}

		time.Sleep(time.Minute)
		s.keys = keyring{old, next}
		if !i.takes(t, byNext) {
			t.Fatal("the new key does not count")
		}
		if !i.takes(t, byOld) {
			t.Fatal("the first key does not count beside the new one")
		}

		s.keys = keyring{next}
		time.Sleep(refreshAfter)
		if i.takes(t, byOld) {
			t.Error("a key that was withdrawn counts still")
		}
		if !i.takes(t, byNext) {
			t.Error("the new key does not count after the first was withdrawn")
		}
	})
}

// TestAnIssuerThatIsAway checks that the keys stay valid for a day while the issuer is unavailable, that logins do not wait for
// it, and that without keys they get an error that clients retry.
func TestAnIssuerThatIsAway(t *testing.T) {
	for name, fail := range map[string]func(*source){
		"refuses": func(s *source) { s.err = errors.New("connection refused") },
		"hangs":   func(s *source) { s.takes = time.Hour },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				i, s := newSource(t)
				key, token := newKey(t, "a")
				s.keys = keyring{key}
				if !i.takes(t, token) {
					t.Fatal("a genuine token is refused")
				}

				fail(s)
				begin, waited := time.Now(), time.Duration(0)
				for time.Since(begin) < maxKeyAge-time.Minute {
					before := time.Now()
					if !i.takes(t, token) {
						t.Fatalf("refused after %v", time.Since(begin))
					}
					waited = max(waited, time.Since(before))
					time.Sleep(20 * time.Second)
				}
				if waited > refreshTimeout {
					t.Errorf("a login waited for %v", waited)
				}

				time.Sleep(2 * time.Minute)
				_, err := i.verify(t.Context(), token)
				var e *lease.Error
				if !errors.As(err, &e) || e.Code != lease.Unavailable {
					t.Errorf("after a day: got %v, want lease.Unavailable", err)
				}

				s.takes, s.err = 0, nil
				time.Sleep(fetchTimeout)
				if !i.takes(t, token) {
					t.Error("refused though the issuer is back")
				}
			})
		})
	}
}
