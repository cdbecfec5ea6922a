package httpapi

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

// operation is the kind of access that a request's method stands for.
type operation uint8

const (
	opRead operation = iota
	opList
	opWrite // includes PUT and POST
	opDelete
	opPatch // a JSON merge patch
	opHead  // only for open routes
	opScan  // OpenBao's recursive list
	opCount
)

// capability returns the capability that an operation requires.
func (o operation) capability() policy.Capability {
	switch o {
	case opList, opScan:
		return policy.List
	case opWrite:
		return policy.Update
	case opDelete:
		return policy.Delete
	case opPatch:
		return policy.Patch
	}
	return policy.Read
}

// backend returns the operation for engines, 0 if engines do not support it.
func (o operation) backend() backend.Operation {
	switch o {
	case opRead:
		return backend.Read
	case opList, opScan:
		return backend.List
	case opWrite:
		return backend.Write
	case opDelete:
		return backend.Delete
	case opPatch:
		return backend.Patch
	}
	return 0
}

// call is one request on its way through the pipeline: what the client sent, what its path leads to, who it is, and how far the
// call has come.
type call struct {
	request
	resource
	item    *batchItem // nil for a request by itself
	w       http.ResponseWriter
	engines *engines.Router // used to interpret parameters
	ctx     context.Context
	cancel  context.CancelFunc // called at the end of the call; nil if there is nothing to cancel
	// hasDeadline means that ctx has the call's deadline.
	hasDeadline bool
	// countsLater means that rate limits count the call when its body is known.
	countsLater bool
	// limitedIn is the ID of the namespace whose rate limits count the call.
	limitedIn string
	// itemsCounted means that rate limits have counted the items of a batch, and refused limitedItems.
	itemsCounted  bool
	limitedItems  itemSet
	responseBytes int64       // its share of responseBudget
	turn          *time.Timer // ends its turn in bodyBudget; nil if it needs none
	// waitsForTarget means that the call may wait for a target and is counted by targetCalls.
	waitsForTarget bool
	// waits means that the call has asked to wait and is counted by waitingCalls.
	waits bool
	// forwarded means that another node answered the request.
	forwarded bool
	// delaysHandOver means that it is counted by handOverGate.
	delaysHandOver bool
	// endLoginTurn ends its turn in loginQueue, and may be called again; nil if it has none.
	endLoginTurn func()
	// held means that it has waited for a leader.
	held bool
	// arrivalSeq becomes replica.Progress.ArrivalSeq once the call was held or its leader has changed.
	arrivalSeq uint64
	// streamBegan is when a stream without an end began; zero for all other responses, whose duration is measured.
	streamBegan time.Time

	continuation *continuation   // nil unless the call can be continued after a failover; items have that of their batch
	firstWrites  replica.Witness // for writes in the first attempt, so that it needs no allocation
	decided
}

// decided is what a node has found out and done for a call. If the call is continued after a failover, that begins anew.
type decided struct {
	attempt *replica.Attempt // nil unless this node serves a call that can be continued

	fieldReader *field.Reader

	now       lease.Time // log time for which the response is valid
	term      uint64     // of the leadership that serves it, 0 on followers
	tokenHash string     // of the bearer; "" until it is needed
	token     *lease.Token
	acl       *policy.ACL
	tokenNS   namespace
	// ownOnly means that the rule that allowed the call is limited to leases of the token and its descendants.
	ownOnly          bool
	createOnly       bool           // the policies allow this write to a mount only if it creates something
	auditCall        *audit.Request // the audit record; nil until it is created
	requestRecorded  bool           // before the request was carried out
	responseRecorded bool           // or no device accepted it
	unrecorded       bool           // it is refused, and gets no records
	// leaderless means that this node answers from its own state, because there is no leader.
	leaderless bool
	// nothingProposed means that the handler used only this leader's state.
	nothingProposed bool
	// confirmed means that a majority has confirmed this leader's state since the call began.
	confirmed bool
	// useTaken means that the call has consumed its use of a limited-use token.
	useTaken bool
	// undelivered means that the handler has succeeded, and its response could not be wrapped.
	undelivered bool
	badToken    error            // the response to an invalid token, once the failure is counted
	writes      *replica.Witness // of the handler; nil before it
}

// request is what the client sent, and how it arrived.
type request struct {
	r  *http.Request
	id string
	// position is the end of the IDs of a request that is part of a batch; "" for a request by itself.
	position  string
	fromPeer  bool   // another node forwarded it
	addr      string // of the client
	entryNode string // the node that received the request from the client

	op            operation
	help          bool   // the request only asks for the help text of the path
	askedNS       string // the namespace that fullPath is relative to
	fullPath      string // after /v1/, decoded once, without slashes at either end
	trailingSlash bool   // the path ended in a slash
	query         url.Values
	body          []byte
	// streamed is the body of a request whose handler reads it as a stream; nil for all others.
	streamed *streamedBody
	// isJSON means that all parameters come from a JSON body.
	isJSON bool
	params map[string]any
	// wrapTTL is the TTL of the wrapping token for the response; 0 if it is not wrapped.
	wrapTTL time.Duration
}

// resource is what the path of a request leads to: a namespace and, in it, a route or a path of a mount.
type resource struct {
	path    string    // without the request's namespace
	ns      namespace // the request's namespace; nsKnown is false if it does not exist
	nsKnown bool
	// namedNS is the path of the namespace that header and path name. ns differs from it if the token's namespace serves.
	namedNS string
	// locatedAt is the index of the state in which the path was looked up.
	locatedAt uint64

	// route is the row of the route table for the path. If it is nil, pathErr is the reason, which is returned to callers
	// who may know it.
	route       *route
	captured    string // the part of the path that matched the braces in the row's path
	pathErr     error
	mount       *lease.Mount // for paths below a mount
	pathInMount string
	// pathToken is a token at the end of the path.
	pathToken string

	leaseID    string // the lease that the request acts on, for routes that act on one
	leaseIDErr error
}

// namespace is the namespace of a request or a token.
type namespace struct {
	id   string // "" for the root
	path string // with a trailing slash; "" for the root
}

// reader returns a reader for the call's parameters.
func (c *call) reader() *field.Reader {
	if c.fieldReader == nil {
		c.fieldReader = c.route.input.Read(c.params)
	}
	return c.fieldReader
}

// flag reads a boolean query parameter, false if it is absent.
func (q *request) flag(name string) (bool, error) {
	if q.query == nil || q.query.Get(name) == "" {
		return false, nil
	}
	v, err := field.ParseBool(q.query.Get(name))
	if err != nil {
		return false, errBadQuery
	}
	return v, nil
}

// policyPrefix returns the prefix of the request's paths in the token's policies, which are relative to the token's
// namespace. The request's namespace is always the same or below: see authenticate.
func (c *call) policyPrefix() string { return c.ns.path[len(c.tokenNS.path):] }

// clientAddr returns the address of the client, which a trusted proxy may have reported; invalid if it is unknown.
func (q *request) clientAddr() netip.Addr {
	at, err := netip.ParseAddrPort(q.addr)
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr().Unmap()
}

// endless reports whether the response to the request is a stream without an end.
func (s *resource) endless() bool { return s.route != nil && s.route.endless }
