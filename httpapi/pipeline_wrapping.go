package httpapi

import (
	"bytes"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// readWrapping sets wrapTTL from the header that asks for a wrapped response.
func (c *call) readWrapping() error {
	text := c.r.Header.Get(headerWrap)
	if text == "" {
		return nil
	}

	ttl, err := field.ParseDuration(text)
	if err != nil {
		return lease.Errorf(lease.Invalid, "error parsing X-Vault-Wrap-TTL header: %s", err)
	}

	// ParseDuration rounds a time below a second up, but reads one below a nanosecond as 0. That must not lead to a response that is not
	// wrapped.
	if ttl == 0 && strings.ContainsAny(text, "123456789") {
		ttl = time.Second
	}

	// Wrapping is a write that only the leader can do, so a response about this node is not wrapped. Nor is that of unwrap or rewrap.
	ignoresWrapping := c.isAboutThisNode() || (c.route != nil && c.route.Unwraps)
	if !ignoresWrapping {
		c.wrapTTL = ttl
	}
	return nil
}

// wrap replaces a response by a token that can unwrap it once. If that fails, nobody will receive the response, so a new lease or token in
// it is revoked.
func (p *pipeline) wrap(c *call, resp response) (response, error) {
	if resp.Stream != nil {
		return response{}, lease.Errorf(lease.Invalid,
			"this response is a stream and cannot be wrapped: send the request without X-Vault-Wrap-TTL")
	}

	// A response without a body has nothing to wrap. One that is wrapped already, or has just been unwrapped, is sent as it is.
	if !resp.hasBody() || resp.wrap != nil || resp.payload != nil {
		return resp, nil
	}

	// Only the response of sys/wrapping/wrap is the caller's own data.
	var author *lease.Token
	if c.route.Path == lease.WrappingPath {
		author = c.caller.token
	}

	body, err := resp.append(nil, c.id)
	var made *tokens.Created
	if err == nil {
		made, err = p.wrapping.Wrap(c.ctx, tokens.WrapRequest{Namespace: c.callersNamespace().ID, Path: c.path, TTL: c.wrapTTL,
			Payload: bytes.TrimSpace(body), New: resp.IsNew, ClientAddr: c.clientAddr(), Author: author})
	}
	if err != nil {
		c.handler.undelivered = true
		p.revokeUndelivered(c, resp)
		return response{}, err
	}
	return wrapResponse(made, c.path, resp), nil
}

// revokeUndelivered revokes what a response contains that its client will not receive: its wrapping token with the wrapped content, and its
// lease or token if they are new. The response to a renewal contains nothing new.
func (p *pipeline) revokeUndelivered(c *call, resp response) {
	if resp.wrappedContent != nil {
		p.revokeUndelivered(c, *resp.wrappedContent)
	}
	if resp.undo != nil {
		resp.undo()
	}

	accessor := ""
	switch {
	case resp.wrap != nil:
		accessor = resp.wrap.Accessor
	case !resp.IsNew:
		return
	case resp.Auth != nil:
		accessor = resp.Auth.Accessor
	}
	p.wrapping.RevokeUndelivered(c.ctx, c.callersNamespace().ID, accessor, resp.LeaseID)
}

// wrapResponse returns the response with a new wrapping token. of is the response that it replaces, and path is where that was created.
func wrapResponse(made *tokens.Created, path string, of response) response {
	info := &client.WrapInfo{
		Token: made.Bearer, Accessor: made.Token.Accessor, TTL: describe.Seconds(made.Token.TTL),
		CreationTime: made.Token.Created.Std(), CreationPath: path, WrappedAccessor: of.Accessor,
	}
	if of.Auth != nil {
		info.WrappedAccessor = of.Auth.Accessor
	}
	return response{Response: route.Response{MountType: of.MountType, Job: of.Job, Warnings: made.Warnings}, wrap: info,
		wrappedContent: &of}
}

// unwrappedResponse returns the part of a wrapped response that revokeUndelivered needs.
func unwrappedResponse(of *tokens.Unwrapped) response {
	e := decodeEnvelope(of.Payload)
	return response{Response: route.Response{IsNew: of.New, LeaseID: e.LeaseID, Auth: e.Auth}}
}

// wrapPath wraps whatever parameters it is given.
const wrapPath = "sys/wrapping/wrap"

// wrappingHandlers serve the paths of wrapped responses.
type wrappingHandlers struct {
	wrapping *tokens.Wrapping
}

func (h *wrappingHandlers) routes() []tableRow {
	return []tableRow{
		{own: h.wrapParams, Row: route.Row{
			Path: wrapPath, Operation: route.Write, Where: route.OnLeader,
			Input: field.FreeForm(), Form: apidoc.Wrapped,
			Help: "Wraps the given parameters for the TTL in the header X-Vault-Wrap-TTL.",
		}},
		{own: h.unwrap, Row: route.Row{
			Path: "sys/wrapping/unwrap", Operation: route.Write, Unwraps: true, Where: route.OnLeader,
			Input: field.NewTable(param.Token), Body: client.TokenRequest{}, Form: apidoc.Unwrapped,
			IgnoresExtras: true, Help: "Returns the wrapped response, once: token, or the wrapping token as the caller's own. " +
				"A wrapping token can also read cubbyhole/response, which has that response as JSON in a string.",
		}},
		{own: h.rewrap, Row: route.Row{
			Path: "sys/wrapping/rewrap", Operation: route.Write, Unwraps: true, Where: route.OnLeader,
			Input: field.NewTable(param.Token), Body: client.TokenRequest{}, Form: apidoc.Wrapped,
			IgnoresExtras: true, Help: "Moves a wrapped response to a new wrapping token: token.",
		}},
		{own: h.lookupWrapping, Row: route.Row{
			Path: "sys/wrapping/lookup", Operation: route.Read | route.Write, Access: route.Open,
			Input: field.NewTable(param.Token), Body: client.TokenRequest{}, Output: client.WrapLookup{},
			IgnoresExtras: true, Help: "Returns when and for which path a wrapping token was created: token.",
		}},
	}
}

// wrapParams serves sys/wrapping/wrap. The pipeline wraps its response.
func (h *wrappingHandlers) wrapParams(c *call) (response, error) {
	if c.wrapTTL == 0 {
		return response{}, lease.Errorf(lease.Invalid, "endpoint requires response wrapping to be used: send X-Vault-Wrap-TTL")
	}
	data := c.params
	if data == nil {
		data = map[string]any{}
	}
	return response{Response: route.Response{Data: data, TopLevel: true, MountType: route.SystemType}}, nil
}

// wrappingBearer returns the secret of the wrapping token that a call is about. That is the parameter token, or else the request's own
// token if it is a wrapping token or the route authenticates none.
func (h *wrappingHandlers) wrappingBearer(c *call) (string, error) {
	bearer := c.reader().String("token")
	if err := c.reader().Err(); err != nil {
		return "", err
	}

	// A wrapping token gives no right to unwrap the response of another.
	if c.caller.token != nil && c.caller.token.Wrapping() {
		if bearer != "" && bearer != c.bearer() {
			return "", route.Denied("a wrapping token can only be used to unwrap its response")
		}
		return c.bearer(), nil
	}

	// The route of lookup is open, so the token in the request's header has not been looked up, and may be the wrapping token.
	if bearer == "" && c.caller.token == nil {
		bearer = c.bearer()
	}
	if bearer == "" {
		return "", lease.Errorf(lease.Invalid, "missing \"token\" value in input: give the wrapping token").
			WithCode(lease.CodeWrappingTokenMissing)
	}
	return bearer, nil
}

// unwrap serves sys/wrapping/unwrap.
func (h *wrappingHandlers) unwrap(c *call) (response, error) {
	bearer, err := h.wrappingBearer(c)
	if err != nil {
		return response{}, err
	}
	opened, err := h.wrapping.Unwrap(c.ctx, c.ns.ID, bearer)
	if err != nil {
		return response{}, err
	}

	// The content is kept so that a new lease or token in it is revoked if this response cannot be delivered.
	content := unwrappedResponse(opened)
	return response{payload: append(opened.Payload, '\n'), wrappedContent: &content}, nil
}

// rewrap serves sys/wrapping/rewrap.
func (h *wrappingHandlers) rewrap(c *call) (response, error) {
	bearer, err := h.wrappingBearer(c)
	if err != nil {
		return response{}, err
	}
	made, opened, err := h.wrapping.Rewrap(c.ctx, c.ns.ID, bearer, c.clientAddr())
	if err != nil {
		return response{}, err
	}

	// The new token carries the old content, which is revoked with it if this response cannot be delivered.
	content := unwrappedResponse(opened)
	resp := wrapResponse(made, opened.CreationPath, response{Response: route.Response{MountType: route.SystemType}})
	resp.wrappedContent = &content
	return resp, nil
}

// lookupWrapping serves sys/wrapping/lookup, which requires no token except the wrapping token.
func (h *wrappingHandlers) lookupWrapping(c *call) (response, error) {
	bearer, err := h.wrappingBearer(c)
	if err != nil {
		return response{}, err
	}

	if !c.nsKnown {
		// A caller without a token must not learn which namespaces exist.
		return response{}, tokens.ErrBadWrapping
	}

	w, err := h.wrapping.Lookup(c.ns.ID, bearer, c.basis.now)
	if err != nil {
		return response{}, err
	}
	return response{Response: route.Response{MountType: route.SystemType, Data: map[string]any{
		"creation_path": w.CreationPath, "creation_time": w.Token.Created.Std().Format(time.RFC3339Nano),
		"creation_ttl": describe.Seconds(w.Token.TTL),
	}}}, nil
}
