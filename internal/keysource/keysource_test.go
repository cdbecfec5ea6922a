package keysource_test

import (
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKey() *seal.StaticKey { return must(seal.NewStaticKey(rand.Reader)) }

func wrap(t *testing.T, key *seal.StaticKey, sources ...keysource.Source) seal.WrappedKey {
	t.Helper()
	wrapped := seal.WrappedKey{Fingerprint: key.ID()}
	for _, s := range sources {
		wrapped.Copies = append(wrapped.Copies, must(s.Wrap(t.Context(), key)))
	}
	return wrapped
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func identityIn(t *testing.T, text string) (keysource.Source, error) {
	file := filepath.Join(t.TempDir(), "offline.key")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return keysource.ReadIdentity(file)
}

var rot13 = []string{"tr", "A-Za-z", "N-ZA-Mn-za-m"}

func TestAnyOneSourceOpensTheKey(t *testing.T) {
	dialer, kms, transit := dialtest.New(t), sourcetest.NewKMS(), sourcetest.NewTransit()
	classic, hybrid := must(age.GenerateX25519Identity()), must(age.GenerateHybridIdentity())
	sources := keysource.Config{
		KMS: kms.Config(dialer.Serve(t, kms)), Transit: transit.Config(dialer.Serve(t, transit) + "/"),
		Command:    keysource.Command{Wrap: rot13, Unwrap: rot13},
		Recipients: []string{classic.Recipient().String(), hybrid.Recipient().String()},
	}.Sources(dialer)
	key := newKey()
	wrapped := wrap(t, key, sources...)

	kms.MoveAlias()
	openers := append(sources[:3:3], must(identityIn(t, classic.String())),
		must(identityIn(t, "\ufeff# public key\r\n "+hybrid.String()+" \r\n")))
	for _, s := range openers {
		if got, err := keysource.Open(t.Context(), []keysource.Source{s}, wrapped, key.Hash()); err != nil || got.Hash() != key.Hash() {
			t.Errorf("%s: got %v, %v, want the key %v", s.Name, got, err, key)
		}
	}

	kms.DeleteKeys()
	transit.Revoked.Store(true)
	_, err := keysource.Open(t.Context(), sources[:2], wrapped, key.Hash())
	wantError(t, err, "NotFoundException")
	wantError(t, err, "403: permission denied")
	_, err = keysource.Open(t.Context(), sources[3:], wrapped, key.Hash())
	wantError(t, err, "no source here can open")
}

func TestT31_AKeyThatAnyoneHasWrappedForTheRecipientIsRefused(t *testing.T) {
	identity, key := must(age.GenerateX25519Identity()), newKey()
	public := keysource.Config{Recipients: []string{identity.Recipient().String()}}.Sources(nil)
	offline := []keysource.Source{must(identityIn(t, identity.String()))}
	forged := wrap(t, newKey(), public...)
	forged.Fingerprint = key.ID()
	if _, err := keysource.Open(t.Context(), offline, forged, key.Hash()); !errors.Is(err, keysource.ErrOtherKey) {
		t.Errorf("got %v, want %v", err, keysource.ErrOtherKey)
	}
	forged.Copies = append(forged.Copies, wrap(t, key, public...).Copies...)
	if _, err := keysource.Open(t.Context(), offline, forged, key.Hash()); err != nil {
		t.Errorf("a forged copy hides a true one: %v", err)
	}
}

func TestASourceThatHangsDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialer, kms, transit, key := dialtest.InMemory(), sourcetest.NewKMS(), sourcetest.NewTransit(), newKey()
		config := keysource.Config{KMS: kms.Config(dialer.Serve(t, kms)), Transit: transit.Config(dialer.Serve(t, transit))}
		wrapped := wrap(t, key, config.Sources(dialer)...)
		config.KMS.Endpoint = "http://" + dialer.Listen(t).Addr().String()
		sources, begin := config.Sources(dialer), time.Now()
		switch _, err := keysource.Open(t.Context(), sources, wrapped, key.ID()); {
		case err != nil:
			t.Errorf("open: %v", err)
		case time.Since(begin) > time.Second:
			t.Errorf("open took %v, want at most a second", time.Since(begin))
		}
		wantError(t, sources[0].Prove(t.Context(), wrapped.Copies[0], key), "no response within 15s")
	})
}

func TestTheKeyFollowsNoRedirect(t *testing.T) {
	dialer := dialtest.New(t)
	other := dialer.Serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the redirect was followed") }))
	url := dialer.Serve(t, http.RedirectHandler(other, http.StatusTemporaryRedirect))
	for _, s := range (keysource.Config{KMS: sourcetest.NewKMS().Config(url), Transit: sourcetest.NewTransit().Config(url)}).Sources(dialer) {
		_, err := s.Wrap(t.Context(), newKey())
		wantError(t, err, "cannot wrap")
	}
}

func TestCommandsThatDoNotProtectTheKeyAreRefused(t *testing.T) {
	shell := func(script string) []string { return []string{"sh", "-c", script} }
	for text, c := range map[string]keysource.Command{
		"contains the key itself":   {Wrap: []string{"cat"}, Unwrap: []string{"cat"}},
		"has 0 bytes":               {Wrap: []string{"true"}, Unwrap: rot13},
		"must have 1 to":            {Wrap: shell("head -c 1000000 /dev/zero"), Unwrap: rot13},
		"no token: [redacted]":      {Wrap: shell(`echo "no token: $(cat)" >&2; exit 3`), Unwrap: rot13},
		"another key than":          {Wrap: rot13, Unwrap: []string{"echo", newKey().Encode().Reveal()}},
		"what it unwraps is empty":  {Wrap: rot13, Unwrap: []string{"true"}},
		"executable file not found": {Wrap: []string{"no-such-program"}, Unwrap: rot13},
	} {
		_, err := keysource.Config{Command: c}.Sources(nil)[0].Wrap(t.Context(), newKey())
		wantError(t, err, text)
	}
}

func TestMistakesWithOfflineKeysAreNamedWithoutTheSecret(t *testing.T) {
	identity := must(age.GenerateX25519Identity())
	err := keysource.CheckRecipient(identity.String())
	wantError(t, err, "is a secret key")
	_, cut := identityIn(t, identity.String()[:40])
	wantError(t, cut, "has a typo")
	if text := errors.Join(err, cut).Error(); strings.Contains(text, identity.String()[16:40]) {
		t.Errorf("got %s", text)
	}
	_, err = identityIn(t, "# a comment\n"+identity.String()[:73]+"O")
	wantError(t, err, "line 2, has a typo: the key does not match its checksum")
	_, err = identityIn(t, identity.Recipient().String())
	wantError(t, err, "is a public key")
	_, err = identityIn(t, "-----BEGIN AGE ENCRYPTED FILE-----\n")
	wantError(t, err, "age -d")
}
