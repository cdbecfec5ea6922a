// Package barrier encrypts secrets in the replicated state, as Vault's barrier does in its storage: the internal data of
// leases, the configuration of mounts, the keys of audit devices. It opens the cluster's keyring with this node's seal
// keys, and carries out changes of the seal key.
package barrier

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/replica"
)

// Barrier seals and opens values with the cluster's keyring. It is safe for concurrent use.
type Barrier struct {
	replica *replica.Replica
	keys    atomic.Pointer[seal.StaticKeys] // the seal keys of this node
	ring    atomic.Pointer[openedKeyring]   // the keyring that was decrypted last; nil before the first
}

// New returns a Barrier with the seal key that wraps the keyring of a new cluster. SetSealKeys can add others.
func New(r *replica.Replica, key *seal.StaticKey) *Barrier {
	b := &Barrier{replica: r}
	b.keys.Store(&seal.StaticKeys{key})
	return b
}

// openedKeyring is a keyring together with the wrapped form that it was decrypted from.
type openedKeyring struct {
	wrapped []byte
	ring    *seal.Keyring
}

// Keyring returns the cluster's keyring, decrypted with the static key that it needs. If this node lacks that key, the
// error names it. Before the cluster is initialized the error is lease.ErrNotInitialized.
func (b *Barrier) Keyring() (*seal.Keyring, error) {
	var wrapped []byte
	b.replica.Read(func(v *fsm.View) { wrapped = v.Cluster().Keyring })
	if len(wrapped) == 0 {
		return nil, lease.ErrNotInitialized
	}

	// Every request with a token passes here, so the keyring is decrypted again only when the state has another one.
	if cached := b.ring.Load(); cached != nil && bytes.Equal(cached.wrapped, wrapped) {
		return cached.ring, nil
	}

	ring, err := b.keys.Load().Unwrap(wrapped)
	if err != nil {
		return nil, lease.Errorf(lease.Internal, "this node cannot open the cluster's keyring: %v", err)
	}
	b.ring.Store(&openedKeyring{wrapped: wrapped, ring: ring})
	return ring, nil
}

// KeyringOf calls take, which takes a snapshot of the state, and returns the keyring that belongs to that snapshot. If the keyring's
// version changes meanwhile, it closes the snapshot and calls take again.
func (b *Barrier) KeyringOf(take func() (io.Closer, error)) (*seal.Keyring, error) {
	for {
		before, err := b.Keyring()
		if err != nil {
			return nil, err
		}
		taken, err := take()
		if err != nil {
			return nil, err
		}

		// A change of the seal key adds a data key, so it shows in the version of the keyring.
		after, err := b.Keyring()
		if err == nil && after.Version() == before.Version() {
			return before, nil
		}

		if err = errors.Join(err, taken.Close()); err != nil {
			return nil, lease.AsError(err)
		}
	}
}

// Verifier is something that is checked with a node's seal keys, such as the archive of a snapshot.
type Verifier interface {
	Verify(keys seal.StaticKeys) error
}

// Verify calls what.Verify with this node's seal keys.
func (b *Barrier) Verify(what Verifier) error { return what.Verify(*b.keys.Load()) }

// HashToken returns the hash under which the state stores the token with this bearer secret.
func (b *Barrier) HashToken(bearer string) (string, error) {
	ring, err := b.Keyring()
	if err != nil {
		return "", err
	}
	return ring.HashToken(bearer), nil
}

// Seal encrypts a value for its path.
func (b *Barrier) Seal(path string, plaintext []byte) ([]byte, error) {
	ring, err := b.Keyring()
	if err != nil {
		return nil, err
	}
	blob, err := ring.Seal(path, plaintext)
	if err != nil {
		return nil, lease.AsError(err)
	}
	return blob, nil
}

// Open decrypts a value that Seal returned for the same path.
func (b *Barrier) Open(path string, blob []byte) ([]byte, error) {
	ring, err := b.Keyring()
	if err != nil {
		return nil, err
	}
	plaintext, err := ring.Open(path, blob)
	if err != nil {
		return nil, &lease.Error{Code: lease.Internal, Message: "a sealed value cannot be opened", Err: err}
	}
	return plaintext, nil
}

// OpenInternal returns the data that le's backend needs later, for example to destroy the credential; nil if there is none.
func (b *Barrier) OpenInternal(le *lease.Lease) ([]byte, error) {
	if len(le.Internal()) == 0 {
		return nil, nil
	}
	return b.Open(seal.LeasePath(le.ID, seal.LeaseInternal), le.Internal())
}

// OpenData returns the data that le was issued with, nil if it was not stored. It does not check who asks: the caller decides who may see
// the data.
func (b *Barrier) OpenData(le *lease.Lease) (map[string]any, error) {
	if len(le.Data) == 0 {
		return nil, nil
	}
	text, err := b.Open(seal.LeasePath(le.ID, seal.LeaseData), []byte(le.Data))
	if err != nil {
		return nil, err
	}
	return decodeObject(text)
}

// decodeObject decodes a JSON object that this product wrote. Numbers keep their digits.
func decodeObject(text []byte) (map[string]any, error) {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()

	var object map[string]any
	if err := dec.Decode(&object); err != nil {
		return nil, &lease.Error{Code: lease.Internal, Message: "kept data cannot be read", Err: err}
	}
	return object, nil
}

// NewKeyring creates the keyring of a new cluster and wraps it with this node's first seal key.
func (b *Barrier) NewKeyring() (ring *seal.Keyring, wrapped []byte, err error) {
	if ring, err = seal.NewKeyring(b.replica.Rand); err != nil {
		return nil, nil, lease.AsError(err)
	}
	if wrapped, err = ring.Wrap((*b.keys.Load())[0]); err != nil {
		return nil, nil, lease.AsError(err)
	}
	return ring, wrapped, nil
}
