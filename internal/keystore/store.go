// Package keystore keeps the seal keys of a node. They come from a key file, or from a file of wrapped keys that the node's sources
// open. Once they are in memory, the node serves without a source, but keeps checking that a restart would work.
//
// A key file that has the key in use decides which keys the node has. Otherwise the node has all keys of the wrapped file that it can open.
// It forgets a replaced key when the change is finished, and a key that it has made up at its start once a member has sent it the
// cluster's.
package keystore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Settings are the parts of a node's configuration that concern its seal keys.
type Settings struct {
	KeyFile     string // the path of the key file; "" if there is none
	WrappedFile string // the path of the file of wrapped keys; "" for a node that stores nothing
	Sources     keysource.Config
}

// Config configures a Store.
type Config struct {
	Settings Settings
	Reread   func() (Settings, error) // reads the settings again; nil if they never change

	// ReadKeyFile replaces seal.LoadKeyFile, unless it is nil.
	ReadKeyFile func(path string) (keys seal.StaticKeys, warnings []string, err error)

	// MayCreate lets a node without any key start with a new one. That needs nodes that recognize each other without the seal key.
	MayCreate bool

	// Rewrapped, unless it is nil, is called when a periodic check has changed the copies. It must not block.
	Rewrapped func()

	// Waiting, unless it is nil, is called with the reason each time that no source gives Start the key.
	Waiting func(reason string)

	Dialer dial.Dialer
	Log    *slog.Logger
}

// Node is the running node.
type Node interface {
	// SetSealKeys gives the node its keys. It refuses keys that lack the one in use.
	SetSealKeys(seal.StaticKeys) error
	// KeyInUse returns the fingerprint of the key that the node's state needs, "" if it needs none.
	KeyInUse() string
	// FinishedKey returns the fingerprint of the key in use if the cluster has finished the change to it, and otherwise "".
	FinishedKey(ctx context.Context) (string, error)
	// CallMembers has every member, including this one, pass a request to Store.Serve.
	CallMembers(ctx context.Context, request []byte) []Reply
}

// Reply is the result of Store.Serve at a member.
type Reply struct {
	Member string // the member's ID
	Body   []byte
	Err    error
}

// Store has the seal keys of a node. It is safe for concurrent use.
type Store struct {
	cfg  Config
	node Node // nil until Attach

	turn  chan struct{} // the lock for changes, held while it has a token; a channel, so that the wait can be cancelled
	wake  chan struct{} // asks for a check
	renew chan struct{} // asks for a renewal of the transit token

	state atomic.Pointer[state] // the published state; only change replaces it
	token atomic.Pointer[error] // the result of the last renewal of the transit token

	exchanged sync.Map // the names of the sources that seem to have another key, until a stepWrap reports them

	// successors maps the fingerprint of each adopted key to that of the key that it is to replace. Only the holder of turn uses it.
	successors map[string]string

	created string                     // the fingerprint of the key that this node made up in Start, if it did
	pending atomic.Pointer[pendingKey] // the key of a NewKey that has not succeeded yet
}

// state is the keys of a node with their copies. It is never changed once it is published: change works on a copy, whose slices and map
// must be replaced and not written to.
type state struct {
	Settings
	keys     seal.StaticKeys   // the keys in memory
	fromFile bool              // keys are those of the key file, and no source was asked
	wrapped  []seal.WrappedKey // the copies that the file of wrapped keys should have

	// These are the results of the last check.
	failures map[string]error // the error of each source by name, nil for one that works; "file" has that of saving
	restart  error            // why a restart would fail
}

// New returns a Store without keys.
func New(cfg Config) *Store {
	if cfg.ReadKeyFile == nil {
		cfg.ReadKeyFile = seal.LoadKeyFile
	}
	s := &Store{
		cfg: cfg, turn: make(chan struct{}, 1), wake: make(chan struct{}, 1), renew: make(chan struct{}, 1),
		successors: make(map[string]string),
	}
	s.state.Store(&state{Settings: cfg.Settings})
	return s
}

