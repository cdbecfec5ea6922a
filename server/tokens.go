package server

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/server/config"
)

// maxTokenFile limits a file that holds a token, in bytes.
const maxTokenFile = 64 << 10

// rootToken returns the root token with which the cluster initializes itself, or "" if an operator has to initialize it.
func rootToken(c config.Config) (string, error) {
	switch {
	case c.Dev && c.DevRootTokenID != "":
		return c.DevRootTokenID, nil
	case c.Dev:
		return "root-" + strings.ToLower(rand.Text()), nil
	case c.BootstrapRootTokenFile != "":
		text, err := textfile.Read(c.BootstrapRootTokenFile, maxTokenFile)
		if err != nil {
			return "", fmt.Errorf("bootstrap_root_token_file: %w", err)
		}
		token := strings.TrimSpace(string(text))
		if token == "" {
			return "", fmt.Errorf("bootstrap_root_token_file: %s is empty", c.BootstrapRootTokenFile)
		}
		return token, nil
	}
	return c.BootstrapRootToken, nil
}

// joinToken returns the function that reads the token with which this node requests to join. It reads the file each time, because the file
// may be created later. Until then, the token is "".
func joinToken(c config.Config) func() (string, error) {
	return func() (string, error) {
		if c.JoinTokenFile == "" {
			return c.JoinToken, nil
		}

		text, err := textfile.Read(c.JoinTokenFile, maxTokenFile)
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		return strings.TrimSpace(string(text)), err
	}
}

// hashJoinToken hashes a join token like all other tokens, with the cluster's own key.
func (n *Node) hashJoinToken(token string) (string, error) {
	hasher := n.barrier.Load()
	if hasher == nil {
		return "", lease.Errorf(lease.Unavailable, "this node is still starting")
	}
	return hasher.HashToken(token)
}
