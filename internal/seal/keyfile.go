package seal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

const (
	// maxKeyFile is the most that is read of a key file, in bytes; one key in base64 has 44.
	maxKeyFile = 4 << 10
	// maxStaticKeys limits the keys in a key file: the one in use, and older and newer ones.
	maxStaticKeys = 8
)

// StaticKeys are the static keys of a node. The first one wraps the keyring of a new cluster; later the cluster decides
// which key is in use.
type StaticKeys []*StaticKey

// Find returns the key with this fingerprint, or nil.
func (k StaticKeys) Find(id string) *StaticKey {
	if i := slices.IndexFunc(k, func(key *StaticKey) bool { return key.id == id }); i >= 0 {
		return k[i]
	}
	return nil
}

// IDs returns the fingerprints in the order of the keys.
func (k StaticKeys) IDs() []string {
	ids := make([]string, len(k))
	for i, key := range k {
		ids[i] = key.id
	}
	return ids
}

// Encode returns the keys as the text of a key file.
func (k StaticKeys) Encode() Secret {
	var text strings.Builder
	for _, key := range k {
		text.WriteString(key.Encode().Reveal() + "\n")
	}
	return NewSecret(text.String())
}

// Unwrap opens a wrapped keyring with the static key that its header names. The error is a *WrongKeyError if the node does not have that
// key.
func (k StaticKeys) Unwrap(blob []byte) (*Keyring, error) {
	id, err := WrappedBy(blob)
	if err != nil {
		return nil, err
	}
	key := k.Find(id)
	if key == nil {
		return nil, &WrongKeyError{Needed: id, Given: strings.Join(k.IDs(), ", ")}
	}
	return Unwrap(key, blob)
}

// LoadKeyFile reads the static keys from a file, one per line. Warnings describe problems with the file that do not prevent
// the use of the keys. Errors do not quote the file.
func LoadKeyFile(path string) (keys StaticKeys, warnings []string, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("seal key file %q does not exist: copy it from another node, or for a new cluster create it with: "+
			"leasehold operator seal-key generate FILE", path)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("seal key file: %w", err)
	}

	if info.IsDir() {
		return nil, nil, fmt.Errorf("seal key file %q is a directory", path)
	}
	if info.Size() > maxKeyFile {
		return nil, nil, fmt.Errorf("seal key file %q has more than %d bytes: expected %d bytes in base64", path,
			maxKeyFile, KeySize)
	}

	text, err := rawfile.ReadASCII(path, maxKeyFile)
	if err != nil {
		return nil, nil, fmt.Errorf("seal key file: %w", err)
	}
	if keys, err = parseStaticKeys(string(text)); err != nil {
		return nil, nil, fmt.Errorf("seal key file %q%w", path, err)
	}

	if textfile.Exposed(info) {
		warnings = append(warnings, fmt.Sprintf("seal key file %q is accessible to users other than its owner (mode %04o): "+
			"chmod 600 it", path, info.Mode().Perm()))
	}
	return keys, warnings, nil
}

// UpdateKeyFile atomically replaces the keys of an existing file, and keeps its mode and who can use it, as textfile.Update does. It
// refuses a number of keys that LoadKeyFile would refuse.
func UpdateKeyFile(path string, keys StaticKeys) error {
	if len(keys) == 0 || len(keys) > maxStaticKeys {
		return fmt.Errorf("it would have %d keys, and must have 1 to %d", len(keys), maxStaticKeys)
	}
	return textfile.Update(path, []byte(keys.Encode().Reveal()))
}

// parseStaticKeys reads one key from each line that is not blank, and ignores repeated keys. Its errors begin with a space or a comma,
// because the caller puts the name of the file directly before them.
func parseStaticKeys(text string) (keys StaticKeys, err error) {
	text = strings.TrimSpace(text)

	// The error about a file with a single line, or an empty one, names no line.
	if !strings.Contains(text, "\n") {
		key, err := ParseStaticKey(text)
		if err != nil {
			return nil, fmt.Errorf(" %w", err)
		}
		return StaticKeys{key}, nil
	}

	for i, line := range strings.Split(text, "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}

		key, err := ParseStaticKey(line)
		switch {
		case err != nil:
			return nil, fmt.Errorf(", line %d, %w", i+1, err)
		case keys.Find(key.id) != nil:
			continue
		case len(keys) == maxStaticKeys:
			return nil, fmt.Errorf(" has more than %d keys: delete those that the cluster does not use any more", maxStaticKeys)
		}
		keys = append(keys, key)
	}
	return keys, nil
}
