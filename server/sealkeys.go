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
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/server/config"
)

const (
	// keyInterval is the usual pause between two checks whether this node can open the cluster's keyring. An idle node waits longer.
	keyInterval = 500 * time.Millisecond
	// firstKeyInterval replaces keyInterval at a node with sources until its state has a keyring, because the key with which such a
	// node starts may not be the cluster's.
	firstKeyInterval = 20 * time.Millisecond

	// obtainAttempts is how often a follower with sources tries again to obtain a missing key before it stops.
	obtainAttempts = 10
	// maxObtainPause is the longest pause between two of those attempts.
	maxObtainPause = 10 * time.Second

	// verifyTimeout limits the wait for the leader to confirm that this node's keyring is the newest.
	verifyTimeout = 5 * time.Second
	// verifyPause is the time between two requests for that confirmation.
	verifyPause = 50 * time.Millisecond
)

// wrappedKeysName is the name of the file in storage.path that stores the wrapped seal keys.
const wrappedKeysName = "seal-keys.json"

// KeySettings returns the settings of a node's seal keys.
func KeySettings(c config.Config) keystore.Settings {
	settings := keystore.Settings{KeyFile: c.Seal.KeyFile, Sources: c.Seal.Config}
	if dir := c.DataDir(); dir != "" {
		settings.WrappedFile = filepath.Join(dir, wrappedKeysName)
	}
	return settings
}

// newKeyStore returns the store of the node's seal keys, which has not read any yet.
func (n *Node) newKeyStore() *keystore.Store {
	c := n.config
	m := n.machine

	// Nodes without certificates recognize each other by the seal key. So a node may make up a key only if it has a certificate, or
	// is the only one.
	mayCreateKey := c.ClusterTLS.CertFile != "" || c.BootstrapExpect == 1

	cfg := keystore.Config{
		Settings:  KeySettings(c),
		MayCreate: mayCreateKey,
		Dialer:    m.Dialer,
		Log:       n.log,
		// Rewrapped must not block, so it asks for the snapshot without waiting for it.
		Rewrapped: func() { n.saveSnapshot(context.Background(), 0) },
	}
	if m.SetStatus != nil {
		cfg.Waiting = func(reason string) { m.SetStatus("waiting for a source of the seal key: " + reason) }
	}

	switch {
	case m.SealKeys != nil:
		cfg.Settings.KeyFile = "in memory"
		cfg.ReadKeyFile = func(string) (seal.StaticKeys, []string, error) { return m.SealKeys(), nil, nil }

	// A random key is enough for a -dev server, since none of its data outlives the process.
	case c.Dev && c.Seal.KeyFile == "":
		key, err := seal.NewStaticKey(rand.Reader)
		cfg.Settings.KeyFile = "in memory"
		cfg.ReadKeyFile = func(string) (seal.StaticKeys, []string, error) { return seal.StaticKeys{key}, nil, err }

	case m.Reread != nil:
		cfg.Reread = func() (keystore.Settings, error) {
			next, err := m.Reread()

			// The file of wrapped keys stays where it is, because a change of storage.path needs a restart.
			next.Storage.Path = c.Storage.Path
			return KeySettings(next), err
		}
	}
	return keystore.New(cfg)
}

// ReloadKeys has the node read the settings and the files of its seal keys again. If that fails, it keeps its current keys.
func (n *Node) ReloadKeys(ctx context.Context) {
	err := n.keys.Reload(ctx)
	n.problems.Report(health.ReloadFailed, "seal keys", err)
	if err != nil {
		n.log.Error("the seal keys were not reloaded: the previous ones stay in use",
			"keys", strings.Join(n.sealKeyIDs(), ", "), "err", err)
	}
}

// sealKeyIDs returns the fingerprints of the node's seal keys, or none while it starts.
func (n *Node) sealKeyIDs() []string {
	if b := n.barrier.Load(); b != nil {
		return b.SealKeyIDs()
	}
	return nil
}

