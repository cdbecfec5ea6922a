package approle

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

const secretIDPrefix = "secret-id/"

func secretIDKey(generation, accessor string) string {
	return secretIDPrefix + generation + "/" + accessor
}

// secretID is the stored entry of a secret_id. Entries are always replaced as a whole.
type secretID struct {
	Digest     []byte            `json:"digest"`             // the keyed hash of the secret_id (macKey.digest)
	NumUses    int               `json:"num_uses,omitempty"` // remaining uses; 0: unlimited
	TTL        time.Duration     `json:"ttl,omitempty"`      // how long it is valid after Created; 0: forever
	Created    lease.Time        `json:"created"`
	Updated    lease.Time        `json:"updated"`                     // when a use was last counted; at first Created
	Expires    lease.Time        `json:"expires,omitempty"`           // the log time at which it ends; 0: never
	CIDRs      []string          `json:"cidr_list,omitempty"`         // the networks from which it can log in; empty: all
	TokenCIDRs []string          `json:"token_bound_cidrs,omitempty"` // narrows the role's networks for its tokens; empty: no change
	Metadata   map[string]string `json:"metadata,omitempty"`          // copied into the metadata of its tokens
}

// lookSecretID returns the secret_id at a key, nil if there is none that is valid at now. It also returns the version of the stored entry,
// even if that has expired.
func lookSecretID(store backend.Store, key string, now lease.Time) (*secretID, backend.Version, error) {
	s, seen, err := stored.Collection[secretID]{Prefix: key, Noun: "a secret_id"}.GetVersioned(store, "")
	if s == nil || err != nil {
		return nil, "", err
	}

	// The store may still have an entry that has expired.
	if s.Expires != 0 && s.Expires <= now {
		return nil, seen, nil
	}
	return s, seen, nil
}

// is reports whether s has this digest. It compares in constant time.
func (s *secretID) is(digest []byte) bool {
	return subtle.ConstantTimeCompare(s.Digest, digest) == 1
}

// put writes the entry, provided that seen is still the current version. The store removes the entry when the secret_id expires.
func (s *secretID) put(ctx context.Context, r *backend.Request, key string, seen backend.Version) error {
	value, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode a secret_id: %w", err)
	}

	var ttl time.Duration
	if s.Expires != 0 {
		ttl = s.Expires.Sub(r.Now)
	}
	return r.Store.CompareAndSwap(ctx, key, seen, value, ttl)
}

// shown returns the data that responses show for an accessor.
func (s *secretID) shown(accessor string) map[string]any {
	metadata := maps.Clone(s.Metadata)
	if metadata == nil {
		metadata = map[string]string{}
	}
	return map[string]any{
		"secret_id_accessor": accessor,
		"secret_id_num_uses": s.NumUses,
		"secret_id_ttl":      seconds(s.TTL),
		"creation_time":      s.Created.String(),
		"last_updated_time":  s.Updated.String(),
		"expiration_time":    s.Expires.String(),
		"cidr_list":          shownList(s.CIDRs),
		"token_bound_cidrs":  shownList(s.TokenCIDRs),
		"metadata":           metadata,
	}
}

// makeSecretID creates a random secret_id.
func makeSecretID(ctx context.Context, r *request) (*backend.Response, error) {
	id, err := randomUUID(r.Random)
	if err != nil {
		return nil, err
	}
	return addSecretID(ctx, r, id)
}

// makeCustomSecretID stores a secret_id that the caller chose.
func makeCustomSecretID(ctx context.Context, r *request) (*backend.Response, error) {
	// Nothing limits the guesses at a login, so the secret_id itself has to withstand them.
	id := readID(r.in, "secret_id")
	if length := utf8.RuneCountInString(id); length < MinSecretID {
		r.in.Failf("secret_id: %d characters can be guessed: choose %d or more, or have one made at role/%s/secret-id",
			length, MinSecretID, r.name)
	}
	return addSecretID(ctx, r, id)
}

