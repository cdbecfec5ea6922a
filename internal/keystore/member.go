package keystore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// step is what one member asks of another. A key travels only in wrapped form, and a member uses only the sources in its own settings.
type step string

const (
	stepStatus step = "status" // only return the Report
	stepCopies step = "copies" // return the copies of a key
	stepWrap   step = "wrap"   // read the settings again, and wrap the keys for their sources
	stepRemove step = "remove" // remove the copies of sources that are no longer in the settings
	stepAdopt  step = "adopt"  // add a new key
	stepForget step = "forget" // forget the keys that a finished change has replaced
)

// request is the body of a call from one member to another.
type request struct {
	Step     step            `json:"step"`
	Key      seal.WrappedKey `json:"key,omitzero"`       // the new key for stepAdopt; only a fingerprint for stepCopies
	Replaces string          `json:"replaces,omitempty"` // the fingerprint of the key in use, for stepAdopt
}

// Report is how a member keeps its keys.
type Report struct {
	Member  string          `json:"-"`                  // the member's ID, which the caller fills in
	KeyFile bool            `json:"key_file,omitempty"` // the keys come from its key file
	Sources []SourceReport  `json:"sources,omitempty"`
	Key     seal.WrappedKey `json:"key,omitzero"` // the copies of the key that stepCopies asked for

	// Exchanged names the sources that seem to have another key than before, under the same name. Only stepWrap reports them.
	Exchanged []string `json:"exchanged,omitempty"`
}

// SourceReport is the result of the last check of a source.
type SourceReport struct {
	Name    string `json:"name"`
	Offline bool   `json:"offline,omitempty"` // the source is an offline key, which a node cannot test
	Removed bool   `json:"removed,omitempty"` // the source is no longer in the settings, but still has a copy
	Error   string `json:"error,omitempty"`   // why the source does not work, or will stop working; "" if it works
}

// Serve carries out the request of a member, and returns this node's Report in JSON.
func (s *Store) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, lease.InvalidError(err)
	}

	var err error
	switch r.Step {
	case stepStatus, stepCopies:
	case stepWrap:
		err = s.wrap(ctx)
	case stepRemove:
		err = s.change(ctx, func(st *state) error { return s.remove(ctx, st) })
	case stepAdopt:
		err = s.change(ctx, func(st *state) error { return s.adopt(ctx, st, r.Key, r.Replaces) })
	case stepForget:
		err = s.change(ctx, func(st *state) error { return s.forgetReplaced(ctx, st) })
	default:
		err = fmt.Errorf("it does not know the step %q: upgrade it", r.Step)
	}
	if err != nil {
		return nil, lease.Errorf(lease.Conflict, "%s", oneLine(err))
	}

	// Every step responds with the report, and two of them add to it.
	report := s.report()
	switch r.Step {
	case stepCopies:
		report.Key = s.Wrapped(r.Key.Fingerprint)
	case stepWrap:
		for _, source := range report.Sources {
			if _, was := s.exchanged.LoadAndDelete(source.Name); was {
				report.Exchanged = append(report.Exchanged, source.Name)
			}
		}
	}
	return json.Marshal(report)
}

// report returns the results of the last check, for the sources in the settings and for those that only have copies left.
func (s *Store) report() Report {
	st := s.state.Load()
	report := Report{KeyFile: st.fromFile}
	for _, source := range st.Sources.Sources(s.cfg.Dialer) {
		one := SourceReport{Name: source.Name, Offline: source.Offline}
		if err, tried := st.failures[source.Name]; !tried {
			one.Error = "it was not tried yet"
		} else if err != nil {
			one.Error = oneLine(err)
		} else if err := s.tokenFailure(); err != nil && source.Type == "transit" {
			one.Error = oneLine(err)
		}
		report.Sources = append(report.Sources, one)
	}

	for _, w := range st.wrapped {
		for _, name := range w.Sources() {
			if !slices.ContainsFunc(report.Sources, func(r SourceReport) bool { return r.Name == name }) {
				report.Sources = append(report.Sources, SourceReport{Name: name, Removed: true})
			}
		}
	}
	return report
}

// wrap carries out stepWrap: it reads the settings again, and makes new copies for their sources. It keeps the new settings even if a
// source fails, so that the periodic checks go on showing what a restart would meet.
func (s *Store) wrap(ctx context.Context) (failure error) {
	// The result decides the interval of the periodic checks, so the loop in Run is woken afterwards.
	defer s.checkSoon()

	err := s.change(ctx, func(st *state) error {
		if s.node == nil {
			return errStarting
		}
		if err := s.reread(st); err != nil {
			return err
		}
		if err := s.gather(ctx, st); err != nil {
			return err
		}

		// The failure is not returned to change, which would discard the new state.
		s.check(ctx, st, true)
		failure = st.failure()
		return ctx.Err()
	})
	return errors.Join(err, failure)
}

