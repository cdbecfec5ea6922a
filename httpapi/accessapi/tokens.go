package accessapi

import (
	"log/slog"
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/tokens"
)

var (
	errNoToken         = lease.Errorf(lease.Invalid, "missing token ID")
	errNoAccessor      = lease.Errorf(lease.Invalid, "missing accessor")
	errInvalidAccessor = lease.Errorf(lease.Invalid, "invalid accessor")
)

// tokenPipeline knows more about a caller than other handlers need.
type tokenPipeline interface {
	// StoredToken returns the whole record of the caller's token. Like any record of the state, it must not be changed.
	StoredToken(route.Call) *lease.Token
	// Bearer returns the secret of the caller's token.
	Bearer(route.Call) string
	// HasSudo reports whether the caller's policies grant sudo for a write to the call's own path.
	HasSudo(route.Call) bool
}

// tokenHandlers serve the paths for tokens and token roles.
type tokenHandlers struct {
	pipeline tokenPipeline
	state    *fsm.State
	tokens   *tokens.Store
	roles    *tokens.Roles
	barrier  *barrier.Barrier
	lessor   *lessor.Lessor
	tidy     route.Handler // the handler of sys/leases/tidy
	log      *slog.Logger
}

// newTokenFields are the fields of a new token.
var newTokenFields = []field.Field{
	param.Text("id", "The secret of the token, if you want to choose it."),
	param.Text("type", "The type of the token: service."),
	param.PolicyNames("policies", "The policies of the token; default: those of the caller."),
	param.Flag("no_default_policy", "Whether to leave the default policy off the token."),
	param.Flag("no_parent", "Whether the token stays valid when the caller's token ends."),
	{Name: "renewable", Kind: field.Bool, Null: true, Help: "Whether it can be renewed."},
	{Name: "ttl", Aliases: []string{"lease"}, Kind: field.Duration, Help: "The TTL of the token, after which it must be renewed."},
	param.Duration("explicit_max_ttl", "The maximum TTL, which later changes of settings do not affect."),
	param.Duration("period", "Makes tokens periodic: each renewal grants this TTL, without a maximum."),
	param.Number("num_uses", "The number of requests that the token allows; 0: no limit."),
	{Name: "display_name", Kind: field.Text, Canonical: canonicalDisplayName, Help: "The name of the token in logs."},
	param.Texts("meta", "Metadata, by key."),
	param.Text("entity_alias", "Not supported: entities do not exist here."),
}

// notInDisplayName matches the characters that become a dash in a display name.
var notInDisplayName = lazy.Regexp("[^a-zA-Z0-9-]")

// canonicalDisplayName returns a display name as the new token will have it, but without the prefix "token-". Policy rules compare that
// form.
func canonicalDisplayName(name string) string {
	return strings.TrimSuffix(notInDisplayName().ReplaceAllString(name, "-"), "-")
}

// createToken serves auth/token/create and create-orphan.
func (h *tokenHandlers) createToken(c route.Call) (route.Response, error) {
	req, err := h.tokenRequest(c)
	if err != nil {
		return route.Response{}, err
	}
	return h.makeToken(c, req)
}

// makeToken creates a token and returns it with its secret.
func (h *tokenHandlers) makeToken(c route.Call, req tokens.Request) (route.Response, error) {
	req.Earlier = c.Earlier()
	made, err := h.tokens.Create(c.Context(), h.pipeline.StoredToken(c), req)
	if err != nil {
		return route.Response{}, err
	}

	return route.Response{IsNew: true, Auth: describe.Auth(h.state, made.Token, made.Lease, made.Bearer), MountType: route.TokenType,
		TokenTTL: describe.TokenTTL(h.state, made.Lease, made.Lease.IssueTime, made.Warnings),
		Warnings: made.Warnings}, nil
}