// watchKey keeps checking that the node can open the cluster's keyring. If the keyring needs a seal key that the node does not have and
// cannot obtain, it stops the node.
func (n *Node) watchKey(ctx context.Context) {
	attempts := 0
	loggedKey, storedKey := "", ""

	for {
		// The index is read first, so that an entry that is applied during the checks still ends the wait at the bottom.
		applied := n.state.Applied()

		// The hash of the key in use is logged after each start and each change of the key, as soon as this node has the key.
		inUse := n.noteKey()
		if inUse != loggedKey {
			if known := n.logHash(inUse); known {
				loggedKey = inUse
			}
		}

		// Only "leasehold validate" reads the stored fingerprint, so a failure is just tried again in the next round.
		if dir := n.config.DataDir(); dir != "" && inUse != "" && inUse != storedKey && ctx.Err() == nil {
			if storeKeyID(dir, inUse) == nil {
				storedKey = inUse
			}
		}

		// A node that is catching up may apply an older keyring on the way, so a missing key counts only for the newest keyring.
		lacksNewestKey := n.missingKey() != nil && n.isCurrent(ctx)
		err := n.obtainKey(ctx)

		pause := keyInterval
		switch {
		case err == nil && n.keys.HasSources() && n.core.Barrier.SealKeyID() == "":
			// The state has no keyring yet.
			pause = firstKeyInterval

		case err == nil:
			attempts = 0

		case !lacksNewestKey || ctx.Err() != nil:
			// The failure proves nothing: the node may be behind, or it is stopping.

		// A follower with sources keeps trying for a while. Any other node that lacks the key stops at once.
		case n.keys.HasSources() && attempts < obtainAttempts && !n.cluster.IsLeader():
			pause = backoff.Delay(keyInterval, maxObtainPause, attempts)
			attempts++
			n.log.Error("this node cannot serve until it has the seal key", "err", err, "retry_in", pause)

		default:
			n.machine.Fail(err)
			return
		}

		if sleep.For(ctx, pause) != nil {
			return
		}

		// While all is well, only a new log entry can bring another keyring, so an idle node sleeps longer.
		if pause == keyInterval && n.missingKey() == nil {
			n.awaitChange(ctx, applied)
		}
	}
}

// logHash logs the hash of a seal key, except on a -dev server, and reports whether the node has that key. Operators need the hash, and a
// cluster that initializes itself has no "operator init" to show it.
func (n *Node) logHash(fingerprint string) (known bool) {
	key := n.core.Barrier.SealKeys().Find(fingerprint)
	if key == nil {
		return false
	}

	if !n.config.Dev {
		n.log.Info("keep the hash of the seal key: a recovery from backups needs it", "hash", key.Hash())
	}
	return true
}

// noteKey records and returns the fingerprint of the key in use. cluster.Node.Health uses the record, since it must not wait for the state.
func (n *Node) noteKey() string {
	inUse := n.core.Barrier.SealKeyID()
	n.keyInUse.Store(inUse)
	return inUse
}

// Sealed reports whether the node lacks the seal key that the cluster used when noteKey last ran. It does not wait for the state.
func (n *Node) Sealed() bool { return n.checkKey() != nil }

// checkKey returns an error if the node lacks the key that noteKey has last recorded.
func (n *Node) checkKey() error {
	inUse, _ := n.keyInUse.Load().(string)
	if inUse == "" || slices.Contains(n.sealKeyIDs(), inUse) {
		return nil
	}
	return fmt.Errorf("no key file or source gives it the key %s: its log says why; undo any change of its seal settings", inUse)
}

// obtainKey gets the key that the keyring needs, if the node lacks it. Only a node with sources can do that.
func (n *Node) obtainKey(ctx context.Context) error {
	err := n.missingKey()
	if err == nil {
		return nil
	}

	if !n.keys.HasSources() {
		return fmt.Errorf("seal.key_file: %w", err)
	}
	return n.keys.Obtain(ctx)
}

// missingKey returns an error if the node cannot open its keyring, and nil if it can or has none.
func (n *Node) missingKey() error {
	_, err := n.core.Barrier.Keyring()
	if errors.Is(err, lease.ErrNotInitialized) {
		return nil
	}
	return err
}

// isCurrent reports whether a leader confirms, within verifyTimeout, that the node has applied all acknowledged writes.
func (n *Node) isCurrent(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()

	_, err := n.cluster.ReadIndex(ctx)
	return err == nil
}

// peerKeys returns a function for the keys with which nodes without certificates authenticate each other. They come from this node's seal
// keys, or from the given ones while it starts.
func (n *Node) peerKeys(keys seal.StaticKeys) func() ([][]byte, error) {
	return func() ([][]byte, error) {
		if b := n.barrier.Load(); b != nil {
			return b.PeerKeys()
		}
		return keys.PeerKeys()
	}
}