// errStarting refuses a step that arrives before Attach.
var errStarting = errors.New("it is still starting")

// failure returns an error unless the last check found nothing wrong.
func (st *state) failure() error {
	if st.restart != nil {
		return st.restart
	}
	return st.sourceFailure()
}

// remove carries out stepRemove: it removes the copies of sources that are not in the settings.
func (s *Store) remove(ctx context.Context, st *state) error {
	if s.node == nil {
		return errStarting
	}

	// The copies are removed only if the node could restart without them.
	if s.check(ctx, st, false); st.restart != nil {
		return fmt.Errorf("no other source works unattended: %w", st.restart)
	}

	for _, w := range st.wrapped {
		// A key that is not in memory was not wrapped for the present sources, so it keeps the copies that it has.
		if st.keys.Find(w.Fingerprint) != nil {
			st.put(st.ownCopies(w))
		}
	}
	return st.save()
}

// ownCopies returns a key without the copies of sources that are not in the settings.
func (st *state) ownCopies(key seal.WrappedKey) seal.WrappedKey {
	sources := st.Sources.Sources(nil)
	key.Copies = slices.DeleteFunc(slices.Clone(key.Copies), func(c seal.Copy) bool {
		return !slices.ContainsFunc(sources, func(s keysource.Source) bool { return s.Name == c.Source })
	})
	return key
}

// adopt carries out stepAdopt: it unwraps a new key and adds it. replaces is the fingerprint of the key in use.
func (s *Store) adopt(ctx context.Context, st *state, wrapped seal.WrappedKey, replaces string) error {
	if s.node == nil {
		return errStarting
	}
	if st.fromFile {
		return errKeyFile
	}

	key, err := keysource.Open(ctx, st.Sources.Sources(s.cfg.Dialer), wrapped, wrapped.Fingerprint)
	if err != nil {
		return fmt.Errorf("it needs a source in common with the leader: %w", err)
	}

	// The step succeeds only if all sources have wrapped the key and the copies are on disk, because the cluster may then begin to use it.
	// After an error, change discards st. The copies that check has saved stay, and the node may open them later.
	st.keys, s.successors[key.ID()] = union(st.keys, seal.StaticKeys{key}), replaces
	s.check(ctx, st, false)
	return st.failure()
}

var errKeyFile = errors.New("its seal key is in a key file, which it cannot write: " +
	"see docs/operate/seal-key.md for the steps with key files")

// forgetReplaced carries out stepForget: it forgets all keys but the one in use, if the change to that one is finished. It decides by the
// node's own state, and keeps a key that was made to follow the one in use. So a late request cannot take away a key that is about to be
// used.
func (s *Store) forgetReplaced(ctx context.Context, st *state) error {
	if s.node == nil {
		return errStarting
	}
	if st.fromFile {
		return nil
	}

	inUse, err := s.node.FinishedKey(ctx)
	if err != nil || inUse == "" {
		return err
	}

	// The error is ignored, because a damaged file is written again below.
	_ = st.load()
	if len(find(st.wrapped, inUse).Copies) == 0 {
		return errors.New("the key in use is not wrapped yet")
	}

	st.forget(func(fingerprint string) bool { return fingerprint != inUse && s.successors[fingerprint] != inUse })
	return st.save()
}

// Obtain gets the key in use, which the node lacks: from its own file, or wrapped from another member. That is how a new node, or one
// whose disk was emptied, gets the key.
func (s *Store) Obtain(ctx context.Context) error {
	wanted := s.keyInUse()

	// Errors are ignored, because the copy of one member is enough.
	offers, _ := s.call(ctx, request{Step: stepCopies, Key: seal.WrappedKey{Fingerprint: wanted}})

	err := s.change(ctx, func(st *state) error {
		// The node's own files come first: an operator may have added the key to them.
		if err := s.gather(ctx, st); err != nil || st.keys.Find(wanted) != nil {
			return err
		}

		err := errors.New("neither this node nor another member has a wrapped copy of it")
		for _, offer := range offers {
			if len(offer.Key.Copies) == 0 {
				continue
			}

			var key *seal.StaticKey
			if key, err = keysource.Open(ctx, st.Sources.Sources(s.cfg.Dialer), offer.Key, wanted); err == nil {
				st.keys = union(st.keys, seal.StaticKeys{key})

				// The member's copies are stored as they are, although the sources may have other names here. A key that this node made up
				// at its start is not the cluster's, and is dropped.
				st.put(offer.Key)
				st.forget(func(fingerprint string) bool { return fingerprint == s.created })
				return st.save()
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("the cluster's keyring needs the seal key with fingerprint %s: %s. See docs/operate/seal-key.md", wanted, oneLine(err))
	}

	s.checkSoon()
	return nil
}
