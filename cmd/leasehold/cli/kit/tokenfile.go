package kit

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/internal/textfile"
)

// TokenFileName is the file in the home directory with the token of the last login. Vault's tools use the same file.
const TokenFileName = ".vault-token"

// tokenFile returns the path of the token file. It fails if there is no home directory.
func tokenFile() (string, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(home, TokenFileName), nil
}

// storedToken reads the token file. It returns "" if there is no file or no home directory.
func storedToken() (string, error) {
	name, err := tokenFile()
	if err != nil {
		return "", nil
	}

	content, err := textfile.Read(name, maxInput)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(content)), err
}

// StoreToken writes the token file, which only its owner can read.
func StoreToken(token string) error {
	name, err := tokenFile()
	if err != nil {
		return err
	}
	return textfile.Write(name, []byte(token))
}
