package kv

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

var (
	// These are the parameters of requests.
	secretPath    = field.Field{Name: "path", Kind: field.Text, InPath: true, Help: "The path of the secret."}
	versionField  = field.Field{Name: "version", Kind: field.Int, Help: "Which version to read; 0: the latest."}
	pathFields    = field.NewTable(secretPath)
	readFields    = field.NewTable(secretPath, versionField)
	subkeysFields = field.NewTable(secretPath, versionField,
		field.Field{Name: "depth", Kind: field.Int, Help: "How many levels to show; 0: all."})
	versionsFields = field.NewTable(secretPath,
		field.Field{Name: "versions", Kind: field.Numbers, Normal: plainNumber, Help: "The numbers of the versions."}).Named("KvVersions")
	writeFields = field.NewTable(secretPath,
		field.Field{Name: "data", Kind: field.Object, Help: "The value: a JSON object."},
		field.Field{Name: "options", Kind: field.Object, Help: "Conditions of the write.", Fields: optionFields},
	).Harmless("metadata", "cas").WithHint(errNoData.Hint).Named("KvSecret") // for cas, see refuseMisplacedCAS

	// Vault's Go client also sends the method by which it patches.
	optionFields = field.NewTable(
		field.Field{Name: "cas", Kind: field.Int, Help: "The required number of the latest version; 0: the secret must not exist."},
	).Harmless("method")

	// These are the fields of responses.
	deletionFields = []field.Field{
		{Name: "created_time", Kind: field.Text, Help: "When it was written."},
		{Name: "deletion_time", Kind: field.Text, Help: "When it was or will be deleted; empty if never."},
		{Name: "destroyed", Kind: field.Bool, Help: "Whether its value was removed permanently."},
	}
	customField  = field.Field{Name: "custom_metadata", Kind: field.Map, Help: "Custom metadata of the secret, by name."}
	shownVersion = field.NewTable(append(deletionFields[:3:3],
		field.Field{Name: "version", Kind: field.Int, Help: "The number of the version."}, customField)...).Named("KvVersion")
	versionOf    = field.Field{Name: "metadata", Kind: field.Object, Fields: shownVersion, Help: "Which version it is."}
	shownSecret  = field.NewTable(field.Field{Name: "data", Kind: field.Object, Help: "The value."}, versionOf).Named("KvSecret")
	shownSubkeys = field.NewTable(field.Field{Name: "subkeys", Kind: field.Object, Help: "The keys within the value; " +
		"each maps to null, or to its nested keys."},
		versionOf).Named("KvSubkeys")
)

// plainNumber returns a number in its canonical form.
func plainNumber(text string) string {
	if n, err := strconv.Atoi(text); err == nil {
		return strconv.Itoa(n)
	}
	return text
}

// readVersion returns the requested version of a secret, or the latest one. It passes the stored value to show, and puts the JSON that this
// returns into the response under name.
func readVersion(ctx context.Context, r *request, name string, show func(text []byte) ([]byte, error)) (*backend.Response, error) {
	number := r.in.Int("version", 0)
	if err := r.in.Err(); err != nil {
		return nil, err
	}

	// The metadata and the value are read separately. If a concurrent write removes the value in between, the loop starts again.
	for before := backend.Version(""); ctx.Err() == nil; {
		m, seen, err := look(r)
		if m == nil || err != nil {
			return nil, err
		}

		// If a value is missing although the metadata has not changed since the last round, no concurrent write explains that.
		if seen == before {
			return nil, lease.Errorf(lease.Internal, "the value of a version is missing")
		}
		before = seen

		asked := m.Current
		if number > 0 {
			asked = number
		}
		v := m.version(asked)
		if v == nil {
			return nil, nil
		}

		// A deleted or destroyed version gets a 404 that still has its metadata.
		about := m.describeVersion(v)
		if v.gone(r.Now) {
			return &backend.Response{Gone: true, Data: map[string]any{name: nil, "metadata": about}}, nil
		}

		text, ok, err := v.load(r)
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}

		shown, err := show(text)
		if err != nil {
			return nil, err
		}
		return withMetadata(name, shown, about)
	}
	return nil, ctx.Err()
}

