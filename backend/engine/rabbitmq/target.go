package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// noGrant is what a lease keeps once its user exists: the name is enough to delete it.
const noGrant = "{}"

// Prepare reads a request for creds/<name>, and returns the plan of its lease.
func (b *Backend) Prepare(_ context.Context, req *backend.Request) (*backend.Plan, error) {
	name := strings.TrimPrefix(req.Path, "creds/")
	r, err := roles.Get(req.Store, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, lease.Errorf(lease.Invalid, "unknown role: %s", field.CleanText(name)).WithHint("%s", req.HintOfRoles())
	}
	if r.isProtected() {
		return nil, errProtected
	}

	c, err := loadConnection(req.Store)
	if err != nil {
		return nil, err
	}

	// A password policy that cannot be used fails the request here, before there is an intent to roll back.
	if c.PasswordPolicy != "" {
		if _, err := req.PasswordPolicy(c.PasswordPolicy); err != nil {
			return nil, err
		}
	}

	l, err := r.Limits.within(req.Store)
	if err != nil {
		return nil, err
	}

	n := &namer{template: c.NameTemplate, role: name, now: req.Now.Std(), random: req.Random}
	if req.Token != nil {
		n.display = req.Token.DisplayName
	}

	in := credsFields.Read(req.Params)
	plan := &backend.Plan{
		Path: req.Path, Role: name, TTL: in.Duration("ttl"), DefaultTTL: l.DefaultTTL, MaxTTL: l.MaxTTL,
		Renewable: true, Target: true, ExternalName: n.name,
	}
	if err := in.Err(); err != nil {
		return nil, err
	}

	// The intent stores the role's grant, so that Create does not depend on the role.
	if plan.Internal, err = stored.FormatLease(r.grant); err != nil {
		return nil, err
	}
	return plan, nil
}

// Create creates the user. If an earlier attempt for the same intent has created it, it gets a new password.
func (b *Backend) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	g, err := stored.ParseLease[grant](in.Internal)
	if err != nil {
		return nil, backend.NothingCreated(err)
	}
	s, err := b.open(in.Request.Store)
	if err != nil {
		return nil, backend.NothingCreated(err)
	}

	password, hash, err := s.conn.newPassword(in.Request)
	if err != nil {
		return nil, backend.NothingCreated(err)
	}

	if in.Living {
		err = s.replacePassword(ctx, in, hash)
	} else {
		err = s.createUser(ctx, in.ExternalName, hash, g)
	}

	// If no request has reached the broker, there is nothing to destroy.
	switch {
	case err != nil && s.sent.Load() == 0:
		return nil, backend.NothingCreated(err)
	case err != nil:
		return nil, err
	}
	return &backend.Created{Data: map[string]any{"username": in.ExternalName, "password": password}, Internal: []byte(noGrant)}, nil
}

// createUser creates a user with its tags, and then sets its permissions and its topic permissions, each with a call of its own.
func (s *session) createUser(ctx context.Context, name, hash string, g *grant) error {
	if err := s.putUser(ctx, &user{name, splitTags(g.Tags)}, hash); err != nil {
		return s.failure("create the user", err)
	}

	for _, vhost := range slices.Sorted(maps.Keys(g.Vhosts)) {
		if err := s.permit(ctx, "permissions", vhost, name, g.Vhosts[vhost]); err != nil {
			return s.failure(fmt.Sprintf("set the permissions for %q", vhost), blameProxy(vhost, err))
		}
	}

	for _, vhost := range slices.Sorted(maps.Keys(g.Topics)) {
		for exchange, p := range g.Topics[vhost] {
			body := map[string]string{"exchange": exchange, "write": p["write"], "read": p["read"]}
			if err := s.permit(ctx, "topic-permissions", vhost, name, body); err != nil {
				return s.failure(fmt.Sprintf("set the topic permissions for %q in %q", exchange, vhost), blameProxy(vhost, err))
			}
		}
	}
	return nil
}