// addSecretID stores id as a secret_id of the role, with the limits that the request asks for, and returns it with its accessor.
func addSecretID(ctx context.Context, r *request, id string) (*backend.Response, error) {
	ro, err := existingRole(r)
	if err != nil {
		return nil, err
	}
	if !ro.BindSecretID {
		return nil, lease.Errorf(lease.Invalid, "bind_secret_id is not set on the role")
	}

	s := &secretID{Created: r.Now, Updated: r.Now}
	warnings := s.read(r.in, r, ro)
	if err := r.in.Err(); err != nil {
		return nil, err
	}

	key, err := loadKey(r.Store)
	if err != nil {
		return nil, err
	}
	s.Digest = key.digest(ro.Generation, id)
	accessor := key.accessor(ro.Generation, id)

	if err := s.add(ctx, r, ro, secretIDKey(ro.Generation, accessor)); err != nil {
		return nil, err
	}
	sweepAlong(ctx, r, maxByWrite)

	return &backend.Response{Warnings: warnings, Accessor: accessor, Data: map[string]any{
		"secret_id":          id,
		"secret_id_accessor": accessor,
		"secret_id_ttl":      seconds(s.TTL),
		"secret_id_num_uses": s.NumUses,
	}}, nil
}

// read sets the limits and the metadata of a new secret_id from the request. A limit that is looser than the role's is recorded as an error
// of in.
func (s *secretID) read(in *field.Reader, r *request, ro *role) (warnings []string) {
	s.NumUses = readUses(in, "num_uses", ro.SecretIDNumUses)
	if most := ro.SecretIDNumUses; most > 0 && (s.NumUses == 0 || s.NumUses > most) {
		in.Failf("num_uses cannot be higher than the role's secret_id_num_uses")
	}

	s.TTL = ro.SecretIDTTL
	if in.Raw("ttl") != nil {
		s.TTL = in.Duration("ttl")
	}
	if most := ro.SecretIDTTL; most > 0 && (s.TTL == 0 || s.TTL > most) {
		in.Failf("ttl cannot be longer than the role's secret_id_ttl")
	}

	// The mount's maximum shortens a TTL, but does not apply to a secret_id that never expires.
	if limit := maxTTL(r.Mount); s.TTL > limit {
		s.TTL = limit
		warnings = append(warnings, fmt.Sprintf("the secret_id is valid for %v, which is the mount's limit", limit))
	}
	if s.TTL > 0 {
		s.Expires = r.Now.Add(s.TTL)
	}

	s.CIDRs = readCIDRs(in, "cidr_list")
	checkWithin(in, "cidr_list", s.CIDRs, "secret_id_bound_cidrs", ro.BoundCIDRs)
	s.TokenCIDRs = readCIDRs(in, "token_bound_cidrs")
	checkWithin(in, "token_bound_cidrs", s.TokenCIDRs, "token_bound_cidrs", ro.Token.BoundCIDRs)

	s.Metadata = readMetadata(in)
	return warnings
}

func readMetadata(in *field.Reader) map[string]string {
	metadata := in.StringMap("metadata")
	if len(metadata) > MaxMetadata {
		in.Failf("metadata: %d entries, at most %d are allowed: remove some", len(metadata), MaxMetadata)
	}

	for key, value := range metadata {
		for _, text := range []string{key, value} {
			if len(text) > MaxMetaText {
				in.Failf("metadata: a string of %d bytes, at most %d are allowed: shorten it", len(text), MaxMetaText)
			}
		}
	}
	return metadata
}

// add stores a new secret_id. If the role was deleted meanwhile, add removes the secret_id again; after a crash in between, a
// later sweep does.
func (s *secretID) add(ctx context.Context, r *request, ro *role, key string) error {
	if err := s.register(ctx, r, key); err != nil {
		return err
	}

	// The role is read again: a deletion that has finished since the first read did not see this secret_id.
	now, err := roles.Get(r.Store, r.name)
	if err != nil || (now != nil && now.Generation == ro.Generation) {
		return err
	}

	if err := r.Store.Delete(ctx, key); err != nil {
		return err
	}
	return noSuchRole(r.name)
}

