package httpapi

import (
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
)

// cubbyholeResponse is where Vault keeps a wrapped response, in the private storage of its wrapping token. Vault's Ruby client unwraps by
// reading it. Leasehold has no such storage, and takes that read as an old name of sys/wrapping/unwrap.
const cubbyholeResponse = "cubbyhole/response"

// cubbyholeRoute returns the route for that read. It is not in the table, because the path exists only for wrapping tokens.
func (h *wrappingHandlers) cubbyholeRoute() *tableRow {
	return &tableRow{own: h.readCubbyhole, Row: route.Row{
		Path: cubbyholeResponse, Operation: route.Read, Canonical: "sys/wrapping/unwrap", Unwraps: true, Where: route.OnLeader,
		Input: field.NewTable(param.Token),
	}}
}

// readsCubbyhole reports whether a call reads cubbyholeResponse with a valid wrapping token. For any other token or method, the path has
// no special meaning.
func (l *locator) readsCubbyhole(c *call) bool {
	if c.path != cubbyholeResponse || c.op != route.OpRead || c.help || c.trailingSlash {
		return false
	}

	// An error is left for the authenticator, which gets it too.
	hash, err := c.hashToken(l.barrier)
	if err != nil {
		return false
	}

	var found tokenLookup
	l.state.Read(func(v *fsm.View) { found.find(v, hash, v.Now()) })
	return found.alive && found.token.Wrapping()
}

// readCubbyhole unwraps a response, and returns it as JSON in a string.
func (h *wrappingHandlers) readCubbyhole(c *call) (response, error) {
	unwrapped, err := h.unwrap(c)
	if err != nil {
		return response{}, err
	}
	return response{
		Response: route.Response{Data: map[string]any{"response": string(unwrapped.payload)}, MountType: "cubbyhole"},
		quoted:   unwrapped.payload, wrappedContent: unwrapped.wrappedContent,
	}, nil
}
