package postgres

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

const (
	scramIterations = 4096 // PostgreSQL's default
	scramSalt       = 16   // bytes
)

// Verifier implements dialect.Statements. It returns what PostgreSQL stores for a password with SCRAM-SHA-256 (RFC 5803). SASLprep must not
// change the password (see survivesSASLprep).
func (Dialect) Verifier(random io.Reader, password string) (string, error) {
	salt := make([]byte, scramSalt)
	if _, err := io.ReadFull(random, salt); err != nil {
		return "", fmt.Errorf("read randomness: %w", err)
	}
	return saltedVerifier(password, salt, scramIterations)
}

// saltedVerifier returns the verifier of a password for a given salt and number of iterations.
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

	// The verifier has the StoredKey and the ServerKey of RFC 5802.
	stored := sha256.Sum256(mac("Client Key"))
	b64 := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, b64(salt), b64(stored[:]), b64(mac("Server Key"))), nil
}

// CheckAlphabet implements dialect.Statements.
func (Dialect) CheckAlphabet(c *dialect.Connection, alphabet string, scripts []dialect.Script) error {
	// Statements get only the verifier, so what matters is that all clients derive it from the same text.
	if c.Hashed {
		for _, char := range alphabet {
			if !survivesSASLprep(char) {
				return fmt.Errorf("PostgreSQL clients normalize %q (%U) in different ways: remove that character", char, char)
			}
		}
		return nil
	}

	// Otherwise the password itself is put into the statements.
	const orHash = ", or give the connection password_authentication=scram-sha-256"
	for _, char := range alphabet {
		if char > unicode.MaxASCII {
			return fmt.Errorf("how PostgreSQL interprets %q depends on its encodings: remove that character%s", char, orHash)
		}
	}
	if err := sqldb.CheckAlphabet(alphabet, scripts); err != nil {
		return fmt.Errorf("%w%s", err, orHash)
	}
	return nil
}

// looksHashed matches a password that PostgreSQL would take for a hash, and store as it is.
var looksHashed = lazy.Regexp(`^(md5[0-9a-f]{32}$|SCRAM-SHA-256\$)`)

// CheckPassword implements dialect.Statements.
func (Dialect) CheckPassword(password string, scripts []dialect.Script) error {
	if looksHashed().MatchString(password) {
		return errors.New("PostgreSQL would mistake it for a password hash")
	}
	return sqldb.CheckPassword(password, scripts)
}

// mayBeNormalized reports whether SASLprep may change a password.
func mayBeNormalized(password string) bool {
	return strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxASCII && !survivesSASLprep(r) })
}

// survivesSASLprep reports whether the preparation of passwords for SCRAM (RFC 4013) keeps a character, whatever its neighbors are.
func survivesSASLprep(char rune) bool {
	// This is the only character that SASLprep removes although it is printable and not a mark.
	const mongolianSoftHyphen = '\u1806'

	text := string(char)
	return unicode.IsPrint(char) && !unicode.IsMark(char) && char != mongolianSoftHyphen &&
		norm.NFKC.IsNormalString(text) && norm.NFKC.PropertiesString(text).BoundaryBefore()
}