// tokenRequest reads the parameters of a new token, and notes whether the caller has sudo on the path.
func (h *tokenHandlers) tokenRequest(c route.Call) (tokens.Request, error) {
	in := c.Reader()
	req := tokens.Request{
		Namespace: c.Namespace().ID, Path: c.Path(),
		Sudo:   h.pipeline.HasSudo(c),
		Orphan: strings.HasSuffix(c.Path(), "/create-orphan"), NoParent: in.Bool("no_parent", false),
		ID: in.String("id"), Type: in.String("type"), Policies: in.Strings("policies"),
		NoDefaultPolicy: in.Bool("no_default_policy", false), TTL: in.Duration("ttl"),
		ExplicitMaxTTL: in.Duration("explicit_max_ttl"), Period: in.Duration("period"), NumUses: in.Int("num_uses", 0),
		DisplayName: in.String("display_name"), Meta: in.StringMap("meta"), EntityAlias: in.String("entity_alias"),
		ClientAddr: c.ClientAddr(),
	}

	// A token for which no policy is named gets those of its creator. Clients that mean this send no list, null or an empty list.
	// A blank under a likely other name counts too: it has passed as an unknown parameter without a value.
	for _, name := range []string{"policies", "policy", "token_policies"} {
		sent := c.Params()[name]
		if text, isText := sent.(string); isText && strings.Trim(text, "[] ") == "" {
			sent = []string{""}
		}
		tokenparams.RefuseBlankPolicy(in, name, sent)
	}
	req.EmptyPolicies = in.Raw("policies") != nil && len(req.Policies) == 0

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

// findToken describes the token that find returns, if it is valid and belongs to the namespace ns. If an earlier attempt of the call is
// committed, it returns the token of that attempt instead, without further details.
func findToken(state *fsm.State, c route.Call, ns route.Namespace, find func(*fsm.View) *lease.Token) (tokenDetails, bool) {
	// An earlier attempt of the call has renewed or revoked the token, which may be gone by now.
	if done := c.Earlier().Done; done != nil {
		return tokenDetails{token: done.Token}, done.Token != nil
	}

	var d tokenDetails
	state.Read(func(v *fsm.View) {
		t := find(v)
		if t == nil || t.Namespace != ns.ID || !v.TokenAlive(t, c.Now()) || t.NumUses == lease.SpentUses {
			return
		}
		if l := v.Lease(t.LeaseID); l != nil {
			d = describeToken(v, t, l)
			d.bound = v.Bound(l)
		}
	})
	return d, d.token != nil
}

// byBearer is findToken for the token with this secret, in the call's namespace. A text that cannot be a token is an error.
func (h *tokenHandlers) byBearer(c route.Call, bearer string) (tokenDetails, bool, error) {
	d, ok, err := h.byBearerIn(c, c.Namespace(), bearer)
	if err != nil || ok {
		return d, ok, err
	}

	// A chosen token can have the form of an accessor, so only the state tells that a revocation would miss a living token.
	asAccessor := func(v *fsm.View) *lease.Token { return v.TokenByAccessor(bearer) }
	if _, isAccessor := findToken(h.state, c, c.Namespace(), asAccessor); isAccessor {
		return d, false, errAccessorAsToken
	}
	return d, false, checkBearer(bearer)
}

// byBearerIn is findToken for the token with this secret, in any namespace.
func (h *tokenHandlers) byBearerIn(c route.Call, ns route.Namespace, bearer string) (tokenDetails, bool, error) {
	hash, err := h.barrier.HashToken(bearer)
	if err != nil {
		return tokenDetails{}, false, err
	}
	d, ok := findToken(h.state, c, ns, func(v *fsm.View) *lease.Token { return v.Token(hash) })
	return d, ok, nil
}

// byAccessor is findToken for the token whose accessor is in the parameter accessor.
func (h *tokenHandlers) byAccessor(c route.Call) (tokenDetails, bool, error) {
	in := c.Reader()
	accessor := in.String("accessor")
	if err := in.Err(); err != nil {
		return tokenDetails{}, false, err
	}
	if accessor == "" {
		return tokenDetails{}, false, errNoAccessor
	}

	d, ok := findToken(h.state, c, c.Namespace(), func(v *fsm.View) *lease.Token { return v.TokenByAccessor(accessor) })
	return d, ok, nil
}

// tokenResponse returns the response to the lookup of a token of ns. bearer is its secret, "" if the caller has not sent that.
func (h *tokenHandlers) tokenResponse(c route.Call, ns route.Namespace, d tokenDetails, bearer string) route.Response {
	return route.Response{Data: d.lookup(bearer, ns.Path, c.Now()), MountType: route.TokenType}
}

// lookupSelf serves auth/token/lookup-self.
func (h *tokenHandlers) lookupSelf(c route.Call) (route.Response, error) {
	bearer := h.pipeline.Bearer(c)

	// The token is looked up in its own namespace, since it may also be used in those below.
	own := c.TokenNamespace()
	d, ok, err := h.byBearerIn(c, own, bearer)
	if err != nil {
		return route.Response{}, err
	}
	if !ok {
		// The token was valid when the call was authenticated, but is no longer, usually because this request was its last use. So it is
		// described from the call's copy.
		t := h.pipeline.StoredToken(c)
		h.state.Read(func(v *fsm.View) { d = describeToken(v, t, v.Lease(t.LeaseID)) })
		if d.lease == nil {
			return route.Response{}, lease.ErrBadToken
		}
	}

	return h.tokenResponse(c, own, d, bearer), nil
}

// lookupToken serves auth/token/lookup. Without the parameter token it describes the calling one.
func (h *tokenHandlers) lookupToken(c route.Call) (route.Response, error) {
	in := c.Reader()
	bearer := in.String("token")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if bearer == "" {
		return h.lookupSelf(c)
	}

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return route.Response{}, err
	}
	if !ok {
		return route.Response{}, lease.ErrBadToken
	}
	return h.tokenResponse(c, c.Namespace(), d, bearer), nil
}

// lookupAccessor serves auth/token/lookup-accessor.
func (h *tokenHandlers) lookupAccessor(c route.Call) (route.Response, error) {
	d, ok, err := h.byAccessor(c)
	if err != nil {
		return route.Response{}, err
	}
	if !ok {
		return route.Response{}, errInvalidAccessor
	}
	return h.tokenResponse(c, c.Namespace(), d, ""), nil
}

