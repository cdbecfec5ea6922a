// Package keysource wraps the seal key with keys that are held elsewhere: in AWS KMS, in a transit server, behind a command, or offline.
//
// Sources come only from a Config, or from an operator's file of age keys. A wrapped copy of the key may be from a backup that anyone has
// written, so it never chooses a server or a program. At most it names another key at the service of a source of its type.
package keysource

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/seal"
)

const (
	// Timeout limits one call to a source.
	Timeout = 15 * time.Second

	maxCopy   = 4 << 10 // the largest copy, in bytes; all copies of a key must fit into the manifest of a snapshot
	maxCopies = 16      // the most copies of one key that Open tries
)

// Config has the sources of a node.
type Config struct {
	KMS        KMS
	Transit    Transit
	Command    Command
	Recipients []string // the public age keys whose secret keys stay offline
	Previous   Previous // where the sources were before they moved
}

// Unattended reports whether there is a source that a node can use by itself.
func (c Config) Unattended() bool {
	return c.KMS.KeyID != "" || c.Transit.Address != "" || len(c.Command.Unwrap) > 0
}

// Any reports whether there is a source.
func (c Config) Any() bool { return c.Unattended() || len(c.Recipients) > 0 }

// Sources returns the sources. It contacts none of them.
func (c Config) Sources(dialer dial.Dialer) (all []Source) {
	if c.KMS.KeyID != "" {
		all = append(all, Source{Type: "awskms", Name: "awskms " + c.KMS.KeyID, cipher: kmsCipher{c.KMS, dialer}})
	}
	if c.Transit.Address != "" {
		all = append(all, Source{Type: "transit", Name: "transit " + c.Transit.name(), cipher: transitCipher{c.Transit, dialer}})
	}
	if len(c.Command.Unwrap) > 0 {
		all = append(all, Source{Type: "command", Name: "command " + c.Command.Unwrap[0], cipher: c.Command})
	}

	for i := range all {
		all[i].previous = c.previous(all[i].Type, dialer)
	}

	// Offline keys have no previous place. One that is listed twice counts once.
	for _, r := range c.Recipients {
		if source := recipientSource(r); !slices.ContainsFunc(all, func(s Source) bool { return s.Name == source.Name }) {
			all = append(all, source)
		}
	}
	return all
}

// Source wraps and unwraps keys. It is safe for concurrent use.
type Source struct {
	Type, Name string // the type of its seal block, and a name that tells it from other sources
	Offline    bool   // it cannot unwrap, so its copies are never tested
	cipher     cipher
	previous   cipher // the source at its previous place; nil unless it has moved
}

// cipher is the part that differs between the types of sources. The plaintext is a line of a key file. keyID identifies the key that has
// encrypted, and is "" except for KMS.
type cipher interface {
	encrypt(ctx context.Context, plaintext []byte) (data []byte, keyID string, err error)
	decrypt(ctx context.Context, c seal.Copy) (plaintext []byte, err error)
}

// Wrap returns a new copy of a key. Unless the source is offline, it also unwraps the copy to prove that it works.
func (s Source) Wrap(ctx context.Context, key *seal.StaticKey) (seal.Copy, error) {
	text := key.Encode().Reveal()

	limited, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	data, keyID, err := s.cipher.encrypt(limited, []byte(text+"\n"))
	switch {
	case err != nil:
		return seal.Copy{}, fmt.Errorf("cannot wrap: %s", withoutKeys(explain(limited, err).Error()))
	case len(data) == 0 || len(data) > maxCopy:
		return seal.Copy{}, fmt.Errorf("the wrapped key has %d bytes, and must have 1 to %d", len(data), maxCopy)
	// A command that does not encrypt, such as cat, would put the key into every backup.
	case bytes.Contains(data, []byte(text)):
		return seal.Copy{}, errors.New("the wrapped key contains the key itself")
	}

	made := seal.Copy{Type: s.Type, Source: s.Name, KeyID: keyID, Data: data}
	return made, s.Prove(ctx, made, key)
}

