// Package route is what the pipeline of package httpapi and all handlers share. A handler says in a Row who may call it and where, and the
// pipeline enforces that. The handler then gets a Call, and returns a Response, whose Notes tell the pipeline what it has found and done.
//
// Call has only what many handlers need. If one kind of handlers needs more from the pipeline, it declares that as its own dependency, in
// the interface Pipeline of its package.
package route

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/lessor"
)

// Row is a row of the route table. A path has several rows if its operations are served differently.
// backend.Route describes the routes of engines in the same terms.
type Row struct {
	// Path is the path after /v1/. A name in braces matches one or more segments, which the handler gets from Call.Captured.
	Path      string
	Operation Operations // the required capability follows from it
	Where     Where      // the node that serves it
	Access    Access     // what it requires of the caller
	Finish    Finishing  // whether a call is continued after a failover
	// OneLease is the operation below sys/leases/ for routes that act on a single lease, which is in the parameter lease_id or in the path.
	// If the path ends in a lease ID, policies are checked with the ID that is used in its place, and otherwise for the bare path. A rule
	// may be limited to own leases.
	OneLease string
	// Subject is what names the one lease or token that the route is about. The call is served in the namespace of that, if it is below the
	// one that the request names. OneLease implies LeaseID.
	Subject Subject
	// Canonical is the path that replaces an old alias. A rule for either of them applies.
	Canonical string

	// Input describes the parameters. It is nil if there are none, if an engine describes them, or if only Query or Body names them. A
	// table with a name also describes the body in the OpenAPI document.
	Input *field.Table
	Serve Handler
	Help  string // one line, for users

	// Preview returns what the request would revoke, or an error. It is nil for most routes.
	Preview func(Call) (lessor.Criteria, error)
	// Refuses has the parameters with which a caller could mean less than the prefix in the path, and which the handler would ignore.
	Refuses *field.Table
	// Check returns why a write would be refused whatever the state of the cluster. name is the part of the path that matches the braces.
	// It is for programs that prepare requests, and is nil for most routes.
	Check func(namespace, name string, in *field.Reader) error
	// Class is set for the paths below a mount that issue a lease, log in, or are open. It is 0 for all other routes.
	Class backend.Class

	// The following says how the request is read.

	Stream       bool // the handler reads the body, which may be large
	Batch        bool // the body may be larger, and the handler decodes it
	BodyOnRead   bool // parameters in a body count even if the method is GET
	QueryOnWrite bool // parameters in the query count even if the method is POST
	LowerCase    bool // the part that matches the braces is a name, which is converted to lower case
	Scans        bool // the list can be recursive

	// IgnoresExtras marks Vault's logins, lookups and renewals, to which clients add parameters of their own. Any other write is refused
	// if it has a parameter that Input does not know.
	IgnoresExtras bool

	// The following says who is served, and when.

	RootOnly   bool // the route is about the whole cluster, and does not exist in a child namespace
	Unwraps    bool // a wrapping token may use it to unwrap its response
	AboutSelf  bool // it acts for the calling token, so the request may name a namespace above the token's
	Leaderless bool // while there is no leader, a node may respond from its own state

	OnlyEngines    bool // the path must not be that of an auth method: permission for secrets engines does not include those
	GivesRootToken bool // like a login, it is open and yet its response may be wrapped without a token

	// The following says what the response is like.

	Endless    bool // it is a stream without an end, so the call has no deadline
	Slow       bool // it may take longer than others, usually because the handler waits for targets
	SlowIfSync bool // the handler waits for targets only if the parameter sync requests it
	Large      bool // it may be megabytes long; lists count as large without this mark
	Pauses     bool // it is Large, and its handler calls pace.Rest
	Vault204   bool // Vault has this revocation too, and responds with 204 in place of 202

	// The following describes the request and the response in the OpenAPI document, where Input does not: see apidoc.Shape.

	Body      any         // a value of the body's type
	BodyMedia string      // the media type of a body that is not JSON
	Query     []string    // the parameters of the query, as "name type"; if nil, a route that only reads takes them from Input
	Output    any         // a value of the type of the response's data
	Form      apidoc.Form // where the response has its data
	Media     []string    // the media types of a response that is not always JSON
	Statuses  string      // the statuses of success, unless the other fields imply them
}

// Handler serves the calls of a route, once the pipeline has admitted them.
type Handler func(Call) (Response, error)

// Where is the node that serves a route.
type Where uint8

const (
	// The zero value means any node: the route reads the replicated state, so the node that receives the request serves it,
	// once its state is new enough.
	_ Where = iota
	// OnLeader means that requests are forwarded to the leader, usually because the route changes the replicated state.
	OnLeader
	// ThisNode means that the route is about the node that receives the request.
	ThisNode
)

// Subject is the way in which a request names a single lease or token. The zero value means that it names none.
type Subject uint8

const (
	LeaseID  Subject = iota + 1 // by the end of the path, or by the parameter lease_id
	Token                       // by the parameter token
	Accessor                    // by the parameter accessor
)

// Access is what a route requires of its caller.
type Access uint8

const (
	ByPolicy      Access = iota // a token whose policies grant the capability for the method
	Sudo                        // the same, and sudo
	UnlessDenied                // a valid token whose policies do not deny the path; the handler does only what they allow
	AnyToken                    // the same for paths that clients call on their own: only a rule that names sys/internal denies it
	Open                        // nothing: the pipeline checks no token
	OptionalToken               // a valid token or none; without one the handler returns less
)

// Finishing says whether the calls of a route are continued after a failover.
type Finishing uint8

const (
	// The zero value means that they are not: an interrupted call that may have had an effect gets 504.
	_ Finishing = iota
	// Finished means that they are. The handler must pass Call.Earlier to its operation.
	Finished
	// FinishedWithToken is the same for a route that creates a token. Only the token's hash is stored, so the entry node draws its
	// secret, and sends it with each attempt.
	FinishedWithToken
)

// These are the statuses of success of revocations, in the notation of apidoc.Shape. The plain 200 is the response to a preview.
const (
	Queued          = "200w 202 204"
	QueuedOrPreview = "200w 200 202 204"
	DoneOrPreview   = "200w 200 204"
)

// MountRows are the rows for all paths below a mount. The engine decides the class of a path.
type MountRows struct {
	ByClass map[backend.Class]Row // one row for each class of path
	Scan    Row                   // the row for recursive lists
}

// These are the paths of the rows that the pipeline treats in ways of their own.
const (
	MetricsPath      = "sys/metrics"
	PprofPath        = "sys/pprof"
	ReconcilePath    = "sys/leases/reconcile"
	LeaseQuotaPath   = "sys/quotas/lease-count"
	RateQuotaPath    = "sys/quotas/rate-limit"
	StorageQuotaPath = "sys/quotas/storage"
)

// APIPrefix begins all paths of the API.
const APIPrefix = "/v1/"

// AuthPrefix begins the paths of auth methods.
const AuthPrefix = "auth/"
