package approle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// oldBoundCIDRs is the deprecated name of secret_id_bound_cidrs, which many scripts still use.
const oldBoundCIDRs = "bound_cidr_list"

var roles = stored.Collection[role]{Prefix: "role/", Noun: "role"}

// role contains the requirements for a login and the properties of its token. Its lists are never changed in place.
type role struct {
	Generation      string             `json:"generation"` // unique among all roles, deleted ones included
	RoleID          string             `json:"role_id"`
	WrittenID       string             `json:"written_id,omitempty"`            // RoleID as it was sent, if that differs
	BindSecretID    bool               `json:"bind_secret_id"`                  // whether a login needs a secret_id
	BoundCIDRs      []string           `json:"secret_id_bound_cidrs,omitempty"` // the networks from which logins are allowed; empty: all
	SecretIDNumUses int                `json:"secret_id_num_uses,omitempty"`    // the uses of a new secret_id; 0: unlimited
	SecretIDTTL     time.Duration      `json:"secret_id_ttl,omitempty"`         // the TTL of a new secret_id; 0: no limit
	Token           tokenparams.Params `json:"token"`

	// LocalSecretIDs is only stored and shown. In Vault it keeps secret IDs from other clusters, and here there is only one.
	LocalSecretIDs bool `json:"local_secret_ids,omitempty"`
}

// newRole returns a role with the defaults and a random role_id.
func newRole(r *request) (*role, error) {
	generation, err := randomUUID(r.Random)
	if err != nil {
		return nil, err
	}
	roleID, err := randomUUID(r.Random)
	if err != nil {
		return nil, err
	}

	ro := &role{Generation: generation, RoleID: roleID, BindSecretID: true}
	ro.Token.NoteCreation(r.Request)
	return ro, nil
}

// read applies the fields that were sent. Null resets a field to its default, but is an error for role_id.
func (r *role) read(in *field.Reader) {
	field.Update(in, "bind_secret_id", &r.BindSecretID)
	if in.Has("secret_id_bound_cidrs") {
		r.BoundCIDRs = readCIDRs(in, "secret_id_bound_cidrs")
	}
	if in.Has("secret_id_num_uses") {
		r.SecretIDNumUses = readUses(in, "secret_id_num_uses", 0)
	}
	field.Update(in, "secret_id_ttl", &r.SecretIDTTL)

	if in.Has("role_id") {
		r.RoleID, r.WrittenID = readID(in, "role_id"), in.AsWritten("role_id")
	}
	field.Update(in, "local_secret_ids", &r.LocalSecretIDs)
	r.Token.Read(in)

	// Without any of these constraints, the role_id alone would let anybody log in, and use the token from anywhere.
	if !r.BindSecretID && len(r.BoundCIDRs) == 0 && len(r.Token.BoundCIDRs) == 0 {
		in.Failf("at least one constraint should be enabled on the role")
	}
}

// readUses reads a number of uses; def applies if it is absent or null.
func readUses(in *field.Reader, name string, def int) int {
	n := in.Int(name, def)
	switch {
	case n < 0:
		in.Failf("%s cannot be negative", name)
	case n > tokenparams.MaxNumUses:
		in.Failf("%s is too large: give at most %d, or 0 for no limit", name, tokenparams.MaxNumUses)
	}
	return n
}

// readID reads a role_id, a secret_id or an accessor, which must not be empty. Surrounding white space is removed, as in a login.
func readID(in *field.Reader, name string) string {
	id := in.String(name)
	switch err := field.CheckText(id); {
	case id == "":
		in.Failf("missing %s", name)
	case len(id) > MaxID:
		in.Failf("%s: %d bytes long, at most %d are allowed: choose a shorter one", name, len(id), MaxID)
	case err != nil:
		in.Failf("%s: %s: use plain text", name, err)
	}
	return id
}

