package seal

import (
	"crypto/hkdf"
	"crypto/sha256"
)

// PeerKeys returns one derived key for each static key. Nodes without certificates use them to prove to each other that
// they belong to the same cluster. They decrypt nothing.
func (k StaticKeys) PeerKeys() (derived [][]byte, err error) {
	for _, key := range k {
		peer, err := hkdf.Key(sha256.New, []byte(key.key.Reveal()), nil, "leasehold peer port v1", KeySize)
		if err != nil {
			return nil, err
		}
		derived = append(derived, peer)
	}
	return derived, nil
}
