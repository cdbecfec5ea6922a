package keystore

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// This file has the leader's part of the commands that concern all members.

// quickLimit is how long a member may take for stepStatus and stepCopies, which only read its memory.
const quickLimit = time.Second

// call sends a request to all members. It returns the reports of those that have carried it out, and an error that names the others.
func (s *Store) call(ctx context.Context, r request) (reports []Report, err error) {
	if r.Step == stepStatus || r.Step == stepCopies {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, quickLimit)
		defer cancel()
	}

	body, _ := json.Marshal(r) // never fails for this type
	var failures []error
	for _, reply := range s.node.CallMembers(ctx, body) {
		report := Report{Member: reply.Member}
		if reply.Err == nil {
			reply.Err = json.Unmarshal(reply.Body, &report)
		}
		if reply.Err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", reply.Member, reply.Err))
			continue
		}
		reports = append(reports, report)
	}
	return reports, errors.Join(failures...)
}

// refusal returns the error for the operator: what has become of the command, and why.
func refusal(outcome string, err error) error {
	return lease.Errorf(lease.Conflict, "%s: %s", outcome, oneLine(err))
}

// Reports returns how the members keep their keys, without those that do not respond.
func (s *Store) Reports(ctx context.Context) []Report {
	reports, _ := s.call(ctx, request{Step: stepStatus})
	return reports
}

// WrapEverywhere has each member read its settings, and wrap its keys for the sources there. Only if all of those work on all members are
// the copies of other sources removed. It returns warnings for the operator, and can be repeated.
func (s *Store) WrapEverywhere(ctx context.Context) (warnings []string, err error) {
	reports, err := s.call(ctx, request{Step: stepWrap})
	if err != nil {
		return nil, refusal("not every member could wrap the seal key, so no source was removed", err)
	}

	// removed are the sources that are no longer in some member's settings. unprotected are the members that have neither a key file nor an
	// offline key.
	var removed, unprotected []string
	for _, r := range reports {
		for _, name := range r.Exchanged {
			text := name + " has another key than before: the former one still opens earlier backups, until the seal key is replaced"
			if !slices.Contains(warnings, text) {
				warnings = append(warnings, text)
			}
		}
		for _, source := range r.Sources {
			if source.Removed && !slices.Contains(removed, source.Name) {
				removed = append(removed, source.Name)
			}
		}
		if !r.KeyFile && !slices.ContainsFunc(r.Sources, func(source SourceReport) bool { return source.Offline }) {
			unprotected = append(unprotected, r.Member)
		}
	}

	warnings = append(warnings, differences(reports)...)
	if len(unprotected) > 0 {
		warnings = append(warnings, fmt.Sprintf(`there is no offline key in the settings of %s: if the sources are lost, so are `+
			`the cluster and its backups. Add a block seal "age"`, list(unprotected)))
	}

	if len(removed) == 0 {
		return warnings, nil
	}

	if _, err := s.call(ctx, request{Step: stepRemove}); err != nil {
		return nil, refusal("not every member has removed "+list(removed), err)
	}

	s.cfg.Log.Warn("sources of the seal key were removed", "sources", list(removed))
	return append(warnings, fmt.Sprintf(`%s was removed, but still opens earlier backups and disks, and with the key from those all `+
		`later ones, until the seal key is replaced`, list(removed))), nil
}

// differences returns a warning for each member whose sources differ from those of the first, and one if no member has a source. Either
// suggests that a configuration file was not edited.
func differences(reports []Report) (warnings []string) {
	describe := func(r Report) string {
		var names []string
		if r.KeyFile {
			names = append(names, "a key file")
		}
		for _, source := range r.Sources {
			if !source.Removed {
				names = append(names, source.Name)
			}
		}
		return list(names)
	}

	for _, r := range reports {
		if first := reports[0]; describe(r) != describe(first) {
			warnings = append(warnings,
				fmt.Sprintf("the settings differ: %s has %s, but %s has %s", first.Member, describe(first), r.Member, describe(r)))
		}
	}

	if !slices.ContainsFunc(reports, func(r Report) bool { return len(r.Sources) > 0 }) {
		warnings = append(warnings, "nothing was wrapped, because no member has a source in its configuration file")
	}
	return warnings
}

// NewKey gives all members a new key, and returns its fingerprint. The cluster does not use it yet.
func (s *Store) NewKey(ctx context.Context) (fingerprint string, err error) {
	const unchanged = "the seal key was not replaced"

	// The members first show that their sources work, and report where their keys come from.
	reports, err := s.call(ctx, request{Step: stepWrap})
	if err != nil {
		return "", refusal(unchanged, err)
	}

	if i := slices.IndexFunc(reports, func(r Report) bool { return r.KeyFile }); i >= 0 {
		return "", refusal(unchanged, fmt.Errorf("%s: %w", reports[i].Member, errKeyFile))
	}

	key, err := s.nextKey()
	if err != nil {
		return "", err
	}

	// The key is sent only in wrapped form. It is wrapped in a state of its own, because this node adopts it like any other member.
	offer := state{Settings: s.state.Load().Settings, keys: seal.StaticKeys{key}}
	if !s.wrapAll(ctx, &offer, true) {
		return "", refusal(unchanged, offer.sourceFailure())
	}

	if _, err := s.call(ctx, request{Step: stepAdopt, Key: offer.wrapped[0], Replaces: s.keyInUse()}); err != nil {
		return "", refusal(unchanged, err)
	}
	s.pending.Store(nil)
	return key.ID(), nil
}

// pendingKey is a key that NewKey has made, but could not give to all members.
type pendingKey struct {
	key      *seal.StaticKey // the new key
	replaces string          // the fingerprint of the key that was in use when it was made
}

// nextKey returns the key for NewKey. After a failed attempt to replace the same key, it returns that attempt's key again, so that
// attempts do not pile up keys on some members.
func (s *Store) nextKey() (*seal.StaticKey, error) {
	keys := s.Keys()
	if p := s.pending.Load(); p != nil && p.replaces == s.keyInUse() {
		return p.key, nil
	}

	// Fingerprints are short, so a key is drawn again if its fingerprint is taken.
	for {
		key, err := seal.NewStaticKey(rand.Reader)
		if err != nil {
			return nil, lease.AsError(err)
		}
		if keys.Find(key.ID()) == nil {
			s.pending.Store(&pendingKey{key, s.keyInUse()})
			return key, nil
		}
	}
}

// ForgetReplaced has the members whose keys are wrapped forget those that a finished change has replaced.
func (s *Store) ForgetReplaced(ctx context.Context) error {
	// If no member reports wrapped keys, there is nothing to forget.
	if !slices.ContainsFunc(s.Reports(ctx), func(r Report) bool { return !r.KeyFile }) {
		return nil
	}

	if _, err := s.call(ctx, request{Step: stepForget}); err != nil {
		return refusal("the change is finished, but not every member has forgotten the old key: finish it again", err)
	}
	return nil
}
