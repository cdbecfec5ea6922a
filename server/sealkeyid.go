package server

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile"
)

// keyIDName is the name of the file in storage.path that has the fingerprint of the seal key in use. It exists for "leasehold validate",
// which cannot read the state: a running node has locked it. A start never depends on the file.
const keyIDName = "seal-key-id"

// storeKeyID writes the fingerprint of the seal key in use into a data directory, unless it is there already.
func storeKeyID(dataDir, fingerprint string) error {
	path := filepath.Join(dataDir, keyIDName)
	text := []byte(fingerprint + "\n")
	if stored, err := os.ReadFile(path); err == nil && bytes.Equal(stored, text) {
		return nil
	}
	return textfile.Replace(path, text)
}

// checkKeyID returns an error if the data in a directory is known to need a seal key that is not among keys.
func checkKeyID(dataDir string, keys seal.StaticKeys) error {
	// A fingerprint that was left behind when the data was deleted says nothing.
	if dataDir == "" || disk.CheckPresent(dataDir) != nil {
		return nil
	}

	// The file is missing until the node has run in an initialized cluster.
	stored, _ := os.ReadFile(filepath.Join(dataDir, keyIDName))
	needed := strings.TrimSpace(string(stored))
	if needed == "" || keys.Find(needed) != nil {
		return nil
	}
	return fmt.Errorf("the data in %s needs the seal key with fingerprint %s, but the key file has %s: copy the file from another node",
		dataDir, needed, strings.Join(keys.IDs(), ", "))
}
