package httpapi

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/tokens"
)

var (
	errNoToken         = lease.Errorf(lease.Invalid, "missing token ID")
	errNoAccessor      = lease.Errorf(lease.Invalid, "missing accessor")
	errInvalidAccessor = lease.Errorf(lease.Invalid, "invalid accessor")
)

// tokenHandlers serve the paths for tokens and token roles.
type tokenHandlers struct {
	state   *fsm.State
	tokens  *tokens.Store
	roles   *tokens.Roles
	barrier *barrier.Barrier
	leases  *leaseHandlers // serves auth/token/tidy
	log     *slog.Logger
}

func (h *tokenHandlers) routes() []route {
	return slices.Concat([]route{
		{path: "auth/token/create", operation: write, where: onLeader, finish: finishedWithToken,
			input: field.NewTable(newTokenFields...), body: client.TokenCreateRequest{}, form: apidoc.NewToken, serve: h.createToken,
			help: "Creates a child of the calling token: ttl, explicit_max_ttl, " +
				"period, policies, num_uses, no_parent, meta, display_name."},
		{path: "auth/token/create-orphan", operation: write, where: onLeader, finish: finishedWithToken,
			input: field.NewTable(newTokenFields...), body: client.TokenCreateRequest{}, form: apidoc.NewToken, serve: h.createToken,
			help: "Creates a token without a parent."},
	}, h.roleRoutes(), []route{
		{path: "auth/token/accessors", operation: list, access: sudo, input: field.Paging, output: client.KeyList{}, serve: h.listAccessors,
			help: "Lists the accessors of the namespace's tokens: after, limit."},
		{path: "auth/token/lookup-self", operation: read | write, body: client.TokenRequest{},
			output: client.TokenLookup{}, serve: h.lookupSelf, aboutSelf: true, help: "Describes the calling token."},
		{path: "auth/token/lookup", operation: read | write, input: field.NewTable(tokenField), body: client.TokenRequest{},
			output: client.TokenLookup{}, serve: h.lookupToken, help: "Describes a token: token; default: the calling one."},
		{path: "auth/token/lookup-accessor", operation: write, input: field.NewTable(accessorField), body: client.TokenRequest{},
			output: client.TokenLookup{}, serve: h.lookupAccessor, help: "Describes the token with an accessor: accessor."},
		{path: "auth/token/renew-self", operation: write, where: onLeader, finish: finished,
			input: field.NewTable(tokenField, increment), body: client.TokenRequest{},
			form: apidoc.NewToken, serve: h.renewSelf, aboutSelf: true, help: "Extends the calling token: increment."},
		{path: "auth/token/renew", operation: write, where: onLeader, finish: finished,
			input: field.NewTable(tokenField, increment), body: client.TokenRequest{}, form: apidoc.NewToken, serve: h.renewToken,
			help: "Extends a token: token, increment."},
		{path: "auth/token/renew-accessor", operation: write, where: onLeader, finish: finished,
			input: field.NewTable(accessorField, increment), body: client.TokenRequest{}, form: apidoc.NewToken, serve: h.renewAccessor,
			help: "Extends the token with an accessor: accessor, increment."},
		{path: "auth/token/revoke-self", operation: write, where: onLeader, finish: finished,
			input: field.NewTable(previewField), output: client.RevocationPreview{}, statuses: doneOrPreview, serve: h.revokeSelf,
			aboutSelf: true, preview: h.ownAccessor, help: "Revokes the calling token, its children and all their leases."},
		{path: "auth/token/revoke", operation: write, where: onLeader, finish: finished,
			input: field.NewTable(tokenField, previewField), body: client.TokenRequest{},
			output: client.RevocationPreview{}, statuses: doneOrPreview, serve: h.revokeToken, preview: h.accessorOfBearer,
			help: "Revokes a token, its children and all their leases: token."},
		{path: "auth/token/revoke-accessor", operation: write, where: onLeader, finish: finished,
			input: field.NewTable(accessorField, previewField), body: client.TokenRequest{},
			output: client.RevocationPreview{}, statuses: doneOrPreview, serve: h.revokeAccessor, preview: givenAccessor,
			help: "Revokes the token with an accessor, its children and all their leases: accessor."},
		{path: "auth/token/tidy", operation: write, where: onLeader, statuses: "202w", serve: h.tidyTokens,
			help: "Revokes leases whose token no longer exists, like sys/leases/tidy."},
		{path: "auth/token/revoke-orphan", operation: write, where: onLeader, finish: finished, access: sudo,
			input: field.NewTable(tokenField, previewField), body: client.TokenRequest{},
			serve: h.revokeOrphan, preview: noPreview("a token that is revoked without its children"),
			help: "Revokes a token and its leases, but not its children: token."},
	})
}

