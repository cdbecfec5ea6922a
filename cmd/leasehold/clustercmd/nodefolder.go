package clustercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/server"
	"github.com/leasehold/leasehold/server/config"
)

// nodeFolder is a node's folder in the directory of "cluster create".
type nodeFolder struct {
	member
	path   string
	config config.Config
	sets   func(key string) bool // reports whether its file sets a key; nil if err is set
	err    error                 // why its configuration could not be read; only ID and path are set then
}

// readNodeFolders reads the folders in dir that have a leasehold.hcl, in the order of their names. It is an error if there is none.
func readNodeFolders(dir string) (folders []nodeFolder, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("-dir: %w: name the folder that \"leasehold cluster create\" created", err)
	}

	// Hidden folders are skipped: an interrupted writeFolder leaves one behind.
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if _, err := os.Stat(filepath.Join(path, "leasehold.hcl")); err == nil && !strings.HasPrefix(e.Name(), ".") {
			folders = append(folders, readNodeFolder(path))
		}
	}

	if len(folders) == 0 {
		return nil, fmt.Errorf("-dir: %s contains no node folder: name the folder that \"leasehold cluster create\" created", dir)
	}
	return folders, nil
}

// readNodeFolder reads one folder. If its configuration cannot be read, the result has the error, and the folder's name as its ID.
func readNodeFolder(path string) nodeFolder {
	l, err := config.Load(config.Default(), filepath.Join(path, "leasehold.hcl"), nil, nil)
	if err != nil {
		return nodeFolder{member: member{ID: filepath.Base(path)}, path: path, err: err}
	}
	return nodeFolder{member: member{ID: l.Config.NodeID, Host: hostOf(l.Config.ClusterAddr)}, path: path, config: l.Config, sets: l.Sets}
}

// nodeDir returns where the folder is on its node. It tells that from the paths of the key files, which nodeConfig writes as DIR/seal.key
// and DIR/gossip/gossip.key.
func (f nodeFolder) nodeDir() string {
	switch c := f.config; {
	case c.Seal.KeyFile != "":
		return filepath.Dir(c.Seal.KeyFile)
	case c.Gossip.KeyFile != "":
		return filepath.Dir(filepath.Dir(c.Gossip.KeyFile))
	}
	return packageConfigDir
}

func (f nodeFolder) sealKeys() (seal.StaticKeys, error) {
	keys, _, err := seal.LoadKeyFile(filepath.Join(f.path, "seal.key"))
	return keys, err
}

func (f nodeFolder) gossipKeys() ([][]byte, error) {
	return server.LoadGossipKeys(filepath.Join(f.path, "gossip", "gossip.key"))
}

// sealText returns the folder's seal.key in a normalized form, so that it can be compared; nil if the configuration uses no key file.
func (f nodeFolder) sealText() ([]byte, error) {
	if f.config.Seal.KeyFile == "" {
		return nil, nil
	}
	keys, err := f.sealKeys()
	return []byte(keys.Encode().Reveal()), err
}

// gossipText returns the folder's gossip.key in a normalized form, so that it can be compared.
func (f nodeFolder) gossipText() ([]byte, error) {
	keys, err := f.gossipKeys()
	return server.EncodeGossipKeys(keys), err
}
