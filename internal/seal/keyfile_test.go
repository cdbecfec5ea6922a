package seal_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/seal"
)

func TestKeyFilesWithSeveralKeys(t *testing.T) {
	line := func(seed byte) string { return staticKey(t, seed).Encode().Reveal() }
	old, anew := line(3), line(4)
	many := ""
	for seed := range byte(9) {
		many += line(10+seed) + "\n"
	}

	for name, tt := range map[string]struct{ text, want string }{
		"one on each line":     {old + "\n" + anew + "\n", ""},
		"blank lines, Windows": {"\r\n" + old + "\r\n\r\n " + anew + "\r\n", ""},
		"on one line":          {old + anew + "\n", " has two keys on one line: start a new line between them"},
		"the second is short":  {old + "\nc2hvcnQ=\n", ", line 2, has 5 bytes: expected 32 bytes in base64"},
		"the first is hex":     {strings.Repeat("ab", 32) + "\n\n" + old, ", line 1, looks like hex: expected 32 bytes in base64"},
		"twice the same":       {old + "\n" + anew + "\n" + anew, ""},
		"byte-order marks":     {"\ufeff" + old + "\r\n\ufeff" + anew, ""},
		"UTF-16":               {"\xff\xfe" + strings.Join(strings.Split(old+"\r\n"+anew, ""), "\x00") + "\x00", ""},
		"too many":             {many, " has more than 8 keys: delete those that the cluster does not use any more"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "seal.key")
			if err := os.WriteFile(path, []byte(tt.text), 0o600); err != nil {
				t.Fatal(err)
			}

			keys, _, err := seal.LoadKeyFile(path)
			if tt.want != "" {
				if want := fmt.Sprintf("seal key file %q%s", path, tt.want); err == nil || err.Error() != want {
					t.Errorf("got  %v\nwant %s", err, want)
				}
				return
			}
			if want := []string{staticKey(t, 3).ID(), staticKey(t, 4).ID()}; err != nil || !slices.Equal(keys.IDs(), want) {
				t.Errorf("got %v, %v; want %v", keys, err, want)
			}
		})
	}
}

// TestKeyringsAreOpenedWithTheKeyThatTheyNeed checks that, of several keys, the one that the keyring names is used.
func TestKeyringsAreOpenedWithTheKeyThatTheyNeed(t *testing.T) {
	keys := seal.StaticKeys{staticKey(t, 3), staticKey(t, 4)}
	for _, key := range keys {
		blob := wrapped(t, keyring(t, 1), key)
		if ring, err := keys.Unwrap(blob); err != nil || ring.Version() != 1 {
			t.Errorf("%v: got %v, %v, want a keyring of version 1", key, ring, err)
		}
		if id, err := seal.WrappedBy(blob); err != nil || id != key.ID() {
			t.Errorf("got %s, %v; want %s", id, err, key.ID())
		}
	}

	var wrong *seal.WrongKeyError
	_, err := keys.Unwrap(wrapped(t, keyring(t, 1), staticKey(t, 5)))
	switch {
	case !errors.As(err, &wrong):
		t.Errorf("with an unknown key: got %v, want a WrongKeyError", err)
	case wrong.Needed != staticKey(t, 5).ID():
		t.Errorf("the needed key = %s, want %s", wrong.Needed, staticKey(t, 5).ID())
	case wrong.Given != keys[0].ID()+", "+keys[1].ID():
		t.Errorf("the given keys = %s, want %s, %s", wrong.Given, keys[0].ID(), keys[1].ID())
	}
}

// TestSealedValuesTellTheirKeys checks that a sealed value identifies its data key and that its mark is unique.
func TestSealedValuesTellTheirKeys(t *testing.T) {
	ring := keyring(t, 1)
	a, b := sealed(t, ring, "p", "x"), sealed(t, rotate(t, ring, 2), "p", "x")
	va, vb := seal.KeyVersion(a), seal.KeyVersion(b)
	if va != 1 {
		t.Errorf("the key version before the rotation = %d, want 1", va)
	}
	if vb != 2 {
		t.Errorf("the key version after the rotation = %d, want 2", vb)
	}

	if seal.Mark(a) == seal.Mark(b) {
		t.Errorf("values under two keys have the same mark %x", seal.Mark(a))
	}
	if seal.Mark(a) == seal.Mark(sealed(t, ring, "p", "x")) {
		t.Errorf("a value that is sealed again has the same mark %x", seal.Mark(a))
	}
	if seal.Mark([]byte(seal.Mark(a))) != seal.Mark(a) {
		t.Errorf("the mark of a mark = %x, want %x", seal.Mark([]byte(seal.Mark(a))), seal.Mark(a))
	}
	if seal.KeyVersion(a[:20]) != 0 {
		t.Errorf("the key version of a value that is cut short = %d, want 0", seal.KeyVersion(a[:20]))
	}
	if seal.KeyVersion(nil) != 0 {
		t.Errorf("the key version of nothing = %d, want 0", seal.KeyVersion(nil))
	}
	if seal.Mark(a[:10]) != "" {
		t.Errorf("the mark of a value that is cut short = %x, want none", seal.Mark(a[:10]))
	}
}