// withMetadata returns the response with the JSON shown under name, and the metadata of its version.
func withMetadata(name string, shown []byte, about map[string]any) (*backend.Response, error) {
	metadata, err := field.FormatJSON(about)
	if err != nil {
		return nil, &lease.Error{Code: lease.Internal, Message: "the metadata cannot be encoded", Err: err}
	}

	// The members are sorted, as in every other response.
	if name > "metadata" {
		return &backend.Response{Encoded: slices.Concat([]byte(`{"metadata":`), metadata, []byte(`,"`+name+`":`), shown, []byte("}"))}, nil
	}
	return &backend.Response{Encoded: slices.Concat([]byte(`{"`+name+`":`), shown, []byte(`,"metadata":`), metadata, []byte("}"))}, nil
}

func readData(ctx context.Context, r *request) (*backend.Response, error) {
	return readVersion(ctx, r, "data", func(text []byte) ([]byte, error) { return text, nil })
}

// readSubkeys returns the names within a value, without what is stored under them.
func readSubkeys(ctx context.Context, r *request) (*backend.Response, error) {
	depth := r.in.Int("depth", 0)
	return readVersion(ctx, r, "subkeys", func(text []byte) ([]byte, error) {
		value, err := parseStored(text)
		if err != nil {
			return nil, err
		}
		return field.FormatJSON(names(value, depth))
	})
}

// names returns the names within an object, down to depth levels, or all if depth is 0 or less. Each name maps to the names below it, or to
// nil.
func names(object map[string]any, depth int) map[string]any {
	out := make(map[string]any, len(object))
	for name, member := range object {
		out[name] = nil
		if below, ok := member.(map[string]any); ok && len(below) > 0 && depth != 1 {
			out[name] = names(below, depth-1)
		}
	}
	return out
}

// checkCAS returns an error if the caller's cas parameter is not the number of the latest version, or is missing although the mount or the
// secret requires it.
func checkCAS(r *request, m *metadata, s *settings) error {
	options := r.in.Inner("options")
	seen, given := options.Int("cas", 0), options.Has("cas")

	switch err := options.Err(); {
	case r.in.Err() != nil:
		return r.in.Err()
	case err != nil:
		return err
	case !given && (s.CASRequired || m.CASRequired):
		return lease.Errorf(lease.Invalid, "check-and-set parameter required for this call")
	case given && seen != m.Current:
		return lease.Errorf(lease.Invalid, "check-and-set parameter did not match the current version")
	}
	return nil
}

// refuseMisplacedCAS refuses a cas outside of options, where it would not protect the secret. It passes if options has the same value. So
// do 0 and 1 beside an object of options: Terraform's provider always sends 0, and modules copy the 1 from its documentation.
func refuseMisplacedCAS(r *request) error {
	sent := r.Params["cas"]
	if sent == nil {
		return nil
	}

	_, hasOptions := r.Params["options"].(map[string]any)
	options := r.in.Inner("options")
	n, err := field.ParseInt(sent)
	isTerraforms := hasOptions && sent != "" && (n == 0 || n == 1)
	if err == nil && (isTerraforms || (options.Has("cas") && n == options.Int("cas", 0))) {
		return nil
	}
	return lease.Invalidf(`nothing was done: "cas" has no effect here: it belongs inside options, as in {"options": {"cas": 0}}. ` +
		`To write without a check, leave it out, also in Terraform's vault_kv_secret_v2`)
}

// writeData adds a version.
func (v *Versioned) writeData(ctx context.Context, r *request) (*backend.Response, error) {
	if !r.in.Has("data") {
		return nil, errNoData
	}
	object := r.in.Object("data")
	if err := r.in.Err(); err != nil {
		return nil, err
	}
	if object == nil {
		object = map[string]any{}
	}

	value, err := encodeValue(object)
	if err != nil {
		return nil, err
	}
	return v.addVersion(ctx, r, func(*metadata) ([]byte, error) { return value, nil })
}

var errNoData = lease.Errorf(lease.Invalid, "no data provided").
	WithHint(`version 2 takes the values inside "data", as in {"data": {"key": "value"}}; "leasehold kv put" does that for you`)

// addVersion adds a version with the value that next returns, if the caller's conditions are fulfilled.
func (v *Versioned) addVersion(ctx context.Context, r *request, next func(*metadata) ([]byte, error)) (*backend.Response, error) {
	if err := refuseMisplacedCAS(r); err != nil {
		return nil, err
	}
	s, _, err := lookSettings(r)
	if err != nil {
		return nil, err
	}

	m, err := v.change(ctx, r, func(m *metadata) error {
		if err := checkCAS(r, m, s); err != nil {
			return err
		}
		value, err := next(m)
		if err == nil {
			m.add(value, r.Now, s)
		}
		return err
	})

	// If the metadata is returned, the version was added, even if old values could not be removed.
	if m == nil {
		return nil, err
	}
	return written(m.describeVersion(m.version(m.Current)), err)
}

