package keysource

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"

	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile"
)

// MaxRecipients limits the offline keys of a node.
const MaxRecipients = 4

const maxIdentityFile = 64 << 10 // bytes

// CheckRecipient returns an error unless text is a public key of age. The error does not quote it, since it may be a secret key.
func CheckRecipient(text string) error {
	_, err := parseRecipient(text)
	return err
}

func parseRecipient(text string) (age.Recipient, error) {
	if strings.Contains(text, "AGE-SECRET-KEY-") {
		return nil, errors.New(`is a secret key, which must stay offline: give the public key, which begins with "age1"`)
	}
	recipients, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(text)))
	if err != nil || len(recipients) != 1 {
		return nil, errors.New(`is not a public key as age-keygen prints it, which begins with "age1"`)
	}
	return recipients[0], nil
}

func recipientSource(text string) Source {
	const longest = 62 // an X25519 key; post-quantum keys have thousands of characters
	name := strings.TrimSpace(text)
	if sum := sha256.Sum256([]byte(name)); len(name) > longest {
		name = fmt.Sprintf("%.24s (sha256 %x)", name, sum[:8])
	}
	return Source{Type: "age", Name: "age " + name, Offline: true, cipher: ageCipher{recipient: text}}
}

// ReadIdentity returns the source that opens copies with the secret keys in a file of age-keygen. It cannot wrap.
func ReadIdentity(file string) (Source, error) {
	text, err := textfile.ReadASCII(file, maxIdentityFile)
	if err != nil {
		return Source{}, err
	}
	if bytes.Contains(text, []byte("age-encryption.org/")) || bytes.Contains(text, []byte("BEGIN AGE ENCRYPTED FILE")) {
		return Source{}, fmt.Errorf(`%s is encrypted: decrypt it with "age -d" first`, file)
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSpace(line))
	}
	identities, err := age.ParseIdentities(strings.NewReader(strings.Join(lines, "\n")))
	if err != nil { // it may quote a part of a key
		return Source{}, fmt.Errorf("%s is not a file of age-keygen, with a line that begins with AGE-SECRET-KEY-", file)
	}
	return Source{Type: "age", Name: "age " + file, cipher: ageCipher{identities: identities}}, nil
}

type ageCipher struct {
	recipient  string
	identities []age.Identity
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
