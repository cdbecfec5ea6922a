package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

const (
	keyInterval   = 500 * time.Millisecond // between checks whether this node can open the keyring
	verifyTimeout = 5 * time.Second        // for the leader to confirm that the keyring is the newest
)

// readSealKeys reads the seal keys that the settings name.
func (n *Node) readSealKeys() (seal.StaticKeys, error) {
	if n.machine.SealKeys != nil {
		return n.machine.SealKeys(), nil
	}
	c := n.config
	if c.Seal.KeyFile == "" { // -dev: no data outlives the process
		key, err := seal.NewStaticKey(rand.Reader)
		return seal.StaticKeys{key}, err
	}
	keys, warnings, err := seal.LoadKeyFile(c.Seal.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("seal.key_file: %w", err)
	}
	for _, w := range warnings {
		n.log.Warn(w, "setting", "seal.key_file")
	}
	return keys, nil
}

// useKeys makes the node use its seal keys. The error names the missing key if the keyring on its disk needs another
// one.
func (n *Node) useKeys(keys seal.StaticKeys) error {
	if err := n.core.Barrier.SetSealKeys(keys); err != nil {
		return fmt.Errorf("seal.key_file: this node cannot open the cluster's keyring: %w", err)
	}
	return nil
}

// rereadKeys reads the file again and makes the node use its seal keys. If that fails, the node keeps its current
// keys.
func (n *Node) rereadKeys() {
	if n.config.Seal.KeyFile == "" && n.machine.SealKeys == nil {
		return
	}
	before := strings.Join(n.core.Barrier.SealKeyIDs(), ", ")
	keys, err := n.readSealKeys()
	if err == nil {
		err = n.useKeys(keys)
	}
	n.problems.Report(health.ReloadFailed, "seal keys", err)
	if err != nil {
		n.log.Error("the seal keys were not reloaded: the previous ones stay in use", "keys", before, "err", err)
		return
	}
	if now := strings.Join(keys.IDs(), ", "); now != before {
		n.log.Info("the seal keys were reloaded", "keys", now, "were", before)
	}
}

// sealKeyIDs returns the fingerprints of the node's seal keys, or none while it starts.
func (n *Node) sealKeyIDs() []string {
	if b := n.barrier.Load(); b != nil {
		return b.SealKeyIDs()
	}
	return nil
}

// watchKey stops the node when the cluster's keyring needs a seal key that the node does not have. A node that is
// catching up may apply an older keyring on the way, so only the newest counts.
func (n *Node) watchKey(ctx context.Context) {
	ticker := time.NewTicker(keyInterval)
	defer ticker.Stop()
	for {
		if n.missingKey() != nil && n.isCurrent(ctx) {
			if err := n.missingKey(); err != nil {
				n.machine.Fail(fmt.Errorf("seal.key_file: %w", err))
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// missingKey returns an error if the node cannot open its keyring, and nil if it can or has none.
func (n *Node) missingKey() error {
	_, err := n.core.Barrier.Keyring()
	if errors.Is(err, lease.ErrNotInitialized) {
		return nil
	}
	return err
}

// isCurrent reports whether the node has applied everything that was committed.
func (n *Node) isCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	_, err := n.cluster.ReadIndex(ctx)
	return err == nil
}

// peerKeys returns the keys with which nodes without certificates authenticate each other: this node's seal keys,
// or the given ones while it starts.
func (n *Node) peerKeys(keys seal.StaticKeys) func() ([][]byte, error) {
	return func() ([][]byte, error) {
		if b := n.barrier.Load(); b != nil {
			return b.PeerKeys()
		}
		return keys.PeerKeys()
	}
}
