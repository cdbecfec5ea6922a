package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/server/config"
)

// CheckFiles opens the files that a start needs, as a start would, and returns the faults that would prevent it: a missing or unreadable
// file, another node's certificate, a key of the wrong length or of another cluster. It does not read join_token_file, which may be
// created later. It changes nothing, so a running node can call it.
func CheckFiles(c config.Config) (faults []config.Fault) {
	check := func(key string, err error) {
		if err == nil {
			return
		}

		// A fault names its setting separately, so the name is taken out of the message.
		text := strings.TrimPrefix(err.Error(), key+": ")
		if errors.Is(err, fs.ErrPermission) {
			text += "; the node's own user must be able to read it, and this check is best run as that user"
		}
		faults = append(faults, config.Fault{Key: key, Text: "cannot be used: " + text})
	}

	for _, f := range []certificateFiles{apiFiles(&c), peerFiles(&c)} {
		_, err := f.open()
		check(f.setting, err)
	}

	checkSealFiles(c, check)

	if c.Gossip.KeyFile != "" {
		_, err := LoadGossipKeys(c.Gossip.KeyFile)
		check("gossip.key_file", err)
	}

	_, err := rootToken(c)
	check("bootstrap_root_token_file", err)

	check("storage.path", usableDir(c.Storage.Path))
	return faults
}

// checkSealFiles is the part of CheckFiles for the seal key. It passes each result to check, with the setting that it concerns.
func checkSealFiles(c config.Config, check func(key string, err error)) {
	var wrapped []seal.WrappedKey
	if c.Seal.Unattended() {
		var err error
		wrapped, err = keystore.ReadFile(KeySettings(c).WrappedFile)
		check("storage.path", err)
	}

	// A node that has wrapped keys does not depend on its key file.
	keys, _, keyFileErr := seal.LoadKeyFile(c.Seal.KeyFile)
	if c.Seal.KeyFile != "" && len(wrapped) == 0 {
		check("seal.key_file", keyFileErr)
	}

	// A node with sources can get a key that its file lacks.
	if keyFileErr == nil && !c.Seal.Unattended() {
		check("seal.key_file", checkKeyID(c.DataDir(), keys))
	}

	// The key file or any one source is enough for a start, so the faults of sources count only if nothing works.
	sourceFaults, mayUnwrap := c.Seal.CheckFiles()
	if !mayUnwrap && keyFileErr != nil {
		for _, f := range sourceFaults {
			check("seal."+f.Setting, f.Err)
		}
	}
}

// usableDir returns an error if path is not a directory that can be read. A missing directory is fine, because the start creates it.
func usableDir(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", path)
	}

	_, err = os.ReadDir(path)
	return err
}
