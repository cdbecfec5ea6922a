package server

import (
	"bytes"
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// backupOf returns the snapshot of a world, and its upload.
func backupOf(t *testing.T, w *lessortest.World, of snapshot.Cluster) (archive, upload []byte) {
	var state, plain, encrypted bytes.Buffer
	ring, err := w.Barrier.Keyring()
	err = errors.Join(err, w.State.Snapshot().Write(&state))
	err = errors.Join(err, snapshot.Write(&plain, snapshot.Meta{Index: 1000, Size: int64(state.Len())}, &state, of, ring, time.Now()))
	h, describeErr := backup.Describe(bytes.NewReader(plain.Bytes()))
	if err := errors.Join(err, describeErr, backup.Write(&encrypted, h, w.SealKey, bytes.NewReader(plain.Bytes()))); err != nil {
		t.Fatal(err)
	}
	return plain.Bytes(), encrypted.Bytes()
}

func TestTheCheckOfABackupTriesItsCopiesAndReadsItWhole(t *testing.T) {
	w, rot13 := lessortest.New(t), []string{"tr", "A-Za-z", "N-ZA-Mn-za-m"}
	sources := keysource.Config{Command: keysource.Command{Wrap: rot13, Unwrap: rot13}}.Sources(nil)
	works, err := sources[0].Wrap(t.Context(), w.SealKey)
	if err != nil {
		t.Fatal(err)
	}

	copies := []seal.Copy{works, {Type: "transit"}, {Type: "age"}}
	of := snapshot.Cluster{SealKey: seal.WrappedKey{Fingerprint: w.SealKey.ID(), Copies: copies}}
	w.State.Read(func(v *fsm.View) { of.ID = v.Cluster().ID })
	archive, upload := backupOf(t, w, of)
	later, _ := seal.NewStaticKey(rand.Reader)

	for name, check := range map[string]func(c *backupChecker, cut int) error{
		"file": func(c *backupChecker, cut int) error {
			return c.archive(t.Context(), bytes.NewReader(archive[:len(archive)-cut]))
		},
		"upload": func(c *backupChecker, cut int) error {
			return c.upload(t.Context(), bytes.NewReader(upload[:len(upload)-cut]), of.ID)
		},
	} {
		c := &backupChecker{keys: seal.StaticKeys{later}, sources: sources}
		err := check(c, 0)
		switch {
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case c.Hash != w.SealKey.Hash():
			t.Errorf("%s: hash of the seal key = %v, want %v", name, c.Hash, w.SealKey.Hash())
		case !c.Copies[0].Opens:
			t.Errorf("%s: the command's copy = %+v, want it to open", name, c.Copies[0])
		case c.Copies[1].Err == nil:
			t.Errorf("%s: the transit copy = %+v, want an error", name, c.Copies[1])
		case !c.Copies[2].Offline:
			t.Errorf("%s: the age copy = %+v, want it offline", name, c.Copies[2])
		}

		if check(c, 1) == nil {
			t.Errorf("%s: it passes without its last byte", name)
		}
		if _, lacks := errors.AsType[*seal.WrongKeyError](check(&backupChecker{keys: c.keys}, 0)); !lacks {
			t.Errorf("%s: the missing key is not reported", name)
		}
	}
}