// newTokenFields are the fields of a new token.
var newTokenFields = []field.Field{
	textField("id", "The secret of the token, if you want to choose it."),
	textField("type", "The type of the token: service."),
	policyNames("policies", "The policies of the token; default: those of the caller."),
	flagField("no_default_policy", "Whether to leave the default policy off the token."),
	flagField("no_parent", "Whether the token stays valid when the caller's token ends."),
	{Name: "renewable", Kind: field.Bool, Null: true, Help: "Whether it can be renewed."},
	{Name: "ttl", Aliases: []string{"lease"}, Kind: field.Duration, Help: "The TTL of the token, after which it must be renewed."},
	durationField("explicit_max_ttl", "The maximum TTL, which later changes of settings do not affect."),
	durationField("period", "Makes tokens periodic: each renewal grants this TTL, without a maximum."),
	numberField("num_uses", "The number of requests that the token allows; 0: no limit."),
	{Name: "display_name", Kind: field.Text, Canonical: canonicalDisplayName, Help: "The name of the token in logs."},
	textsField("meta", "Metadata, by key."),
	textField("entity_alias", "Not supported: entities do not exist here."),
}

// notInDisplayName matches the characters that become a dash in a display name.
var notInDisplayName = regexp.MustCompile("[^a-zA-Z0-9-]")

// canonicalDisplayName returns a display name as the new token will have it, but without the prefix "token-". Policy rules compare that
// form.
func canonicalDisplayName(name string) string {
	return strings.TrimSuffix(notInDisplayName.ReplaceAllString(name, "-"), "-")
}

// createToken serves auth/token/create and create-orphan.
func (h *tokenHandlers) createToken(c *call) (response, error) {
	req, err := h.tokenRequest(c)
	if err != nil {
		return response{}, err
	}
	return h.makeToken(c, req)
}

// makeToken creates a token and returns it with its secret.
func (h *tokenHandlers) makeToken(c *call, req tokens.Request) (response, error) {
	req.Earlier = c.earlier()
	made, err := h.tokens.Create(c.ctx, c.caller.token, req)
	if err != nil {
		return response{}, err
	}

	return response{isNew: true, auth: describeNewToken(h.state, made.Token, made.Lease).auth(made.Bearer), mountType: tokenType,
		tokenTTL: tokenTTLOf(h.state, made.Lease, made.Lease.IssueTime, made.Warnings),
		warnings: slices.Concat(made.Warnings, c.warnOfLostPolicies(req, made.Token), c.reader().Warnings())}, nil
}

// warnOfLostPolicies warns if a request seems meant to name policies, but names none. The new token then has those of its creator or its
// role, which are rarely fewer.
func (c *call) warnOfLostPolicies(req tokens.Request, made *lease.Token) []string {
	// Clients send null or an empty list when they mean none. A blank name comes from a variable that was not set.
	list, _ := c.params["policies"].([]any)
	_, isText := c.params["policies"].(string)
	misnamed := c.params["policy"] != nil || c.params["token_policies"] != nil
	if len(req.Policies) > 0 || (len(list) == 0 && !isText && !misnamed) {
		return nil
	}
	return []string{fmt.Sprintf("the field policies is empty or misspelt, so the token has got the policies %s: "+
		"if you meant fewer, revoke it and name them", someNames(made.Policies))}
}

// tokenRequest reads the parameters of a new token, and notes whether the caller has sudo on the path.
func (h *tokenHandlers) tokenRequest(c *call) (tokens.Request, error) {
	in := c.reader()
	req := tokens.Request{
		Namespace: c.ns.id, Path: c.path,
		Sudo:   c.grant.acl.Check(policy.Request{Path: c.policyPrefix() + c.path, Capability: policy.Update, Sudo: true}).Allowed,
		Orphan: strings.HasSuffix(c.path, "/create-orphan"), NoParent: in.Bool("no_parent", false),
		ID: in.String("id"), Type: in.String("type"), Policies: in.Strings("policies"),
		NoDefaultPolicy: in.Bool("no_default_policy", false), TTL: in.Duration("ttl"),
		ExplicitMaxTTL: in.Duration("explicit_max_ttl"), Period: in.Duration("period"), NumUses: in.Int("num_uses", 0),
		DisplayName: in.String("display_name"), Meta: in.StringMap("meta"), EntityAlias: in.String("entity_alias"),
		ClientAddr: c.clientAddr(),
	}

	// Old clients call the TTL "lease".
	old := in.Duration("lease")
	if req.TTL == 0 {
		req.TTL = old
	}

	// Renewable stays nil if it was not sent, which differs from false.
	if in.Has("renewable") {
		renewable := in.Bool("renewable", true)
		req.Renewable = &renewable
	}
	return req, in.Err()
}