// renew renews a token and returns it. bearer is its secret for the response, "" if the caller has not sent that.
func (h *tokenHandlers) renew(c route.Call, t *lease.Token, bearer string) (route.Response, error) {
	in := c.Reader()
	increment := in.Duration("increment")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	t, l, warnings, err := h.tokens.Renew(c.Context(), c.Earlier(), t, increment)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Auth: describe.Auth(h.state, t, l, bearer), TokenTTL: describe.TokenTTL(h.state, l, l.LastRenewal, warnings),
		MountType: route.TokenType, Warnings: warnings}, nil
}

// renewSelf serves auth/token/renew-self.
func (h *tokenHandlers) renewSelf(c route.Call) (route.Response, error) {
	return h.renew(c, h.pipeline.StoredToken(c), h.pipeline.Bearer(c))
}

// renewToken serves auth/token/renew.
func (h *tokenHandlers) renewToken(c route.Call) (route.Response, error) {
	bearer := c.Reader().String("token")
	if bearer == "" {
		return route.Response{}, errNoToken
	}

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return route.Response{}, err
	}
	if !ok {
		return route.Response{}, lease.ErrTokenNotFound
	}
	return h.renew(c, d.token, bearer)
}

// renewAccessor serves auth/token/renew-accessor.
func (h *tokenHandlers) renewAccessor(c route.Call) (route.Response, error) {
	d, ok, err := h.byAccessor(c)
	if err != nil {
		return route.Response{}, err
	}
	if !ok {
		return route.Response{}, errInvalidAccessor
	}
	return h.renew(c, d.token, "")
}

// revoke revokes a token. Its leases end at once, and so do its children unless orphanChildren is set. The response does not wait until
// their credentials are destroyed, and names the job for that in a header.
func (h *tokenHandlers) revoke(c route.Call, hash string, orphanChildren bool) (route.Response, error) {
	notes := &route.Notes{Outlasting: h.lessor.OutlastingToken(hash, !orphanChildren)}
	job, err := h.tokens.Revoke(c.Context(), c.Earlier(), hash, orphanChildren)
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Status: http.StatusNoContent, Job: job, Notes: notes}, nil
}

// noneRevoked returns the notes for the revocation of a token that is not valid. of selects the leases that it could have had.
func noneRevoked(of lessor.Criteria) *route.Notes {
	notes := &route.Notes{NothingProposed: true, Criteria: &of}
	notes.CountRevoked(0, nil)
	return notes
}

// revokeSelf serves auth/token/revoke-self.
func (h *tokenHandlers) revokeSelf(c route.Call) (route.Response, error) {
	return h.revoke(c, c.Token().Hash, false)
}

// revokeToken serves auth/token/revoke.
func (h *tokenHandlers) revokeToken(c route.Call) (route.Response, error) {
	return h.revokeByBearer(c, false)
}

// revokeOrphan serves auth/token/revoke-orphan.
func (h *tokenHandlers) revokeOrphan(c route.Call) (route.Response, error) {
	return h.revokeByBearer(c, true)
}

// revokeByBearer revokes the token whose secret is in the parameter token.
func (h *tokenHandlers) revokeByBearer(c route.Call, orphanChildren bool) (route.Response, error) {
	bearer := c.Reader().String("token")
	if bearer == "" {
		return route.Response{}, errNoToken
	}

	d, ok, err := h.byBearer(c, bearer)
	if err != nil {
		return route.Response{}, err
	}

	// Revoking a token that is not valid succeeds, and a header says that nothing was revoked.
	if !ok {
		// The secret does not tell which token it was, so the request counts as one about all tokens.
		return route.Response{Status: http.StatusNoContent, Notes: noneRevoked(lessor.Criteria{Prefix: "auth"})}, nil
	}
	return h.revoke(c, d.token.Hash, orphanChildren)
}

// revokeAccessor serves auth/token/revoke-accessor.
func (h *tokenHandlers) revokeAccessor(c route.Call) (route.Response, error) {
	d, ok, err := h.byAccessor(c)
	if err != nil {
		return route.Response{}, err
	}

	// Revoking an unknown accessor succeeds, with Vault's warning.
	if !ok {
		if err := checkAccessor(c.Reader().String("accessor")); err != nil {
			return route.Response{}, err
		}

		return route.Response{
			Enveloped: true,
			Warnings:  []string{"No token found with this accessor"},
			MountType: route.TokenType,
			Notes:     noneRevoked(lessor.Criteria{Accessor: c.Reader().String("accessor")}),
		}, nil
	}
	return h.revoke(c, d.token.Hash, false)
}

// tidyTokens serves auth/token/tidy, which does the same as sys/leases/tidy: tokens themselves need no tidying.
func (h *tokenHandlers) tidyTokens(c route.Call) (route.Response, error) { return h.tidy(c) }
