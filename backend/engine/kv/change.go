package kv

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// Store keys of data other than the secrets' metadata. They have an empty segment, which no path of a secret has.
const (
	settingsKey = "/config" // the key of the mount's settings
	valuesKey   = "/data/"  // the prefix of the values of all secrets
)

// valuesBelow returns the prefix of the keys under which the values of a secret's versions are stored.
func valuesBelow(path string) string { return valuesKey + path + "//" }

const (
	// tries is the number of attempts at a change when the secret changes meanwhile. Requests on one node take turns through
	// Versioned.locks, so this is rare. It can happen if a request was abandoned during its commit, or after a change of leader.
	tries = 5
	// entryBytes is the number of random bytes for the suffix of a value's key, which has them in hex.
	entryBytes = 8
	// makeRoomTimeout limits a change that does not end with its request.
	makeRoomTimeout = 30 * time.Second
)

// errUnchanged is returned by the function that is passed to change, if it has nothing to do. change then succeeds without a write.
var errUnchanged = errors.New("unchanged")

// change calls f to change the metadata of the request's secret, and stores and returns the result. f may be called several times. It gets
// empty metadata if the secret does not exist. If f returns an error, change stores nothing. After a cleanupError, the change has been
// made, and the metadata is returned too.
//
// The value of a new version is stored first, under a new key that only the metadata refers to. The metadata is then replaced by
// a conditional write: of concurrent changes one succeeds, and a change is visible completely or not at all.
func (v *Versioned) change(ctx context.Context, r *request, f func(*metadata) error) (*metadata, error) {
	done, err := v.locks.Lock(ctx, r.Mount.ID, r.Path)
	if err != nil {
		return nil, err
	}
	defer done()

	for range tries {
		m, seen, err := look(r)
		if err != nil {
			return nil, err
		}
		if m == nil {
			m = new(metadata)
		}

		before := m.clone()
		switch err := f(m); {
		case errors.Is(err, errUnchanged):
			return m, nil
		case err != nil:
			return nil, err
		}

		// A change that frees memory is accepted even on a full node. It goes on if its client leaves, because it adds its value first,
		// and frees the others only at its end.
		ctx := ctx
		if makesRoom(r, before, m) {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(backend.ForRemoval(context.WithoutCancel(ctx)), makeRoomTimeout)
			defer cancel()
		}

		if err := storeValues(ctx, r, m); err != nil {
			return nil, err
		}

		text, err := m.encode()
		if err != nil {
			return nil, err
		}

		// If the metadata has changed meanwhile, the values that were just stored stay behind until a sweep removes them.
		err = r.Store.CompareAndSwap(ctx, r.Path, seen, text, 0)
		switch {
		case err == nil:
			return m, sweep(ctx, r, m)
		case !errors.Is(err, lease.ErrChanged):
			return nil, err
		}
	}
	return nil, errBusy
}

var errBusy = lease.Errorf(lease.Unavailable, "too many concurrent changes to the secret: nothing was done, try again")

// storeValues stores the values that are only in memory, and sets the Entry of their versions. These are new versions, and a value from
// version 1 of the engine that has not been moved yet.
func storeValues(ctx context.Context, r *request, m *metadata) error {
	for _, v := range m.Versions {
		if v.Entry != "" || v.Destroyed {
			continue
		}

		random := make([]byte, entryBytes)
		if _, err := io.ReadFull(r.Random, random); err != nil {
			return fmt.Errorf("generate the key of a value: %w", err)
		}
		entry := hex.EncodeToString(random)

		if err := r.Store.Put(ctx, valuesBelow(r.Path)+entry, v.value); err != nil {
			return err
		}
		v.Entry = entry
	}
	return nil
}

// cleanupError is the error if a change has succeeded, but values that no version refers to could not be removed.
type cleanupError struct{ err error }

func (e cleanupError) Error() string { return "remove old values: " + e.err.Error() }
func (e cleanupError) Unwrap() error { return e.err }

// removeSecret removes the request's secret completely. If the secret does not exist, it removes values that earlier requests
// left behind.
func (v *Versioned) removeSecret(ctx context.Context, r *request) error {
	done, err := v.locks.Lock(ctx, r.Mount.ID, r.Path)
	if err != nil {
		return err
	}
	defer done()

	for range tries {
		_, seen, err := r.Store.GetVersioned(r.Path)
		if err != nil {
			return err
		}

		// Without a secret and without values that were left behind, nothing needs to be written.
		if seen == "" {
			if left, _, err := r.Store.Level(valuesBelow(r.Path), "", 1); len(left) == 0 || err != nil {
				return err
			}
		}

		// The key is deleted even if it is absent, so that the sweep runs only if nobody has created the secret meanwhile.
		err = r.Store.CompareAndSwap(ctx, r.Path, seen, nil, 0)
		switch {
		case err == nil:
			return sweep(ctx, r, new(metadata))
		case !errors.Is(err, lease.ErrChanged):
			return err
		}
	}
	return errBusy
}

// sweep removes the values of the request's secret to which the metadata does not refer: those of destroyed or dropped versions, and those
// of abandoned changes. It runs after the metadata was replaced, so a change that began with the former metadata fails, and cannot refer to
// these values. The error is a cleanupError.
func sweep(ctx context.Context, r *request, m *metadata) error {
	named := make(map[string]bool, len(m.Versions))
	for _, v := range m.Versions {
		if !v.Destroyed {
			named[v.Entry] = true
		}
	}

	below := valuesBelow(r.Path)
	for after, more := "", true; more; {
		var entries []string
		var err error
		if entries, more, err = r.Store.Level(below, after, levelStep); err != nil {
			return cleanupError{err}
		}

		for _, entry := range entries {
			after = entry
			if named[entry] {
				continue
			}
			if err := r.Store.Delete(ctx, below+entry); err != nil {
				return cleanupError{err}
			}
		}
	}
	return nil
}

// load returns the stored value of a version that is not gone. ok is false if it was removed meanwhile.
func (v *version) load(r *request) (text []byte, ok bool, err error) {
	// A value that version 1 of the engine wrote has no entry, and was read with the metadata.
	text = v.value
	if v.Entry != "" {
		if text, ok, err = r.Store.Get(valuesBelow(r.Path) + v.Entry); err != nil || !ok {
			return nil, false, err
		}
	}

	if err := checkStored(text); err != nil {
		return nil, false, err
	}
	return text, true, nil
}

// written returns the response to a write that has ended with err. If the write succeeded and only old values could not be removed, it just
// warns, because the next write to the secret removes them.
func written(data map[string]any, err error, warnings ...string) (*backend.Response, error) {
	var left cleanupError
	if errors.As(err, &left) {
		warnings, err = append(warnings, "old versions could not be removed yet: the next write to this path removes them"), nil
	}

	if err != nil || (data == nil && len(warnings) == 0) {
		return nil, err
	}
	return &backend.Response{Data: data, Warnings: warnings}, nil
}

// removed returns the response to a request that removes values. If some could not be removed, it is an error.
func removed(err error) (*backend.Response, error) {
	var left cleanupError
	if errors.As(err, &left) {
		return nil, &lease.Error{Code: lease.Uncertain, Err: left.err,
			Message: "nobody can read the values any more, but they may still be stored: send the request again"}
	}
	return nil, err
}