// change calls do with a copy of the state, and publishes that copy unless do fails or the node refuses its keys. Only one change runs at a
// time.
func (s *Store) change(ctx context.Context, do func(*state) error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	before := s.state.Load()
	next := *before
	if err := do(&next); err != nil {
		return err
	}

	if s.node != nil && !slices.Equal(before.keys.IDs(), next.keys.IDs()) {
		if err := s.node.SetSealKeys(next.keys); err != nil {
			return fmt.Errorf("this node cannot open the cluster's keyring: %w", err)
		}
		s.cfg.Log.Info("the seal keys were reloaded", "keys", list(next.keys.IDs()), "were", list(before.keys.IDs()))
	}

	s.state.Store(&next)
	return nil
}

// sourceError is a failure of the sources for which Start tries again: it may pass, or a change of the settings may end it.
type sourceError struct{ error }

// Start returns the node's keys. While no source opens one, it logs why and tries again, with the settings as they are then.
func (s *Store) Start(ctx context.Context) (seal.StaticKeys, error) {
	for pauses := backoff.New(time.Second, 15*time.Second); ; {
		err := s.change(ctx, func(st *state) error { return s.open(ctx, st) })
		if _, passing := errors.AsType[sourceError](err); !passing {
			return s.state.Load().keys, err
		}

		pause := pauses.Next()
		s.cfg.Log.Error("this node cannot start until a source gives it the seal key", "err", oneLine(err), "retry_in", pause,
			"advice", "after a change of sources, the first start needs the previous one too: see docs/operate/seal-key.md")
		if s.cfg.Waiting != nil {
			s.cfg.Waiting(oneLine(err))
		}

		if err := sleep.For(ctx, pause); err != nil {
			return nil, err
		}
		if err := s.change(ctx, s.reread); err != nil && ctx.Err() == nil {
			s.cfg.Log.Error("the settings were not reloaded", "err", err)
		}
	}
}

// open is one attempt of Start. If the node has no key at all and may create one, it does so and saves the copies.
func (s *Store) open(ctx context.Context, st *state) error {
	err := s.gather(ctx, st)
	if !errors.Is(err, errNoKey) || !s.cfg.MayCreate {
		return err
	}

	key, err := seal.NewStaticKey(rand.Reader)
	if err != nil {
		return err
	}
	st.keys, s.created = seal.StaticKeys{key}, key.ID()
	if !s.wrapAll(ctx, st, false) {
		return sourceError{st.sourceFailure()}
	}

	s.cfg.Log.Info("this node has no seal key, and made one: a new cluster may use it, otherwise the members provide theirs",
		"file", st.WrappedFile)
	return st.save()
}

// errNoKey means that neither a key file nor the file of wrapped keys has a key.
var errNoKey = errors.New("there is no wrapped seal key")

// gather reads the keys that the settings name into st. It asks the sources only for keys that it does not have. If the key file does not
// decide, it fails only if no key is left.
func (s *Store) gather(ctx context.Context, st *state) error {
	var inFile seal.StaticKeys
	var fileErr error
	if st.KeyFile != "" {
		inFile, fileErr = s.readKeyFile(st)
		if st.fromFile = s.keyFileDecides(st.Settings, inFile); st.fromFile {
			st.keys = inFile
			// Backups need the copies before the first check has run. The error is ignored, because that check reports a damaged file.
			_ = st.load()
			return fileErr
		}
	}

	st.fromFile = false

	// A damaged file is an error only for a node without keys: a running node writes the file again.
	if err := st.load(); err != nil && len(st.keys) == 0 {
		return err
	}

	var keys seal.StaticKeys
	var failures []error
	for _, w := range st.wrapped {
		key, err := cmp.Or(st.keys.Find(w.Fingerprint), inFile.Find(w.Fingerprint)), error(nil)
		if key == nil {
			key, err = keysource.Open(ctx, st.Sources.Sources(s.cfg.Dialer), w, w.Fingerprint)
		}
		if err != nil {
			failures = append(failures, err)
			continue
		}
		keys = append(keys, key)
	}

	// The order is that of the wrapped file. Keys that the node has already are kept, whatever the files say.
	st.keys = union(keys, st.keys, inFile)

	switch failure := errors.Join(failures...); {
	case len(st.keys) == 0 && failure != nil:
		return sourceError{failure}
	case len(st.keys) == 0:
		return cmp.Or(fileErr, fmt.Errorf("%w in %s: copy that file from another node, or start with seal.key_file", errNoKey, st.WrappedFile))
	case failure != nil:
		s.cfg.Log.Warn("a wrapped seal key was not opened", "err", oneLine(failure))
	case fileErr != nil:
		s.cfg.Log.Warn("the key file is not used, because the seal key is wrapped: remove seal.key_file from the settings", "err", fileErr)
	}
	return nil
}