// register writes a secret_id unless the same one is already registered and valid. An expired entry may be removed between the
// read and the write, so register reads again when the entry has changed.
func (s *secretID) register(ctx context.Context, r *request, key string) error {
	for range maxTries {
		old, seen, err := lookSecretID(r.Store, key, r.Now)
		if err != nil {
			return err
		}
		if old != nil {
			return lease.Errorf(lease.Invalid, "secret_id: already registered with the role: choose another one, or destroy it first")
		}

		if err := s.put(ctx, r.Request, key, seen); !errors.Is(err, lease.ErrChanged) {
			return err
		}
	}
	return stored.ErrBusy
}

// existingRole returns the role in the request's path, or a NotFound error.
func existingRole(r *request) (*role, error) {
	ro, err := roles.Get(r.Store, r.name)
	if err == nil && ro == nil {
		err = noSuchRole(r.name)
	}
	return ro, err
}

// listSecretIDs lists the accessors of a role's secret_ids.
func listSecretIDs(_ context.Context, r *request) (*backend.Response, error) {
	ro, err := existingRole(r)
	if err != nil {
		return nil, err
	}
	return listLevel(r, secretIDPrefix+ro.Generation+"/")
}

// entry is the secret_id that a request refers to.
type entry struct {
	key      string // its key in the store
	accessor string
	found    *secretID // the stored entry; nil if there is none that is valid
}

// bySecretID finds the entry by the secret_id in the request.
func bySecretID(r *request) (entry, error) {
	in := r.in
	id := readID(in, "secret_id")
	if err := in.Err(); err != nil {
		return entry{}, err
	}

	ro, err := existingRole(r)
	if err != nil {
		return entry{}, err
	}
	key, err := loadKey(r.Store)
	if err != nil {
		return entry{}, err
	}

	// An accessor has only a part of a hash, so the full digest is compared too.
	n, err := byHandle(r, ro, key.accessor(ro.Generation, id))
	if n.found != nil && !n.found.is(key.digest(ro.Generation, id)) {
		n.found = nil
	}
	return n, err
}

// byAccessor finds the entry by the accessor in the request. An unknown accessor is an error.
func byAccessor(r *request) (entry, error) {
	in := r.in
	accessor := readID(in, "secret_id_accessor")
	if err := in.Err(); err != nil {
		return entry{}, err
	}

	ro, err := existingRole(r)
	if err != nil {
		return entry{}, err
	}

	n, err := byHandle(r, ro, accessor)
	if err == nil && n.found == nil {
		err = lease.Errorf(lease.NotFound, "failed to find accessor entry for secret_id_accessor: %q", field.CleanText(accessor))
	}
	return n, err
}

// byHandle reads the entry of a role's secret_id by its accessor. It is no error if there is none.
func byHandle(r *request, ro *role, accessor string) (entry, error) {
	n := entry{key: secretIDKey(ro.Generation, accessor), accessor: accessor}
	var err error
	n.found, _, err = lookSecretID(r.Store, n.key, r.Now)
	return n, err
}

// lookUp responds with the data of a secret_id; nil if it does not exist. It takes the results of bySecretID or byAccessor.
func lookUp(n entry, err error) (*backend.Response, error) {
	if n.found == nil || err != nil {
		return nil, err
	}
	return &backend.Response{Data: n.found.shown(n.accessor), Accessor: n.accessor}, nil
}

// destroy removes the secret_id that bySecretID or byAccessor has found, or returns their error. If there is neither, it says so.
func destroy(ctx context.Context, r *request, n entry, err error) (*backend.Response, error) {
	if err != nil {
		return nil, err
	}
	if n.found == nil {
		return &backend.Response{Missed: "nothing was destroyed: the role has no such secret ID, which is either wrong or has ended"}, nil
	}
	return nil, r.Store.Delete(ctx, n.key)
}

func lookUpSecretID(_ context.Context, r *request) (*backend.Response, error) {
	return lookUp(bySecretID(r))
}

func lookUpAccessor(_ context.Context, r *request) (*backend.Response, error) {
	return lookUp(byAccessor(r))
}

func destroySecretID(ctx context.Context, r *request) (*backend.Response, error) {
	n, err := bySecretID(r)
	return destroy(ctx, r, n, err)
}

func destroyAccessor(ctx context.Context, r *request) (*backend.Response, error) {
	n, err := byAccessor(r)
	return destroy(ctx, r, n, err)
}
