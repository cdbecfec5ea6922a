package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// settings are the settings of a mount for all its secrets.
type settings struct {
	MaxVersions int           `json:"max_versions,omitempty"` // how many versions are kept; 0: defaultVersions
	CASRequired bool          `json:"cas_required,omitempty"` // each write must have the parameter cas
	DeleteAfter time.Duration `json:"delete_after,omitempty"` // the age at which versions are deleted; 0: not set, negative: never
}

var configFields = field.NewTable(maxVersionsField, casRequiredField,
	field.Field{Name: "delete_version_after", Kind: field.Leeway, ShownAs: field.Text, Restriction: versionsAge,
		Help: "How long versions are kept; 0: not set, negative: forever, whatever the settings of secrets."}).Named("KvConfig")

var (
	versionsAge = field.Restricts("this setting no longer decides how long versions are kept")

	maxVersionsField = field.Field{
		Name: "max_versions", Kind: field.Int, Help: "How many versions are kept; 0: not set.",
		Restriction: field.Restricts("the default number of versions is now kept"),
	}
	casRequiredField = field.Field{
		Name: "cas_required", Kind: field.Bool, Help: "Whether each write must name the version that it replaces.",
		Restriction: field.Restricts("a write may now replace a version without naming it"),
	}
)

// lookSettings returns the mount's settings, which are empty if none were written, and the store's version of them.
func lookSettings(r *request) (*settings, backend.Version, error) {
	text, seen, err := r.Store.GetVersioned(settingsKey)
	s := new(settings)
	if err != nil || seen == "" {
		return s, seen, err
	}

	if err := json.Unmarshal(text, s); err != nil {
		return nil, seen, &lease.Error{Code: lease.Internal, Message: "the settings cannot be read", Err: err}
	}
	return s, seen, nil
}

func readConfig(_ context.Context, r *request) (*backend.Response, error) {
	s, _, err := lookSettings(r)
	if err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{
		"max_versions": s.MaxVersions, "cas_required": s.CASRequired, "delete_version_after": s.DeleteAfter.String()}}, nil
}

// writeConfig changes the settings that were sent.
func (v *Versioned) writeConfig(ctx context.Context, r *request) (*backend.Response, error) {
	versions, cas, after := readMaxVersions(r.in), r.in.Bool("cas_required", false), r.in.Leeway("delete_version_after")
	if err := r.in.Err(); err != nil {
		return nil, err
	}

	done, err := v.locks.Lock(ctx, r.Mount.ID, settingsKey)
	if err != nil {
		return nil, err
	}
	defer done()

	for range tries {
		s, seen, err := lookSettings(r)
		if err != nil {
			return nil, err
		}

		if r.in.Has("max_versions") {
			// A lower limit leads to less data, so the write is accepted even on a full node.
			if cmp.Or(versions, defaultVersions) < cmp.Or(s.MaxVersions, defaultVersions) {
				ctx = backend.ForRemoval(ctx)
			}
			s.MaxVersions = versions
		}
		if r.in.Has("cas_required") {
			s.CASRequired = cas
		}
		if r.in.Has("delete_version_after") {
			s.DeleteAfter = after
		}

		encoded, err := json.Marshal(s)
		if err != nil {
			return nil, &lease.Error{Code: lease.Internal, Message: "the settings cannot be encoded", Err: err}
		}

		// If the settings have changed since they were read, the loop starts again.
		if err = r.Store.CompareAndSwap(ctx, settingsKey, seen, encoded, 0); !errors.Is(err, lease.ErrChanged) {
			return written(nil, err)
		}
	}
	return nil, errBusy
}

// readMaxVersions reads the number of versions to keep.
func readMaxVersions(in *field.Reader) int {
	n := in.Int("max_versions", 0)
	if n < 0 || n > MaxVersions {
		in.Failf("max_versions: at most %d versions of a secret are kept, got %d", MaxVersions, n)
	}
	return n
}