// findToken describes the token that find returns, if it is valid and belongs to the call's namespace. If an earlier attempt of the call is
// committed, it returns the token of that attempt instead, without further details.
func findToken(state *fsm.State, c *call, find func(*fsm.View) *lease.Token) (tokenDetails, bool) {
	// An earlier attempt of the call has renewed or revoked the token, which may be gone by now.
	if done := c.earlier().Done; done != nil {
		return tokenDetails{token: done.Token}, done.Token != nil
	}

	var d tokenDetails
	state.Read(func(v *fsm.View) {
		t := find(v)
		if t == nil || t.Namespace != c.ns.id || !v.TokenAlive(t, c.basis.now) || t.NumUses == lease.SpentUses {
			return
		}
		if l := v.Lease(t.LeaseID); l != nil {
			d = describeToken(v, t, l)
			d.bound = v.Bound(l)
		}
	})
	return d, d.token != nil
}

// byBearer is findToken for the token with this secret.
func (h *tokenHandlers) byBearer(c *call, bearer string) (tokenDetails, bool, error) {
	hash, err := h.barrier.HashToken(bearer)
	if err != nil {
		return tokenDetails{}, false, err
	}
	d, ok := findToken(h.state, c, func(v *fsm.View) *lease.Token { return v.Token(hash) })
	return d, ok, nil
}

// byAccessor is findToken for the token whose accessor is in the parameter accessor.
func (h *tokenHandlers) byAccessor(c *call) (tokenDetails, bool, error) {
	in := c.reader()
	accessor := in.String("accessor")
	if err := in.Err(); err != nil {
		return tokenDetails{}, false, err
	}
	if accessor == "" {
		return tokenDetails{}, false, errNoAccessor
	}

	d, ok := findToken(h.state, c, func(v *fsm.View) *lease.Token { return v.TokenByAccessor(accessor) })
	return d, ok, nil
}

// tokenResponse returns the response to the lookup of a token. bearer is its secret, "" if the caller has not sent that.
func (h *tokenHandlers) tokenResponse(c *call, d tokenDetails, bearer string) response {
	return response{data: d.lookup(bearer, c.ns.path, c.basis.now), warnings: c.reader().Warnings(), mountType: tokenType}
}

// lookupSelf serves auth/token/lookup-self.
func (h *tokenHandlers) lookupSelf(c *call) (response, error) {
	bearer := c.bearer()

	// The token is looked up in its own namespace, since it may also be used in those below.
	defer func(asked namespace) { c.ns = asked }(c.ns)
	c.ns = c.caller.tokenNS

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return response{}, err
	}
	if !ok {
		// The token was valid when the call was authenticated, but is no longer, usually because this request was its last use. So it is
		// described from the call's copy.
		h.state.Read(func(v *fsm.View) { d = describeToken(v, c.caller.token, v.Lease(c.caller.token.LeaseID)) })
		if d.lease == nil {
			return response{}, lease.ErrBadToken
		}
	}

	return h.tokenResponse(c, d, bearer), nil
}

// lookupToken serves auth/token/lookup. Without the parameter token it describes the calling one.
func (h *tokenHandlers) lookupToken(c *call) (response, error) {
	in := c.reader()
	bearer := in.String("token")
	if err := in.Err(); err != nil {
		return response{}, err
	}
	if bearer == "" {
		return h.lookupSelf(c)
	}

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return response{}, err
	}
	if !ok {
		return response{}, lease.ErrBadToken
	}
	return h.tokenResponse(c, d, bearer), nil
}

// lookupAccessor serves auth/token/lookup-accessor.
func (h *tokenHandlers) lookupAccessor(c *call) (response, error) {
	d, ok, err := h.byAccessor(c)
	if err != nil {
		return response{}, err
	}
	if !ok {
		return response{}, errInvalidAccessor
	}
	return h.tokenResponse(c, d, ""), nil
}

