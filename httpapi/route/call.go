package route

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/replica"
)

// Call is a request that the pipeline has admitted, as its handler sees it. None of its methods changes who the caller is, or what the
// caller may do, and what they return must not be changed. It is not safe for concurrent use.
type Call interface {
	Request
	Caller
	Services
}

// Request is what the client has sent, and what its path leads to.
type Request interface {
	Context() context.Context
	// ID identifies the request in logs, audit records and the response.
	ID() string
	// Request is for headers, and for the body of a route that takes it as a stream.
	Request() *http.Request
	Operation() Operation

	// Addr is the address of the client as text, with its port. ClientAddr is its IP address, which is invalid if it is unknown.
	Addr() string
	ClientAddr() netip.Addr

	Namespace() Namespace
	// NamespaceExists can be false only on a route that needs no token.
	NamespaceExists() bool
	// Path is the path within the namespace, and Captured the part of it that matches the braces in the row's path.
	Path() string
	Captured() string
	// LeaseID is the lease that a route with OneLease acts on, as access was checked for it.
	LeaseID() string

	// Params are the parameters by name, from the body or the query, as the policies have seen them.
	Params() map[string]any
	// Reader reads them. All callers share one, and with it the first error.
	Reader() *field.Reader
	// Query is nil if the URL has none.
	Query() url.Values

	// Now is the log time for which the response is valid.
	Now() lease.Time
	// Earlier is what earlier attempts of the call have done. The handler of a route with Finish must pass it to its operation,
	// and must not change its records.
	Earlier() replica.Progress
}

// Caller is who makes a call, and what their policies grant. Handlers ask it in order to show and do only what is allowed.
type Caller interface {
	// Token is the zero value if the route needs none.
	Token() CallerToken
	TokenNamespace() Namespace

	// ACL has the token's policies. They name the paths of the call's namespace with PolicyPrefix in front.
	ACL() *policy.ACL
	PolicyPrefix() string
	// MayUse reports whether they grant a capability on a path of the call's namespace, and Reaches whether anything at or below it.
	MayUse(path string, capability policy.Capability) bool
	Reaches(path string) bool

	// Scope reads the parameter include_child_namespaces, and returns the namespaces that a read covers: its own and, on request, those
	// below in which the caller could make the same call. If the handler requires more than its route, mayRead is asked in each too.
	Scope(mayRead func() bool) (*Scope, error)
}

// Services are the parts of the pipeline that a handler uses while it runs.
type Services interface {
	// Advise adds a warning to a header. Unlike a warning in the body, that leaves a 204 as it is, on which programs rely.
	Advise(text string)
	// AtEnd registers a function that runs when the request is over, whatever happens to the response.
	AtEnd(do func())
	// BeforeDecoding waits for a turn of the processor if a stored value of this size is large, and the call is a read.
	BeforeDecoding(bytes int) error

	// Together returns the commands of a batch that the call's command may join; nil if the handler has to propose it. A handler that has
	// joined returns ErrJoined, and passes its result to Joined once the commands have been proposed.
	Together() *lessor.Batch
	Joined(resp Response, err error)
}

// CallerToken identifies the token of a call. It is a copy, so a handler cannot change the token through it.
type CallerToken struct {
	Hash        string
	Accessor    string
	DisplayName string
}

// IsZero reports whether the call has no token.
func (t CallerToken) IsZero() bool { return t.Hash == "" }

// Namespace is the namespace of a request or a token.
type Namespace struct {
	ID   string // "" for the root
	Path string // with a trailing slash; "" for the root
}

// QueryFlag reads a boolean parameter of a query, false if it is absent.
func QueryFlag(query url.Values, name string) (bool, error) {
	text := query.Get(name)
	if text == "" {
		return false, nil
	}

	v, err := field.ParseBool(text)
	if err != nil {
		return false, ErrBadQuery
	}
	return v, nil
}
