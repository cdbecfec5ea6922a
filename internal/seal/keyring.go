package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
)

// Keyring seals and opens secrets and hashes tokens. It is immutable and safe for concurrent use.
type Keyring struct {
	active uint32            // the version of the data key that Seal uses
	keys   map[uint32]Secret // data keys by version
	token  tokenKey
	hashes sync.Pool // holds *tokenHash values for HashToken
}

// tokenKey hashes tokens.
type tokenKey struct {
	version uint32
	key     Secret
}

// NewKeyring creates a keyring with one data key and one token key from rand.
func NewKeyring(rand io.Reader) (*Keyring, error) {
	data, err := newKey(rand)
	if err != nil {
		return nil, err
	}
	token, err := newKey(rand)
	if err != nil {
		return nil, err
	}
	return newKeyring(1, map[uint32]Secret{1: data}, tokenKey{1, token}), nil
}

// newKeyring returns a keyring with these keys, whose pool of hashes is ready for use.
func newKeyring(active uint32, keys map[uint32]Secret, token tokenKey) *Keyring {
	k := &Keyring{active: active, keys: keys, token: token}
	k.hashes.New = func() any { return &tokenHash{mac: hmac.New(sha256.New, []byte(token.key.Reveal()))} }
	return k
}

// Rotate returns a copy of the keyring with a new data key, which becomes the active one. Data sealed with the older keys
// can still be opened. The token key does not change.
func (k *Keyring) Rotate(rand io.Reader) (*Keyring, error) {
	// The next version is 0 only if the number has overflowed.
	next := slices.Max(slices.Collect(maps.Keys(k.keys))) + 1
	if len(k.keys) >= maxDataKeys || next == 0 {
		return nil, fmt.Errorf("%v: there is no room for another", k)
	}

	key, err := newKey(rand)
	if err != nil {
		return nil, err
	}

	keys := maps.Clone(k.keys)
	keys[next] = key
	return newKeyring(next, keys, k.token), nil
}

// Version returns the version of the active data key.
func (k *Keyring) Version() uint32 { return k.active }

// String returns the version of the active data key and the number of data keys.
func (k *Keyring) String() string {
	return fmt.Sprintf("keyring of %d data keys, version %d active", len(k.keys), k.active)
}

// Format writes the result of String for every verb and flag.
func (k *Keyring) Format(f fmt.State, _ rune) { io.WriteString(f, k.String()) }

// These are the secret fields of a lease.
const (
	LeaseInternal = "internal" // what the backend needs later, for example to destroy the credential
	LeaseData     = "data"     // what is kept to be read again, such as a lock's data or a wrapped response
)

// LeasePath returns the place of a secret field of a lease, for Seal and Open.
func LeasePath(leaseID, field string) string { return "lease/" + leaseID + "/" + field }

// MountPath returns the place of a secret entry of a mount. It uses the mount's UUID, since another mount may later have
// the same path.
func MountPath(uuid, key string) string { return "mount/" + uuid + "/" + key }

// AuditPath returns the place of the key of the audit device with this UUID.
func AuditPath(uuid string) string { return "audit/" + uuid }

// A sealed blob, version 1:
//
//	byte  0      1, the format's version
//	bytes 1-4    version of the data key, big-endian
//	bytes 5-16   nonce
//	bytes 17-    AES-256-GCM ciphertext, then its tag of 16 bytes
//
// The additional data is bytes 0-4 and the place. The AES key is the HMAC-SHA-256 of a label and the place under the data
// key. Random nonces are safe for 2^32 messages under one key; if all places shared one key, a busy cluster would reach
// that within weeks.
const (
	blobFormat = 1
	blobHeader = 5
	nonceSize  = 12
	tagSize    = 16

	// Overhead is how many bytes a sealed blob is longer than its plaintext.
	Overhead = blobHeader + nonceSize + tagSize
)

// ErrDamaged means that a blob does not authenticate: it was altered or truncated, or sealed for another place or by
// another cluster.
var ErrDamaged = errors.New("sealed data does not authenticate: it is damaged, or belongs elsewhere")

// Seal encrypts plaintext for a place with the active data key.
func (k *Keyring) Seal(place string, plaintext []byte) ([]byte, error) {
	if place == "" {
		return nil, errors.New("seal: no place given")
	}

	header := binary.BigEndian.AppendUint32([]byte{blobFormat}, k.active)
	aead, err := placeAEAD(k.keys[k.active], place)
	if err != nil {
		return nil, err
	}

	// The header is authenticated together with the place, so that neither can be exchanged. The nonce is written by the AEAD.
	out := make([]byte, blobHeader, Overhead+len(plaintext))
	copy(out, header)
	return aead.Seal(out, nil, plaintext, append(header, place...)), nil
}

// Open decrypts a blob that Seal made for the same place. The blob names its data key.
func (k *Keyring) Open(place string, blob []byte) ([]byte, error) {
	if len(blob) < Overhead {
		return nil, fmt.Errorf("sealed data of %d bytes is shorter than %d: %w", len(blob), Overhead, ErrDamaged)
	}
	if blob[0] != blobFormat {
		return nil, fmt.Errorf("sealed data has format %d, but only format %d is supported", blob[0], blobFormat)
	}

	version := binary.BigEndian.Uint32(blob[1:blobHeader])
	key, ok := k.keys[version]
	if !ok {
		return nil, fmt.Errorf("sealed data needs version %d of the data key, which is not in this %v", version, k)
	}

	aead, err := placeAEAD(key, place)
	if err != nil {
		return nil, err
	}

	// The capacity of the header is limited, so that append copies it and does not overwrite the nonce in blob.
	plaintext, err := aead.Open(nil, nil, blob[blobHeader:], append(blob[:blobHeader:blobHeader], place...))
	if err != nil {
		return nil, ErrDamaged
	}
	return plaintext, nil
}

// placeAEAD returns the cipher for one place. Each place has its own AES key, which is derived from the data key.
func placeAEAD(key Secret, place string) (cipher.AEAD, error) {
	return newAEAD(key, "leasehold data key v1\x00"+place)
}

// newAEAD returns AES-256-GCM with a key derived from key for one use. It generates its own nonces and puts them before the
// ciphertext.
func newAEAD(key Secret, use string) (cipher.AEAD, error) {
	mac := hmac.New(sha256.New, []byte(key.Reveal()))
	io.WriteString(mac, use)

	block, err := aes.NewCipher(mac.Sum(nil))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
