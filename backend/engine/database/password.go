package database

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"strings"

	"github.com/leasehold/leasehold/backend/naming"
)

// passwordLen is the length of a password, which has 136 bits of entropy without its dash.
const passwordLen = 24

// newPassword returns a new password and the text that replaces {{password}} in statements: the password or its verifier.
func (c *connection) newPassword(random io.Reader) (password, secret string, err error) {
	if password, err = newPassword(random); err != nil || c.Authentication != scramSHA256 {
		return password, password, err
	}
	secret, err = verifier(random, password)
	return password, secret, err
}

// newPassword returns a password that meets common rules: upper and lower case, digits, and a dash that is neither first nor
// last.
func newPassword(random io.Reader) (string, error) {
	for {
		text, err := naming.RandomText(random, passwordLen-1)
		if err != nil {
			return "", err
		}
		capitals, small, digits := naming.Alphabet[:26], naming.Alphabet[26:52], naming.Alphabet[52:]
		if strings.ContainsAny(text, capitals) && strings.ContainsAny(text, small) && strings.ContainsAny(text, digits) {
			at := passwordLen / 2
			return text[:at] + "-" + text[at:], nil
		}
	}
}

const (
	scramSHA256     = "scram-sha-256"
	scramIterations = 4096 // PostgreSQL's default
	scramSalt       = 16   // bytes
)

// verifier returns what PostgreSQL stores for a password with SCRAM-SHA-256 (RFC 5803). If it is sent instead of the password,
// the server's logs do not contain the password. SASLprep must not change the password (see survivesSASLprep).
func verifier(random io.Reader, password string) (string, error) {
	salt := make([]byte, scramSalt)
	if _, err := io.ReadFull(random, salt); err != nil {
		return "", fmt.Errorf("read randomness: %w", err)
	}
	return saltedVerifier(password, salt, scramIterations)
}

func saltedVerifier(password string, salt []byte, iterations int) (string, error) {
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("derive the SCRAM verifier: %w", err)
	}
	mac := func(text string) []byte {
		h := hmac.New(sha256.New, salted)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	stored := sha256.Sum256(mac("Client Key"))
	b64 := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, b64(salt), b64(stored[:]), b64(mac("Server Key"))), nil
}
