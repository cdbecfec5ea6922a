package sourcetest

import (
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/internal/awsconfig"
	"github.com/leasehold/leasehold/internal/keysource"
)

const (
	accessKey = "AKIDSEAL"
	alias     = "alias/leasehold"
)

// KMS serves Encrypt and Decrypt. It has one alias.
type KMS struct {
	region string

	mu      sync.Mutex             // guards the fields below
	keys    map[string]cipher.AEAD // the keys, by ARN
	made    int                    // how many keys were made, which numbers their ARNs
	aliased string                 // the ARN of the key that the alias points at
}

// NewKMS returns a KMS with one key.
func NewKMS() *KMS { return NewKMSIn("eu-west-1") }

// NewKMSIn returns a KMS with one key in a region.
func NewKMSIn(region string) *KMS {
	k := &KMS{region: region, keys: make(map[string]cipher.AEAD)}
	k.MoveAlias()
	return k
}

// Config returns the settings for this KMS at an endpoint.
func (k *KMS) Config(endpoint string) keysource.KMS {
	return keysource.KMS{
		KeyID: alias, Access: awsconfig.Access{Region: k.region, Endpoint: endpoint, AccessKey: accessKey, SecretKey: "kms-secret"},
	}
}

// MoveAlias points the alias at a new key.
func (k *KMS) MoveAlias() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.made++
	k.aliased = fmt.Sprintf("arn:aws:kms:%s:111122223333:key/%d", k.region, k.made)
	k.keys[k.aliased] = newKey()
}

// DeleteKeys deletes all keys for good.
func (k *KMS) DeleteKeys() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.keys)
}

// ServeHTTP implements http.Handler.
func (k *KMS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/x-amz-json-1.1")
	refuse := func(kind, message string) {
		respond(w, http.StatusBadRequest, map[string]string{"__type": kind, "message": message})
	}

	var in struct {
		KeyID                     string `json:"KeyId"`
		Plaintext, CiphertextBlob []byte
		EncryptionContext         map[string]string
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		refuse("SerializationException", err.Error())
		return
	}

	k.mu.Lock()
	if in.KeyID == alias {
		in.KeyID = k.aliased
	}
	key := k.keys[in.KeyID]
	k.mu.Unlock()

	// As in KMS, a ciphertext decrypts only with the encryption context that it was made with.
	bound, _ := json.Marshal(in.EncryptionContext) // never fails for this type
	switch operation := r.Header.Get("X-Amz-Target"); {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+accessKey+"/"):
		refuse("UnrecognizedClientException", "The security token included in the request is invalid.")
	case key == nil:
		refuse("NotFoundException", fmt.Sprintf("Key '%s' does not exist", in.KeyID))
	case operation == "TrentService.Encrypt":
		respond(w, http.StatusOK, map[string]any{"KeyId": in.KeyID, "CiphertextBlob": key.Seal(nil, nil, in.Plaintext, bound)})
	case operation == "TrentService.Decrypt":
		plaintext, err := key.Open(nil, nil, in.CiphertextBlob, bound)
		if err != nil {
			refuse("InvalidCiphertextException", "")
			return
		}
		respond(w, http.StatusOK, map[string]any{"KeyId": in.KeyID, "Plaintext": plaintext})
	default:
		refuse("UnknownOperationException", "")
	}
}
