package keysource

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

// MaxRecipients limits the offline keys of a node.
const MaxRecipients = 4

const (
	maxIdentityFile = 64 << 10          // bytes
	identityPrefix  = "AGE-SECRET-KEY-" // begins every secret key
	identityLength  = 74                // the characters of a secret X25519 key
)

// CheckRecipient returns an error unless text is a public key of age. The error does not quote it, since it may be a secret key.
func CheckRecipient(text string) error {
	_, err := parseRecipient(text)
	return err
}

// parseRecipient reads one public key of age. Its errors do not quote text.
func parseRecipient(text string) (age.Recipient, error) {
	if strings.Contains(text, identityPrefix) {
		return nil, errors.New(`is a secret key, which must stay offline: give the public key, which begins with "age1"`)
	}
	recipients, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(text)))
	if err != nil || len(recipients) != 1 {
		return nil, errors.New(`is not a public key as age-keygen prints it, which begins with "age1"`)
	}
	return recipients[0], nil
}

// recipientSource returns the offline source for a public key.
func recipientSource(text string) Source {
	// The source is named after its key. An X25519 key has 62 characters. Post-quantum keys have about 2000, and are abbreviated.
	const longest = 62
	name := strings.TrimSpace(text)
	if sum := sha256.Sum256([]byte(name)); len(name) > longest {
		name = fmt.Sprintf("%.24s (sha256 %x)", name, sum[:8])
	}
	return Source{Type: "age", Name: "age " + name, Offline: true, cipher: ageCipher{recipient: text}}
}

// ReadIdentity returns the source that opens copies with the secret keys in a file of age-keygen. It cannot wrap.
func ReadIdentity(file string) (Source, error) {
	f, err := os.Open(file)
	if err != nil {
		return Source{}, err
	}
	defer f.Close()
	return ParseIdentity(f, file)
}

// ParseIdentity returns the source that opens copies with the secret keys that r has. file names r in the errors, which never quote its
// content.
func ParseIdentity(r io.Reader, file string) (Source, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxIdentityFile))
	if err != nil {
		return Source{}, err
	}

	text = rawfile.ASCII(text)
	if bytes.Contains(text, []byte("age-encryption.org/")) || bytes.Contains(text, []byte("BEGIN AGE ENCRYPTED FILE")) {
		return Source{}, fmt.Errorf(`%s is encrypted: decrypt it with "age -d" first`, file)
	}

	var identities []age.Identity
	for i, line := range strings.Split(string(text), "\n") {
		// The key may have been typed from paper, so spaces and case are ignored.
		line = strings.ToUpper(strings.Join(strings.Fields(line), ""))
		if line == "" || line[0] == '#' || strings.HasPrefix(line, "PUBLICKEY:") {
			continue
		}

		// The parser's error is not passed on, because it may quote a part of a key.
		parsed, err := age.ParseIdentities(strings.NewReader(line))
		if err != nil {
			return Source{}, fmt.Errorf("%s, line %d, %s", file, i+1, identityFault(line))
		}
		identities = append(identities, parsed...)
	}

	if len(identities) == 0 {
		return Source{}, fmt.Errorf("%s has no line that begins with %s", file, identityPrefix)
	}
	return Source{Type: "age", Name: "age " + file, cipher: ageCipher{identities: identities}}, nil
}

// identityFault says why a line in upper case is no secret key.
func identityFault(line string) string {
	switch {
	case strings.HasPrefix(line, "AGE1"):
		return "is a public key: give the secret one, which begins with " + identityPrefix
	case strings.HasPrefix(line, "AGE-PLUGIN-"):
		return "is the key of an age plugin, which is not supported"
	case !strings.HasPrefix(line, identityPrefix):
		return "does not begin with " + identityPrefix + ", as a secret key of age-keygen does"
	case len(line) != identityLength && !strings.HasPrefix(line, identityPrefix+"PQ-"):
		return fmt.Sprintf("has a typo: the key has %d characters instead of %d", len(line), identityLength)
	}
	return `has a typo: the key does not match its checksum. After "-1", a key contains no 1, B, I or O`
}

// ageCipher is the cipher of an age key. It has either a recipient and can only encrypt, or identities and can only decrypt.
type ageCipher struct {
	recipient  string         // the public key
	identities []age.Identity // the secret keys
}

func (a ageCipher) encrypt(_ context.Context, plaintext []byte) ([]byte, string, error) {
	recipient, err := parseRecipient(a.recipient)
	if err != nil {
		return nil, "", fmt.Errorf("the recipient %w", err)
	}

	var data bytes.Buffer
	w, err := age.Encrypt(&data, recipient)
	if err != nil {
		return nil, "", err
	}

	_, err = w.Write(plaintext)
	err = errors.Join(err, w.Close())
	return data.Bytes(), "", err
}

func (a ageCipher) decrypt(_ context.Context, c seal.Copy) ([]byte, error) {
	r, err := age.Decrypt(bytes.NewReader(c.Data), a.identities...)
	if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
		return nil, fmt.Errorf("it is not the secret key of %q", c.Source)
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, maxCopy))
}
