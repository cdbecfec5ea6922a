package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	keyInterval      = 500 * time.Millisecond // between checks whether this node can open the keyring
	firstKeyInterval = 20 * time.Millisecond  // the same before it has one, if its own key may not be the cluster's
	obtainAttempts   = 10                     // of a follower with sources, before it stops
	obtainPause      = 10 * time.Second       // the longest between two of them
	verifyTimeout    = 5 * time.Second        // for the leader to confirm that the keyring is the newest
	verifyPause      = 50 * time.Millisecond  // between two requests for that
)

// wrappedKeysName is the file in storage.path that has the wrapped seal keys.
const wrappedKeysName = "seal-keys.json"

// KeySettings returns the settings of a node's seal keys.
func KeySettings(c config.Config) keystore.Settings {
	settings := keystore.Settings{KeyFile: c.Seal.KeyFile, Sources: c.Seal.Config}
	if dir := c.DataDir(); dir != "" {
		settings.WrappedFile = filepath.Join(dir, wrappedKeysName)
	}
	return settings
}

func (n *Node) newKeyStore() *keystore.Store {
	c, m := n.config, n.machine
	cfg := keystore.Config{
		Settings: KeySettings(c), MayCreate: c.ClusterTLS.CertFile != "" || c.BootstrapExpect == 1, Dialer: m.Dialer, Log: n.log,
		Rewrapped: func() { n.saveSnapshot(context.Background(), 0) },
	}
	if m.SetStatus != nil {
		cfg.Waiting = func(reason string) { m.SetStatus("waiting for a source of the seal key: " + reason) }
	}

	switch {
	case m.SealKeys != nil:
		cfg.Settings.KeyFile = "in memory"
		cfg.ReadKeyFile = func(string) (seal.StaticKeys, []string, error) { return m.SealKeys(), nil, nil }
	case c.Dev && c.Seal.KeyFile == "": // no data outlives the process
		key, err := seal.NewStaticKey(rand.Reader)
		cfg.Settings.KeyFile = "in memory"
		cfg.ReadKeyFile = func(string) (seal.StaticKeys, []string, error) { return seal.StaticKeys{key}, nil, err }
	case m.Reread != nil:
		cfg.Reread = func() (keystore.Settings, error) {
			again, err := m.Reread()
			again.Storage.Path = c.Storage.Path // a change needs a restart
			return KeySettings(again), err
		}
	}
	return keystore.New(cfg)
}

// ReloadKeys has the node read the settings and the files of its seal keys again. If that fails, it keeps its current keys.
func (n *Node) ReloadKeys(ctx context.Context) {
	err := n.keys.Reload(ctx)
	n.problems.Report(health.ReloadFailed, "seal keys", err)
	if err != nil {
		n.log.Error("the seal keys were not reloaded: the previous ones stay in use", "keys", strings.Join(n.sealKeyIDs(), ", "), "err", err)
	}
}

// sealKeyIDs returns the fingerprints of the node's seal keys, or none while it starts.
func (n *Node) sealKeyIDs() []string {
	if b := n.barrier.Load(); b != nil {
		return b.SealKeyIDs()
	}
	return nil
}

// watchKey stops the node when the cluster's keyring needs a seal key that the node does not have and cannot obtain. A node that is
// catching up may apply an older keyring on the way, so only the newest counts.
func (n *Node) watchKey(ctx context.Context) {
	for attempts, logged := 0, ""; ; {
		pause, applied := keyInterval, n.state.Applied()
		if inUse := n.noteKey(); inUse != logged && n.logHash(inUse) {
			logged = inUse
		}
		switch current, err := n.missingKey() != nil && n.isCurrent(ctx), n.obtainKey(ctx); {
		case err == nil && n.keys.HasSources() && n.core.Barrier.SealKeyID() == "":
			pause = firstKeyInterval
		case err == nil:
			attempts = 0
		case !current, ctx.Err() != nil:
		case n.keys.HasSources() && attempts < obtainAttempts && !n.cluster.IsLeader():
			pause = backoff.Delay(keyInterval, obtainPause, attempts)
			attempts++
			n.log.Error("this node cannot serve until it has the seal key", "err", err, "retry_in", pause)
		default:
			n.machine.Fail(err)
			return
		}
		if sleep.For(ctx, pause) != nil {
			return
		}
		if pause == keyInterval && n.missingKey() == nil {
			n.awaitChange(ctx, applied)
		}
	}
}

// logHash logs the hash of a key if the node has it. A cluster that initializes itself has no "operator init" to show it.
func (n *Node) logHash(fingerprint string) bool {
	key := n.core.Barrier.SealKeys().Find(fingerprint)
	if key != nil && !n.config.Dev {
		n.log.Info("keep the hash of the seal key: a recovery from backups needs it", "hash", key.Hash())
	}
	return key != nil
}

// noteKey records and returns the fingerprint of the key in use. Health checks must not wait for the state, so they use this record.
func (n *Node) noteKey() string {
	inUse := n.core.Barrier.SealKeyID()
	n.keyInUse.Store(inUse)
	return inUse
}

// Sealed reports whether the node lacks the seal key that the cluster uses. It does not block.
func (n *Node) Sealed() bool { return n.checkKey() != nil }

func (n *Node) checkKey() error {
	inUse, _ := n.keyInUse.Load().(string)
	if inUse == "" || slices.Contains(n.sealKeyIDs(), inUse) {
		return nil
	}
	return fmt.Errorf("no key file or source gives it the key %s: its log says why; undo any change of its seal settings", inUse)
}

func (n *Node) obtainKey(ctx context.Context) error {
	switch err := n.missingKey(); {
	case err == nil:
		return nil
	case n.keys.HasSources():
		return n.keys.Obtain(ctx)
	default:
		return fmt.Errorf("seal.key_file: %w", err)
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