// readKeyFile returns the keys of the key file, and logs the warnings about it.
func (s *Store) readKeyFile(st *state) (seal.StaticKeys, error) {
	keys, warnings, err := s.cfg.ReadKeyFile(st.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("seal.key_file: %w", err)
	}
	for _, w := range warnings {
		s.cfg.Log.Warn(w, "setting", "seal.key_file")
	}
	return keys, nil
}

// suffices reports whether a node can start with these keys.
func (s *Store) suffices(keys seal.StaticKeys) bool {
	inUse := s.keyInUse()
	return len(keys) > 0 && (inUse == "" || keys.Find(inUse) != nil)
}

// keyInUse returns the fingerprint of the key that the node's state needs; "" if it needs none, and before Attach.
func (s *Store) keyInUse() string {
	if s.node == nil {
		return ""
	}
	return s.node.KeyInUse()
}

// union returns the keys of all lists in their order, each once.
func union(lists ...seal.StaticKeys) (all seal.StaticKeys) {
	for _, key := range slices.Concat(lists...) {
		if all.Find(key.ID()) == nil {
			all = append(all, key)
		}
	}
	return all
}

// Attach gives the keys to a node whose state is open. It fails if they lack the key in use, unless the node has sources: it can then
// Obtain that key later.
func (s *Store) Attach(node Node) error {
	// Other members may be calling Serve already.
	s.turn <- struct{}{}
	defer func() { <-s.turn }()

	s.node = node
	st := s.state.Load()
	if err := node.SetSealKeys(st.keys); err != nil && !st.Sources.Unattended() {
		return fmt.Errorf("seal.key_file: this node cannot open the cluster's keyring: %w", err)
	}
	return nil
}

// Reload reads the settings and the files again. If the settings cannot be read, it goes on with the earlier ones. If it returns an error,
// both the settings and the keys stay as they were.
func (s *Store) Reload(ctx context.Context) error {
	defer s.checkSoon()
	return s.change(ctx, func(st *state) error {
		// The error is ignored, because the caller reads the settings too, and reports it.
		_ = s.reread(st)
		return s.gather(ctx, st)
	})
}

// reread replaces the settings of st by the present ones, unless those cannot be read.
func (s *Store) reread(st *state) error {
	if s.cfg.Reread == nil {
		return nil
	}
	settings, err := s.cfg.Reread()
	if err == nil {
		st.Settings = settings
	}
	return err
}

// HasSources reports whether the node can open wrapped keys.
func (s *Store) HasSources() bool { return s.state.Load().Sources.Unattended() }

// Settings returns the settings that are in effect.
func (s *Store) Settings() Settings { return s.state.Load().Settings }

// Sources returns the sources in the node's present settings.
func (s *Store) Sources() []keysource.Source { return s.state.Load().Sources.Sources(s.cfg.Dialer) }

// Keys returns the node's keys.
func (s *Store) Keys() seal.StaticKeys { return s.state.Load().keys }

// Wrapped returns the copies of a key, for a backup.
func (s *Store) Wrapped(fingerprint string) seal.WrappedKey {
	return find(s.state.Load().wrapped, fingerprint)
}
