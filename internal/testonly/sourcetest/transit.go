package sourcetest

import (
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/leasehold/leasehold/internal/keysource"
)

const transitToken = "hvs.transit-token"

// Transit serves one key, "leasehold", at the mount transit/.
type Transit struct {
	Revoked   atomic.Bool  // its token is refused
	Renewals  atomic.Int32 // how often its token was renewed
	Rotations atomic.Int32 // how often its key was rotated; the key's version is one more
	Retired   atomic.Int32 // the newest version that no longer decrypts

	key cipher.AEAD // the same for all versions
}

// NewTransit returns a server with a new key.
func NewTransit() *Transit { return &Transit{key: newKey()} }

// Config returns the settings for this server at an address.
func (t *Transit) Config(address string) keysource.Transit {
	return keysource.Transit{Address: address, Token: transitToken, KeyName: "leasehold"}
}

// ServeHTTP implements http.Handler.
func (t *Transit) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const format = "vault:v%d:%s"
	version := t.Rotations.Load() + 1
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
		sealed := fmt.Sprintf(format, version, base64.StdEncoding.EncodeToString(t.key.Seal(nil, nil, in.Plaintext, nil)))
		respond(w, http.StatusOK, map[string]any{"data": map[string]any{"ciphertext": sealed, "key_version": version}})
	case r.URL.Path == "/v1/transit/decrypt/leasehold":
		var encoded string
		if _, err := fmt.Sscanf(in.Ciphertext, format, &version, &encoded); err == nil && version <= t.Retired.Load() {
			refuse(http.StatusBadRequest, "ciphertext or signature version is disallowed by policy (too old)")
			return
		}

		// If the text is not base64, Open fails.
		sealed, _ := base64.StdEncoding.DecodeString(encoded)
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