// permit gives a new user permissions in a virtual host. kind is the collection of the API, such as "topic-permissions".
func (s *session) permit(ctx context.Context, kind, vhost, name string, body any) error {
	put := func() error { return s.change(ctx, http.MethodPut, path(kind, vhost, name), body) }
	lacksUser := func(err error) bool {
		resp, ok := errors.AsType[*response](err)
		return ok && (resp.says("vhost_or_user_not_found") || resp.says("no_such_user"))
	}

	// The broker has one error for a missing user and a missing virtual host. If the virtual host exists, the call has met a node that does
	// not know the user yet, and is repeated.
	err := put()
	if !lacksUser(err) || s.reach(ctx, vhost) != nil {
		return err
	}

	if err = despiteLag(ctx, put, lacksUser); lacksUser(err) {
		return explained("a node of the broker does not know the new user yet: look for one that is cut off from the others")
	}
	return err
}

// replacePassword gives the user of an active lease a new password, and keeps its tags. It does not bring back a user that somebody has
// deleted.
func (s *session) replacePassword(ctx context.Context, in *backend.Intent, hash string) error {
	u, err := s.lookUp(ctx, in.ExternalName)
	if u != nil {
		err = s.putUser(ctx, u, hash)
	} else if err == nil {
		return in.Conflict("its user does not exist at the broker")
	}
	if err != nil {
		return s.failure("replace the user's password", err)
	}
	return nil
}

// Renew implements backend.Target. It does not call the broker: users do not expire, and their leases must survive an outage of the
// management API.
func (*Backend) Renew(context.Context, *backend.Renewal) (time.Duration, error) { return 0, nil }

// Destroy deletes the user with its permissions, and closes its connections.
func (b *Backend) Destroy(ctx context.Context, d *backend.Destruction) error {
	s, err := b.open(d.Store)
	if err != nil {
		return err
	}

	if err = s.deleteUser(ctx, d.ExternalName); err == nil {
		return nil
	}

	// A retry does not help while the account lacks its tag. Other responses may ask for a pause, or for fewer calls.
	failure := s.failure("delete the user", err)
	if explain(err) == notAdministrator {
		return backend.Permanent(backend.Unusable(failure))
	}
	if resp, ok := errors.AsType[*response](err); ok {
		return outgoing.MarkDestroyError(failure, resp.status, outgoing.RetryAfter(resp.header, time.Now()))
	}
	return failure
}

// deleteUser deletes a user, and succeeds if it does not exist. The broker itself closes the connections of a user that it deletes: a
// request to close them would race with that, and fail.
func (s *session) deleteUser(ctx context.Context, name string) error {
	if err := s.deleting.Acquire(ctx, 1); err != nil {
		return err
	}
	err := s.change(ctx, http.MethodDelete, path("users", name), nil)
	s.deleting.Release(1)

	// A broker that cannot delete the user, for example without a majority, may still close its connections. The deletion is repeated
	// whatever happens here.
	if statusOf(err) >= http.StatusInternalServerError {
		_ = s.closeConnections(ctx, name)
	}
	if statusOf(err) != http.StatusNotFound {
		return err
	}

	// The 404 may come from a proxy, or from a node that has not heard of the user yet.
	if u, err := s.lookUp(ctx, name); err != nil {
		return err
	} else if u != nil {
		return explained("the user exists, but the response to its deletion was 404: allow DELETE at the proxy in front of the broker")
	}
	if err := s.deleteUnseen(ctx, name); err != nil {
		return err
	}

	// Whatever removed the user may have been interrupted before it closed the connections.
	return s.closeConnections(ctx, name)
}

// deleteUnseen deletes a user of which the node may not have heard yet. Unlike DELETE, this call does not look for the user first.
func (s *session) deleteUnseen(ctx context.Context, name string) error {
	err := s.change(ctx, http.MethodPost, "users/bulk-delete", map[string][]string{"users": {name}})

	// These statuses come from an older broker, whose nodes do not lag, or from a proxy that does not allow POST.
	switch statusOf(err) {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusForbidden:
		return nil
	}
	return err
}

// closeConnections closes a user's connections, if the broker has a call for that.
func (s *session) closeConnections(ctx context.Context, name string) error {
	err := s.change(ctx, http.MethodDelete, path("connections/username", name), nil)

	// Older brokers do not have this call.
	if status := statusOf(err); status == http.StatusNotFound || status == http.StatusMethodNotAllowed {
		return nil
	}
	return err
}
