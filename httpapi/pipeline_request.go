package httpapi

import (
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// request is what the client sent, and how it arrived. The steps that parse it set it (identify, findClient, readTarget, readWrapping,
// readBody and readParams), and all later steps read it. The authorizer may still remove parameters from params.
type request struct {
	r  *http.Request
	id string // identifies the request in logs, audit records and the response
	// position is the suffix that an item adds to the ID of its batch, such as ".3"; "" for a request by itself.
	position  string
	addr      string // the address of the client
	entryNode string // the node that received the request from the client
	fromPeer  bool   // another node forwarded it
	// untrustedProxy means that addr has sent X-Forwarded-For without being trusted for it.
	untrustedProxy bool

	op            route.Operation
	help          bool       // the request only asks for the help text of the path
	trailingSlash bool       // the path ended in a slash
	isJSON        bool       // the body was decoded as JSON, and the query has added no parameters
	askedNS       string     // the namespace that fullPath is relative to
	fullPath      string     // after /v1/, decoded once, without slashes at either end
	query         url.Values // nil if the URL has none

	body []byte // nil if there is none, or if it is streamed
	// streamed is the body of a request whose handler reads it as a stream; nil for all others.
	streamed *streamedBody
	// params are the parameters by name, from the body or the query, as policies and the handler see them.
	params map[string]any
	// syncFromQuery means that the parameter sync of a write was taken from the query: see addSync.
	syncFromQuery bool
	// wrapTTL is the TTL of the wrapping token for the response; 0 if it is not wrapped.
	wrapTTL time.Duration
}

// clientAddr returns the address of the client, which a trusted proxy may have reported; invalid if it is unknown.
func (q *request) clientAddr() netip.Addr {
	at, err := netip.ParseAddrPort(q.addr)
	if err != nil {
		return netip.Addr{}
	}
	return at.Addr().Unmap()
}

// origin returns the client's address as bound networks are checked against it.
func (q *request) origin() backend.ClientAddr {
	return backend.ClientAddr{Addr: q.clientAddr(), UntrustedProxy: q.untrustedProxy}
}

// resource is what the path of a request leads to: a namespace and, in it, a route or a path of a mount. The locator sets it, and
// sets it again if the state has changed before the call is served. All later steps read it.
type resource struct {
	path    string          // the path within the request's namespace
	ns      route.Namespace // the request's namespace
	nsKnown bool            // false if the namespace does not exist
	// namedNS is the path of the namespace that header and path name. ns differs from it if the authenticator has moved the call
	// into the namespace of its token: see enterNamespace.
	namedNS string
	// ledFrom is the namespace from which the call has followed its lease or token into ns; nil if it has not. See followSubject.
	ledFrom *route.Namespace
	// locatedAt is the index of the state in which the path was looked up.
	locatedAt uint64

	// route is the row of the route table for the path. If it is nil, pathErr is the reason, which is returned to callers
	// who may know it.
	route       *tableRow
	captured    string // the part of the path that matched the braces in the row's path
	pathErr     error
	mount       *lease.Mount // the mount that serves the path; nil if there is none
	pathInMount string       // the rest of the path below mount
	// onlyInRoot means that the path has no route because it is about the whole cluster, and the request is for a child namespace.
	onlyInRoot bool
	// pathToken is the token that takeToken has removed from the end of the path; "" if there was none.
	pathToken string

	// LeaseID is the lease that the request acts on, for routes that act on one. It may be in the body, so readLeaseID sets it later.
	leaseID    string
	leaseIDErr error // set if the parameter lease_id is not a string
}

// endless reports whether the response to the request is a stream without an end.
func (s *resource) endless() bool { return s.route != nil && s.route.Endless }

// needsLeader reports whether the path has a route that only the leader may serve.
func (s *resource) needsLeader() bool { return s.route != nil && s.route.Where == route.OnLeader }

// isAboutThisNode reports whether the path has a route about the node that receives the request.
func (s *resource) isAboutThisNode() bool { return s.route != nil && s.route.Where == route.ThisNode }

// isBatch reports whether the path is that of a batch.
func (s *resource) isBatch() bool { return s.route != nil && s.route.Batch }

// issuesLease reports whether the path is one at which a mount creates a lease.
func (s *resource) issuesLease() bool { return s.route != nil && s.route.Class == backend.Issue }

// actsOnOneLease reports whether the path has a route that acts on a single lease.
func (s *resource) actsOnOneLease() bool { return s.route != nil && s.route.OneLease != "" }
