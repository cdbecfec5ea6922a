package server

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

// maxGossipKeyFile limits gossip.key_file, in bytes.
const maxGossipKeyFile = 4 << 10

// LoadGossipKeys reads the gossip keys of a file, one in base64 per line: the first encrypts, all decrypt. Errors
// name the line but not its content.
func LoadGossipKeys(path string) ([][]byte, error) {
	text, err := rawfile.ReadASCII(path, maxGossipKeyFile)
	if err != nil {
		return nil, fmt.Errorf("gossip.key_file: %w", err)
	}

	var keys [][]byte
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}

		key, err := gossip.ParseKey(line)
		if err != nil {
			return nil, fmt.Errorf("gossip.key_file: %s, line %d: the key %w", path, i+1, err)
		}

		// A key that is listed twice counts once, also towards the limit.
		if slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, key) }) {
			continue
		}
		if len(keys) == gossip.MaxKeys {
			return nil, fmt.Errorf("gossip.key_file: %s, line %d: there are more than %d keys: delete those that no node encrypts with",
				path, i+1, gossip.MaxKeys)
		}
		keys = append(keys, key)
	}

	if len(keys) == 0 {
		return nil, fmt.Errorf("gossip.key_file: %s holds no key: create one with 'leasehold operator gossip generate'", path)
	}
	return keys, nil
}

// saveGossipKeys replaces the file with one that holds the keys and that only its owner can read. If path is a link, the link's target is
// replaced. When it returns nil, the keys survive a power failure. After an error the file is unchanged, unless only the final sync of its
// directory has failed.
func saveGossipKeys(path string, keys [][]byte) error {
	if err := textfile.Replace(path, EncodeGossipKeys(keys)); err != nil {
		return fmt.Errorf("gossip.key_file %s was not written: %w", path, err)
	}
	return nil
}

// EncodeGossipKeys returns the text of a file that holds the keys.
func EncodeGossipKeys(keys [][]byte) []byte {
	var text bytes.Buffer
	for _, key := range keys {
		text.WriteString(base64.StdEncoding.EncodeToString(key) + "\n")
	}
	return text.Bytes()
}