// shown returns the role as responses show it.
func (r *role) shown() map[string]any {
	data := map[string]any{
		"bind_secret_id":        r.BindSecretID,
		"secret_id_bound_cidrs": shownList(r.BoundCIDRs),
		"secret_id_num_uses":    r.SecretIDNumUses,
		"secret_id_ttl":         seconds(r.SecretIDTTL),
		"local_secret_ids":      r.LocalSecretIDs,
	}
	maps.Copy(data, r.Token.Data())
	return data
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }

// shownList returns a copy of list that is never nil, so that JSON has [] and not null.
func shownList(list []string) []string { return append([]string{}, list...) }

func readRole(_ context.Context, r *request) (*backend.Response, error) {
	ro, err := roles.Get(r.Store, r.name)
	if ro == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: ro.shown()}, nil
}

func listRoles(_ context.Context, r *request) (*backend.Response, error) {
	return listLevel(r, roles.Prefix)
}

// readRoleID returns the role_id as it was written, which may have white space around it.
func readRoleID(_ context.Context, r *request) (*backend.Response, error) {
	ro, err := roles.Get(r.Store, r.name)
	if ro == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{"role_id": cmp.Or(ro.WrittenID, ro.RoleID)}}, nil
}

// writeRole creates a role, or changes the fields that were sent if it exists.
func (b *Backend) writeRole(ctx context.Context, r *request) (*backend.Response, error) {
	ro, err := b.change(ctx, r, orCreate, r.Params)
	if err != nil {
		return nil, err
	}
	sweepAlong(ctx, r, maxByWrite)

	var warnings []string
	if limit := maxTTL(r.Mount); ro.Token.MaxTTL > limit {
		warnings = append(warnings, fmt.Sprintf(
			"token_max_ttl of %v is longer than the mount's limit of %v, which tokens will get", ro.Token.MaxTTL, limit))
	}
	return backend.Done(warnings), nil
}

// readLocal serves role/<name>/local-secret-ids.
func readLocal(_ context.Context, r *request) (*backend.Response, error) {
	ro, err := roles.Get(r.Store, r.name)
	if ro == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{"local_secret_ids": ro.LocalSecretIDs}}, nil
}

// writeRoleID gives a role a custom role_id.
func (b *Backend) writeRoleID(ctx context.Context, r *request) (*backend.Response, error) {
	if _, ok := r.Params["role_id"]; !ok {
		return nil, lease.Errorf(lease.Invalid, "missing role_id")
	}
	return b.changeOnly(ctx, r, "role_id")
}

// changeOnly changes an existing role by the parameters with the given names. It warns about parameters that the route does not have.
func (b *Backend) changeOnly(ctx context.Context, r *request, names ...string) (*backend.Response, error) {
	if _, err := b.change(ctx, r, onlyUpdate, only(r.Params, names...)); err != nil {
		return nil, err
	}
	return nil, nil
}

// only returns the parameters with the given names.
func only(params map[string]any, names ...string) map[string]any {
	kept := maps.Clone(params)
	maps.DeleteFunc(kept, func(name string, _ any) bool { return !slices.Contains(names, name) })
	return kept
}

// maxTTL returns the mount's maximum TTL.
func maxTTL(mount *lease.Mount) time.Duration { return mount.Config.WithDefaults().MaxTTL }

// listLevel responds to a LIST of the keys below prefix, in pages if requested.
func listLevel(r *request, prefix string) (*backend.Response, error) {
	in := r.in
	after, asked := in.String("after"), in.Limit()
	if err := in.Err(); err != nil {
		return nil, err
	}

	limit := asked
	if asked == 0 || asked > field.MaxPage {
		limit = field.MaxPage
	}

	keys, more, err := r.Store.Level(prefix, after, limit)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", prefix, err)
	}
	if len(keys) == 0 {
		return nil, nil
	}

	data := map[string]any{"keys": keys}
	if more {
		in.RequirePaging()
		data["next"] = keys[len(keys)-1]
	}
	return &backend.Response{Data: data}, in.Err()
}
