// Package sourcetest has stand-ins for AWS KMS and for the transit engine of Vault. They follow the documented protocols, and really
// encrypt. They check credentials by name, but no signature.
package sourcetest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"net/http"
)

// newKey returns AES-GCM with a random key.
func newKey() cipher.AEAD {
	key := make([]byte, 32)
	rand.Read(key)

	// Neither call can fail: AES accepts this size of key, and GCM accepts AES.
	block, _ := aes.NewCipher(key)
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

// respond sends a status and a JSON body. An error only means that the client has left, and is ignored.
func respond(w http.ResponseWriter, status int, body any) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}
