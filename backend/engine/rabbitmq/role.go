package rabbitmq

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of a role.
const (
	maxRoleName    = 128      // bytes
	maxName        = 255      // bytes of all tags, and of the name of a virtual host or an exchange
	maxPermissions = 64       // entries for virtual hosts and exchanges together; each is a call to the broker
	maxGrant       = 32 << 10 // bytes of the grant as JSON, which each issuance stores
)

var roles = stored.Collection[role]{Prefix: "role/", Noun: "role"}

// role is a role as it is stored.
type role struct {
	grant
	Limits limits `json:"limits"`
}

// grant is what the users of a role may do.
type grant struct {
	Tags   string                         `json:"tags,omitempty"`   // the tags as they were written
	Vhosts map[string]patterns            `json:"vhosts,omitempty"` // the permissions, by virtual host
	Topics map[string]map[string]patterns `json:"topics,omitempty"` // the topic permissions, by virtual host and exchange
}

func readRole(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := roles.Get(req.Store, name)
	if r == nil || err != nil {
		return nil, err
	}

	topics := make(map[string]any)
	for vhost, exchanges := range r.Topics {
		topics[vhost] = show(exchanges)
	}

	data := r.Limits.data("default_ttl")
	data["tags"], data["vhosts"], data["vhost_topics"] = r.Tags, show(r.Vhosts), topics
	return &backend.Response{Data: data}, nil
}

// show converts patterns by virtual host or exchange for a response.
func show(byName map[string]patterns) map[string]any {
	data := make(map[string]any, len(byName))
	for name, p := range byName {
		data[name] = map[string]string(p)
	}
	return data
}

// writeRole creates a role, or changes the fields that were sent if it exists.
func writeRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if err := lease.CheckPath(name); err != nil {
		return nil, lease.Errorf(lease.Invalid, "name: %s", err)
	}
	if len(name) > maxRoleName {
		return nil, lease.Errorf(lease.Invalid, "name: %d bytes long, at most %d are allowed: choose a shorter one", len(name), maxRoleName)
	}

	var resp *backend.Response
	err := roles.Update(ctx, req.Store, name, func(r *role, exists bool) error {
		in := roleFields.Read(req.Params)
		r.Limits.read(in, "default_ttl", req.Now)
		if !exists {
			r.Limits.DefaultSince = req.Now
		}

		r.read(in)
		r.check(in)
		if in.Err() == nil && r.isProtected() {
			return errProtected
		}

		resp = backend.Advised(nil, r.advice())
		return in.Err()
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// read applies the fields that were sent; the empty value clears a field.
func (g *grant) read(in *field.Reader) {
	field.Update(in, "tags", &g.Tags)

	var err error
	if in.Has("vhosts") {
		if g.Vhosts, err = parseEach(in.Object("vhosts"), parseVhost); err != nil {
			in.Failf("vhosts: %s", err)
		}
	}
	if in.Has("vhost_topics") {
		if g.Topics, err = parseEach(in.Object("vhost_topics"), parseExchanges); err != nil {
			in.Failf("vhost_topics: %s", err)
		}
	}
}

// check records an error in the reader if the grant has neither tags nor vhosts, or exceeds a limit.
func (g *grant) check(in *field.Reader) {
	if len(splitTags(g.Tags)) == 0 && len(g.Vhosts) == 0 {
		in.Failf("both tags and vhosts not specified")
	}
	if len(g.Tags) > maxName || slices.ContainsFunc(splitTags(g.Tags), func(tag string) bool { return field.CheckText(tag) != nil }) {
		in.Failf("tags: send at most %d bytes, without control characters", maxName)
	}

	// A virtual host without exchanges counts as one entry too.
	n := len(g.Vhosts)
	for _, exchanges := range g.Topics {
		n += max(len(exchanges), 1)
	}
	if n > maxPermissions {
		in.Failf("vhosts and vhost_topics: %d entries, at most %d are allowed: split the role", n, maxPermissions)
	}
	if data, _ := stored.FormatLease(g); len(data) > maxGrant {
		in.Failf("vhosts and vhost_topics: %d bytes long, at most %d are allowed: split the role", len(data), maxGrant)
	}
}

var errProtected = lease.Unsafef("tags: from RabbitMQ 4.2 on, a user with the tag protected cannot be deleted: remove that tag")

// isProtected reports whether the grant's users would be protected from deletion.
func (g *grant) isProtected() bool { return slices.Contains(splitTags(g.Tags), "protected") }

// findDefects returns the stored roles that a write would refuse. It is Spec.FindDefects.
func findDefects(store backend.Store) (defects []backend.Defect) {
	names, _ := roles.Names(store)
	for _, name := range names {
		if r, _ := roles.Get(store, name); r != nil && r.isProtected() {
			defects = append(defects, backend.Defect{
				Path:   "roles/" + name,
				What:   "issues nothing, because a user with the tag protected cannot be deleted",
				Remedy: "write the role without that tag",
			})
		}
	}
	return defects
}

// advice warns of settings that are valid but rarely intended.
func (g *grant) advice() (advice []string) {
	switch tags := splitTags(g.Tags); {
	case slices.Contains(tags, "administrator"):
		advice = append(advice, "tags: an administrator can create users that outlive the lease")
	case slices.Contains(tags, "policymaker"):
		advice = append(advice, "tags: a policymaker can set up shovels and federation links that outlive the lease")
	}

	for _, vhost := range slices.Sorted(maps.Keys(g.Topics)) {
		if _, ok := g.Vhosts[vhost]; !ok {
			return append(advice, fmt.Sprintf("vhost_topics: %q is not in vhosts, so users cannot connect to it", vhost))
		}
	}
	return advice
}