// renew renews a token and returns it. bearer is its secret for the response, "" if the caller has not sent that.
func (h *tokenHandlers) renew(c *call, t *lease.Token, bearer string) (response, error) {
	in := c.reader()
	increment := in.Duration("increment")
	if err := in.Err(); err != nil {
		return response{}, err
	}

	t, l, warnings, err := h.tokens.Renew(c.ctx, c.earlier(), t, increment)
	if err != nil {
		return response{}, err
	}
	return response{auth: describeNewToken(h.state, t, l).auth(bearer), tokenTTL: tokenTTLOf(h.state, l, l.LastRenewal, warnings),
		mountType: tokenType, warnings: append(warnings, in.Warnings()...)}, nil
}

// renewSelf serves auth/token/renew-self.
func (h *tokenHandlers) renewSelf(c *call) (response, error) {
	return h.renew(c, c.caller.token, c.bearer())
}

// renewToken serves auth/token/renew.
func (h *tokenHandlers) renewToken(c *call) (response, error) {
	bearer := c.reader().String("token")
	if bearer == "" {
		return response{}, errNoToken
	}

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return response{}, err
	}
	if !ok {
		return response{}, lease.ErrTokenNotFound
	}
	return h.renew(c, d.token, bearer)
}

// renewAccessor serves auth/token/renew-accessor.
func (h *tokenHandlers) renewAccessor(c *call) (response, error) {
	d, ok, err := h.byAccessor(c)
	if err != nil {
		return response{}, err
	}
	if !ok {
		return response{}, errInvalidAccessor
	}
	return h.renew(c, d.token, "")
}

// revoke revokes a token. Its leases end at once, and so do its children unless orphanChildren is set. The response does not wait until
// their credentials are destroyed, and names the job for that in a header.
func (h *tokenHandlers) revoke(c *call, hash string, orphanChildren bool) (response, error) {
	c.tellOutlasting(h.leases.lessor.OutlastingToken(hash, !orphanChildren))
	job, err := h.tokens.Revoke(c.ctx, c.earlier(), hash, orphanChildren)
	resp := noContent
	resp.job = job
	return resp, err
}

// revokeSelf serves auth/token/revoke-self.
func (h *tokenHandlers) revokeSelf(c *call) (response, error) {
	return h.revoke(c, c.caller.token.Hash, false)
}

// revokeToken serves auth/token/revoke.
func (h *tokenHandlers) revokeToken(c *call) (response, error) { return h.revokeByBearer(c, false) }

// revokeOrphan serves auth/token/revoke-orphan.
func (h *tokenHandlers) revokeOrphan(c *call) (response, error) { return h.revokeByBearer(c, true) }

// revokeByBearer revokes the token whose secret is in the parameter token.
func (h *tokenHandlers) revokeByBearer(c *call, orphanChildren bool) (response, error) {
	bearer := c.reader().String("token")
	if bearer == "" {
		return response{}, errNoToken
	}

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return response{}, err
	}

	// Revoking a token that is not valid succeeds, and a header says that nothing was revoked.
	if !ok {
		c.handler.nothingProposed = true
		c.tellNoneRevoked()

		// The secret does not tell which token it was, so the request counts as one about all tokens.
		c.tellCriteria(lessor.Criteria{Prefix: "auth"})
		return noContent, nil
	}
	return h.revoke(c, d.token.Hash, orphanChildren)
}

// revokeAccessor serves auth/token/revoke-accessor.
func (h *tokenHandlers) revokeAccessor(c *call) (response, error) {
	d, ok, err := h.byAccessor(c)
	if err != nil {
		return response{}, err
	}

	// Revoking an unknown accessor succeeds, with a warning.
	if !ok {
		c.handler.nothingProposed = true
		c.tellNoneRevoked()
		c.tellCriteria(lessor.Criteria{Accessor: c.reader().String("accessor")})
		return response{enveloped: true, warnings: []string{"No token found with this accessor"}, mountType: tokenType}, nil
	}
	return h.revoke(c, d.token.Hash, false)
}

// tidyTokens serves auth/token/tidy, which does the same as sys/leases/tidy: tokens themselves need no tidying.
func (h *tokenHandlers) tidyTokens(c *call) (response, error) { return h.leases.tidyLeases(c) }