// Refresh returns a new copy if a transit key has another version by now than the present copy, whose version may be retired soon.
// Otherwise, and for other sources, it returns the present copy.
func (s Source) Refresh(ctx context.Context, present seal.Copy, key *seal.StaticKey) seal.Copy {
	if s.Type != "transit" {
		return present
	}

	// Encrypting is the only way to learn the version without further rights. An account that may only decrypt keeps the present copy.
	made, err := s.Wrap(ctx, key)
	if err != nil || bytes.Equal(transitVersion().Find(made.Data), transitVersion().Find(present.Data)) {
		return present
	}
	return made
}

// Prove returns an error unless the source unwraps a copy to this key. An offline source cannot try, and returns nil.
func (s Source) Prove(ctx context.Context, c seal.Copy, key *seal.StaticKey) error {
	if s.Offline {
		return nil
	}

	got, err := s.unwrap(ctx, c)
	if err == nil && got.Hash() != key.Hash() {
		return errors.New("it unwraps another key than was wrapped")
	}
	return err
}

// unwrap returns the key in a copy. It does not check which key that is.
func (s Source) unwrap(ctx context.Context, c seal.Copy) (*seal.StaticKey, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	plaintext, err := s.cipher.decrypt(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("cannot unwrap: %w", explain(ctx, err))
	}

	key, err := seal.ParseStaticKey(string(plaintext))
	if err != nil {
		return nil, fmt.Errorf("what it unwraps %w", err)
	}
	return key, nil
}

// keyText matches a key in base64, and the longer text that results when that is encoded once more for a request.
var keyText = lazy.Regexp(`[A-Za-z0-9+/]{60,}|[A-Za-z0-9+/]{43}=`)

// withoutKeys returns a message of a source as a short line, with everything redacted that looks like a key. A proxy may repeat its input,
// and a script may trace its commands.
func withoutKeys(message string) string {
	return fmt.Sprintf("%.500s", strings.Join(strings.Fields(keyText().ReplaceAllString(message, seal.Redacted)), " "))
}

// explain replaces the error of a call whose deadline has passed by one that says so.
func explain(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v", Timeout)
	}
	return err
}

// Open returns the key from the first source that unwraps one of the copies. hash is the key's hash or its beginning; any other key is
// refused. All sources are asked at once, also at their previous places, so one that hangs does not delay one that works.
func Open(ctx context.Context, sources []Source, wrapped seal.WrappedKey, hash string) (*seal.StaticKey, error) {
	type result struct {
		key *seal.StaticKey
		err error
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	sources = withPrevious(sources)
	copies := wrapped.Copies[:min(len(wrapped.Copies), maxCopies)]

	// The channel has room for every result, so the calls that are still running when one succeeds do not block.
	results, asked := make(chan result, len(sources)*len(copies)), 0
	for _, s := range sources {
		for _, c := range copies {
			if s.Offline || s.Type != c.Type {
				continue
			}

			asked++
			go func() {
				key, err := s.unwrap(ctx, c)
				if err == nil && !strings.HasPrefix(key.Hash(), hash) {
					err = ErrOtherKey
				}
				if err != nil {
					err = fmt.Errorf("%s: %w", s.Name, err)
				}
				results <- result{key, err}
			}()
		}
	}
	if asked == 0 {
		return nil, fmt.Errorf("no source here can open the seal key %q, which is wrapped for %q", wrapped.Fingerprint, wrapped.Sources())
	}

	var failures []error
	for range asked {
		r := <-results
		if r.err == nil {
			return r.key, nil
		}
		failures = append(failures, r.err)
	}

	// The errors are sorted so that the message does not depend on which source responded first.
	slices.SortFunc(failures, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return nil, errors.Join(failures...)
}

// ErrOtherKey means that a copy was opened, and holds a key with another hash than expected.
var ErrOtherKey = errors.New("its copy holds another key than the expected one")
