package sourcetest

import (
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/leasehold/leasehold/internal/keysource"
)

const transitToken = "hvs.transit-token"

// Transit serves one key, "leasehold", at the mount transit/.
type Transit struct {
	Revoked  atomic.Bool  // its token is refused
	Renewals atomic.Int32 // of its token
	key      cipher.AEAD
}

// NewTransit returns a server with a new key.
func NewTransit() *Transit { return &Transit{key: newKey()} }

// Config returns the settings for this server at an address.
func (t *Transit) Config(address string) keysource.Transit {
	return keysource.Transit{Address: address, Token: transitToken, KeyName: "leasehold"}
}

// ServeHTTP implements http.Handler.
func (t *Transit) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const prefix = "vault:v1:"
	w.Header().Set("Content-Type", "application/json")
	refuse := func(status int, message string) { respond(w, status, map[string]any{"errors": []string{message}}) }
	var in struct {
		Plaintext  []byte `json:"plaintext"`
		Ciphertext string `json:"ciphertext"`
	}
	switch err := json.NewDecoder(r.Body).Decode(&in); {
	case r.Header.Get("X-Vault-Token") != transitToken || t.Revoked.Load():
		refuse(http.StatusForbidden, "permission denied")
	case err != nil:
		refuse(http.StatusBadRequest, "failed to parse JSON input")
	case r.URL.Path == "/v1/auth/token/renew-self":
		t.Renewals.Add(1)
		respond(w, http.StatusOK, map[string]any{"auth": map[string]any{"renewable": true}})
	case r.URL.Path == "/v1/transit/encrypt/leasehold":
		sealed := base64.StdEncoding.EncodeToString(t.key.Seal(nil, nil, in.Plaintext, nil))
		respond(w, http.StatusOK, map[string]any{"data": map[string]any{"ciphertext": prefix + sealed, "key_version": 1}})
	case r.URL.Path == "/v1/transit/decrypt/leasehold":
		sealed, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(in.Ciphertext, prefix)) // Open fails then
		plaintext, err := t.key.Open(nil, nil, sealed, nil)
		if err != nil {
			refuse(http.StatusBadRequest, "cipher: message authentication failed")
			return
		}
		respond(w, http.StatusOK, map[string]any{"data": map[string]any{"plaintext": plaintext}})
	default:
		refuse(http.StatusNotFound, "no handler for route")
	}
}
