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

func newKey() cipher.AEAD {
	key := make([]byte, 32)
	rand.Read(key)
	block, _ := aes.NewCipher(key)                 // the size is right
	aead, _ := cipher.NewGCMWithRandomNonce(block) // and so is the cipher
	return aead
}

func respond(w http.ResponseWriter, status int, body any) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may have left
}