// patchData adds a version: the latest one with the request's changes, which are a JSON merge patch.
func (v *Versioned) patchData(ctx context.Context, r *request) (*backend.Response, error) {
	if !r.in.Has("data") {
		return nil, errNoData
	}
	changes := r.in.Object("data")
	if err := r.in.Err(); err != nil {
		return nil, err
	}

	// If the latest version is deleted or destroyed, the error only stops the change. The caller gets a 404 that describes the version.
	var gone *backend.Response
	resp, err := v.addVersion(ctx, r, func(m *metadata) ([]byte, error) {
		latest := m.version(m.Current)
		if latest == nil {
			return nil, errNoSecret
		}
		if latest.gone(r.Now) {
			gone = &backend.Response{Gone: true, Data: m.describeVersion(latest)}
			return nil, errNoSecret
		}

		text, ok, err := latest.load(r)
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, lease.Errorf(lease.Internal, "the value of a version is missing")
		}

		value, err := parseStored(text)
		if err != nil {
			return nil, err
		}
		return encodeValue(merge(value, changes))
	})

	if gone != nil {
		return gone, nil
	}
	return resp, err
}

// merge applies a JSON merge patch (RFC 7396) to an object: null removes a member.
func merge(object, patch map[string]any) map[string]any {
	if object == nil {
		object = make(map[string]any)
	}
	for name, change := range patch {
		switch change := change.(type) {
		case nil:
			delete(object, name)
		case map[string]any:
			// If the member is missing or is not an object, the patch is merged into an empty one.
			below, _ := object[name].(map[string]any)
			object[name] = merge(below, change)
		default:
			object[name] = change
		}
	}
	return object
}

// deleteLatest marks the latest version as deleted.
func (v *Versioned) deleteLatest(ctx context.Context, r *request) (*backend.Response, error) {
	_, err := v.change(ctx, r, func(m *metadata) error {
		latest := m.version(m.Current)
		if latest == nil || latest.gone(r.Now) {
			return errUnchanged
		}
		latest.Deleted = r.Now
		return nil
	})
	return written(nil, err)
}

// changeVersions calls f for those versions in the request that exist, and stores the result. If none exists, it succeeds without a write.
func (v *Versioned) changeVersions(ctx context.Context, r *request, f func(*metadata, *version)) error {
	var numbers []int
	for _, text := range r.in.Strings("versions") {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return lease.Errorf(lease.Invalid, "Field validation failed: error converting input for field \"versions\": %q is not a number",
				field.CleanText(text))
		}
		numbers = append(numbers, n)
	}

	if err := r.in.Err(); err != nil {
		return err
	}
	if len(numbers) == 0 {
		return lease.Errorf(lease.Invalid, "No version number provided")
	}

	_, err := v.change(ctx, r, func(m *metadata) error {
		found := false
		for _, n := range numbers {
			if one := m.version(n); one != nil {
				found = true
				f(m, one)
			}
		}
		if !found {
			return errUnchanged
		}
		return nil
	})
	return err
}

// deleteVersions marks versions as deleted. Their values stay, so that they can be undeleted.
func (v *Versioned) deleteVersions(ctx context.Context, r *request) (*backend.Response, error) {
	return written(nil, v.changeVersions(backend.ForRemoval(ctx), r, func(_ *metadata, one *version) {
		if !one.gone(r.Now) {
			one.Deleted = r.Now
		}
	}))
}

// undeleteVersions restores versions that are not destroyed. Their delete_version_after begins again, even if they were not deleted.
func (v *Versioned) undeleteVersions(ctx context.Context, r *request) (*backend.Response, error) {
	s, _, err := lookSettings(r)
	if err != nil {
		return nil, err
	}

	return written(nil, v.changeVersions(ctx, r, func(m *metadata, one *version) {
		if !one.Destroyed {
			one.Deleted = m.deletion(r.Now, s)
		}
	}))
}

// destroyVersions removes values for good. If that fails, the request can be repeated.
func (v *Versioned) destroyVersions(ctx context.Context, r *request) (*backend.Response, error) {
	// Once a version no longer refers to its value, the sweep after the change removes that.
	destroy := func(_ *metadata, one *version) { one.Destroyed, one.Entry, one.value = true, "", nil }
	return removed(v.changeVersions(backend.ForRemoval(ctx), r, destroy))
}
