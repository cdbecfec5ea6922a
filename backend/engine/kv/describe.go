package kv

import (
	"context"
	"slices"
	"strconv"
	"unicode"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of custom metadata, as in Vault.
const (
	maxCustom      = 64  // entries
	maxCustomName  = 128 // bytes
	maxCustomValue = 512 // bytes
)

var (
	deleteAfterField = field.Field{Name: "delete_version_after", Kind: field.Duration, ShownAs: field.Text, Restriction: versionsAge,
		Help: "How long versions are kept; 0: as set for the mount."}
	metadataFields = field.NewTable(secretPath, maxVersionsField, casRequiredField, deleteAfterField, customField).
			Harmless(onlyShown...).Named("KvMetadata")
	metadataPatchFields = field.NewTable(secretPath, maxVersionsField, casRequiredField, deleteAfterField,
		field.Field{Name: "custom_metadata", Kind: field.Object, Help: "Custom metadata of the secret, by name; null removes an entry."}).
		Harmless(onlyShown...).Named("KvMetadataPatch")
	onlyShown     = []string{"versions", "current_version", "oldest_version", "created_time", "updated_time"}
	shownMetadata = metadataFields.With(
		field.Field{Name: "versions", Kind: field.Objects, Fields: field.NewTable(deletionFields...),
			Help: "The versions that are kept, by number."},
		field.Field{Name: "current_version", Kind: field.Int, Help: "The latest version."},
		field.Field{Name: "oldest_version", Kind: field.Int, Help: "The oldest stored version."},
		field.Field{Name: "created_time", Kind: field.Text, Help: "When the first version was written."},
		field.Field{Name: "updated_time", Kind: field.Text, Help: "When the latest version was written."},
	).Named("KvMetadata")
)

// listMetadata lists one level of the secrets' paths.
func listMetadata(_ context.Context, r *request) (*backend.Response, error) { return list(r.Request) }

// readMetadata returns the settings of a secret and the state of each version that is kept.
func readMetadata(_ context.Context, r *request) (*backend.Response, error) {
	m, _, err := look(r)
	if m == nil || err != nil {
		return nil, err
	}

	versions := make(map[string]any, len(m.Versions))
	for _, v := range m.Versions {
		versions[strconv.Itoa(v.Number)] = v.describe()
	}

	return &backend.Response{Data: map[string]any{
		"versions": versions, "current_version": m.Current, "oldest_version": m.Oldest,
		"created_time": timeText(m.Created), "updated_time": timeText(m.Updated),
		"max_versions": m.MaxVersions, "cas_required": m.CASRequired, "delete_version_after": m.DeleteAfter.String(),
		"custom_metadata": m.custom(),
	}}, nil
}

// writeMetadata changes the settings that were sent. If there are any, it creates a secret that does not exist yet.
func (v *Versioned) writeMetadata(ctx context.Context, r *request) (*backend.Response, error) {
	custom := r.in.StringMap("custom_metadata")
	return v.changeMetadata(ctx, r, func(m *metadata) error {
		if m.Created == 0 {
			m.Created, m.Updated = r.Now, r.Now
		}
		if r.in.Has("custom_metadata") {
			m.Custom = custom
		}
		return nil
	})
}

// patchMetadata changes the settings that were sent, for a secret that exists. Of the custom metadata, it changes only the entries that
// were sent.
func (v *Versioned) patchMetadata(ctx context.Context, r *request) (*backend.Response, error) {
	changes := r.in.Object("custom_metadata")
	return v.changeMetadata(ctx, r, func(m *metadata) error {
		switch {
		case m.Created == 0:
			return errNoSecret
		case !r.in.Has("custom_metadata"):
			return nil
		case changes == nil:
			m.Custom = nil
			return nil
		}

		// The entries are merged like those of a value, so null removes one. The result must again have only strings.
		patched := make(map[string]any, len(m.Custom))
		for name, value := range m.Custom {
			patched[name] = value
		}
		custom, err := field.ParseStringMap(merge(patched, changes))
		if err != nil {
			return lease.Errorf(lease.Invalid, "custom_metadata validation failed: %s", err)
		}
		m.Custom = custom
		return nil
	})
}

// changeMetadata calls f, changes the settings that were sent, and stores the result if its custom metadata is valid.
func (v *Versioned) changeMetadata(ctx context.Context, r *request, f func(*metadata) error) (*backend.Response, error) {
	versions, cas, after := readMaxVersions(r.in), r.in.Bool("cas_required", false), r.in.Duration("delete_version_after")
	if err := r.in.Err(); err != nil {
		return nil, err
	}

	// A request without any setting changes nothing, and does not create the secret.
	sent := func(name string) bool { return r.in.Has(name) }
	if !slices.ContainsFunc([]string{"max_versions", "cas_required", "delete_version_after", "custom_metadata"}, sent) {
		return nil, nil
	}

	s, _, err := lookSettings(r)
	if err != nil {
		return nil, err
	}

	var warnings []string
	if s.CASRequired && sent("cas_required") && !cas {
		warnings = append(warnings, `"cas_required" is false here and true for the whole mount, which takes precedence`)
	}

	_, err = v.change(ctx, r, func(m *metadata) error {
		if err := f(m); err != nil {
			return err
		}

		if sent("max_versions") {
			m.MaxVersions = versions
		}
		if sent("cas_required") {
			m.CASRequired = cas
		}
		if sent("delete_version_after") {
			m.DeleteAfter = after
		}

		return checkCustom(m.Custom)
	})
	return written(nil, err, warnings...)
}

// checkCustom checks the limits of custom metadata.
func checkCustom(custom map[string]string) error {
	if len(custom) > maxCustom {
		return badCustom("payload must contain at most %d keys, provided %d", maxCustom, len(custom))
	}

	for name, value := range custom {
		switch {
		case len(name) == 0 || len(name) > maxCustomName:
			return badCustom("length of key %q is %d but must be 0 < len(key) <= %d", field.CleanText(name), len(name), maxCustomName)
		case len(value) == 0 || len(value) > maxCustomValue:
			return badCustom("length of value for key %q is %d but must be 0 < len(value) <= %d",
				field.CleanText(name), len(value), maxCustomValue)
		case !printable(name) || !printable(value):
			return badCustom("key %q or its value contains unprintable characters", field.CleanText(name))
		}
	}
	return nil
}

// badCustom returns an error about custom metadata.
func badCustom(format string, args ...any) error {
	return lease.Errorf(lease.Invalid, "custom_metadata validation failed: "+format, args...)
}

// printable reports whether a text may be a name or a value of custom metadata.
func printable(text string) bool {
	for _, r := range text {
		if !unicode.IsPrint(r) {
			return false
		}
	}
	return field.CheckText(text) == nil
}

// deleteMetadata removes a secret with all its versions. If that fails, the request can be repeated.
func (v *Versioned) deleteMetadata(ctx context.Context, r *request) (*backend.Response, error) {
	return removed(v.removeSecret(ctx, r))
}
