package backup_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/internal/seal"
)

func keyOf(t testing.TB, fill string) seal.StaticKeys {
	key, err := seal.NewStaticKey(strings.NewReader(strings.Repeat(fill, seal.KeySize)))
	if err != nil {
		t.Fatal(err)
	}
	return seal.StaticKeys{key}
}

func write(t testing.TB, keys seal.StaticKeys, fingerprint, archive string) []byte {
	var object bytes.Buffer
	h := backup.Header{ClusterID: "c", Leases: 7, SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(archive))),
		SealKey: seal.WrappedKey{Fingerprint: fingerprint}}
	if err := backup.Write(&object, h, keys[0], strings.NewReader(archive)); err != nil {
		t.Fatal(err)
	}
	return object.Bytes()
}

func open(object []byte, keys seal.StaticKeys) (string, error) {
	o, err := backup.Read(iotest.HalfReader(bytes.NewReader(object)))
	if err != nil {
		return "", err
	}
	archive, err := o.Open(keys)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(archive)
	return string(text), err
}

func TestABackupHasAPlainHeaderAndAnEncryptedBody(t *testing.T) {
	keys, archive := keyOf(t, "a"), strings.Repeat("names and policies ", 20_000)
	object := write(t, keys, keys[0].ID(), archive)
	switch o, err := backup.Read(bytes.NewReader(object)); {
	case err != nil:
		t.Errorf("read the header: %v", err)
	case o.Leases != 7:
		t.Errorf("the header counts %d leases, want 7", o.Leases)
	case bytes.Contains(object, []byte("policies")):
		t.Error("the object contains the archive in plain text")
	}
	if got, err := open(object, keys); err != nil || got != archive {
		t.Errorf("got %d bytes, %v, want the %d of the archive", len(got), err, len(archive))
	}
	if _, err := open(object, keyOf(t, "b")); !errors.As(err, new(*seal.WrongKeyError)) {
		t.Errorf("with another key: got %v", err)
	}
}

func TestEveryChangeOfABackupIsNoticed(t *testing.T) {
	keys := keyOf(t, "a")
	object, other := write(t, keys, keys[0].ID(), "the archive"), write(t, keys, keys[0].ID(), "another one")
	body := bytes.Index(object, []byte("age-encryption"))
	changed := map[string][]byte{
		"appended":               append(bytes.Clone(object), 0),
		"the body of another":    append(bytes.Clone(object[:body]), other[body:]...),
		"made with a forged key": write(t, keyOf(t, "b"), keys[0].ID(), "the archive"),
	}
	for i := range object {
		flipped := bytes.Clone(object)
		flipped[i] ^= 1
		changed[fmt.Sprint("flipped at ", i)], changed[fmt.Sprint("cut at ", i)] = flipped, object[:i]
	}
	for name, data := range changed {
		if _, err := backup.Verify(bytes.NewReader(data), keys); err == nil {
			t.Errorf("%s: it was accepted", name)
		}
	}
}

func FuzzBackup(f *testing.F) {
	keys := keyOf(f, "a")
	f.Add(write(f, keys, keys[0].ID(), "the archive"))
	f.Add([]byte("leasehold backup 2\n{}\n\n"))
	f.Fuzz(func(t *testing.T, object []byte) {
		if got, err := open(object, keys); err == nil && got != "the archive" {
			t.Errorf("%q was accepted", got)
		}
	})
}
