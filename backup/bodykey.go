package backup

import (
	"crypto/aes"
	"crypto/cipher"

	"filippo.io/age"

	"github.com/leasehold/leasehold/internal/seal"
)

// stanzaType marks the entry of age's header in which a bodyKey stores the file key.
const stanzaType = "leasehold"

// bodyKey encrypts and decrypts the file key with which age encrypts one backup's body. It is derived from the seal key and the backup's
// header, so that no other header fits the body.
type bodyKey struct{ aead cipher.AEAD }

func newBodyKey(key *seal.StaticKey, header []byte) bodyKey {
	// Neither call can fail: a derived key has a size that AES accepts, and GCM accepts AES.
	block, _ := aes.NewCipher(key.Derive("backup body", header))
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return bodyKey{aead}
}

// Wrap implements age.Recipient.
func (k bodyKey) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	return []*age.Stanza{{Type: stanzaType, Body: k.aead.Seal(nil, nil, fileKey, nil)}}, nil
}

// Unwrap implements age.Identity.
func (k bodyKey) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) == 1 && stanzas[0].Type == stanzaType {
		if fileKey, err := k.aead.Open(nil, nil, stanzas[0].Body, nil); err == nil {
			return fileKey, nil
		}
	}
	return nil, &DamagedError{"its body does not belong to its header"}
}
