package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/lessor"
)

// where is the node that serves a route.
type where uint8

const (
	// The zero value means any node: the route reads the replicated state, so the node that receives the request serves it,
	// once its state is new enough.
	_ where = iota
	// onLeader means that requests are forwarded to the leader, usually because the route changes the replicated state.
	onLeader
	// thisNode means that the route is about the node that receives the request.
	thisNode
)

// operations is a set of operations.
type operations uint8

const (
	read   = operations(1 << opRead)
	list   = operations(1 << opList)
	write  = operations(1 << opWrite)
	remove = operations(1 << opDelete)
	patch  = operations(1 << opPatch)
)

// route is a row of the route table. A path has several rows if its operations are served differently.
// backend.Route describes the routes of engines in the same terms.
type route struct {
	// path is the path after /v1/. A name in braces matches one or more segments, which the handler finds in call.captured.
	path      string
	operation operations // the required capability follows from it
	where     where      // the node that serves it
	access    access     // what it requires of the caller
	finish    finishing  // whether a call is continued after a failover
	// oneLease is the operation below sys/leases/ for routes that act on a single lease, which is in the parameter lease_id or in the path.
	// If the path ends in a lease ID, policies are checked with the ID that is used in its place, and otherwise for the bare path. A rule
	// may be limited to own leases.
	oneLease string
	// canonical is the path that replaces an old alias. A rule for either of them applies.
	canonical string

	// input describes the parameters. It is nil if there are none, if an engine describes them, or if only query or body names them. A
	// table with a name also describes the body in the OpenAPI document.
	input *field.Table
	serve func(*call) (response, error) // the handler
	help  string                        // one line, for users

	// preview returns what the request would revoke, or an error. It is nil for most routes.
	preview func(*call) (lessor.Criteria, error)
	// class is set for the paths below a mount that issue a lease, log in, or are open. It is 0 for all other routes.
	class backend.Class

	// The following says how the request is read.

	stream       bool // the handler reads the body, which may be large
	batch        bool // the body may be larger, and the handler decodes it
	bodyOnRead   bool // parameters in a body count even if the method is GET or DELETE
	queryOnWrite bool // parameters in the query count even if the method is POST
	lowerCase    bool // the part that matches the braces is a name, which is converted to lower case
	scans        bool // the list can be recursive

	// The following says who is served, and when.

	rootOnly   bool // the route is about the whole cluster, and does not exist in a child namespace
	unwraps    bool // a wrapping token may use it to unwrap its response
	aboutSelf  bool // it acts for the calling token, so the request may name a namespace above the token's: see followsToken
	leaderless bool // while there is no leader, a node may respond from its own state; see pipeline_leaderless.go

	givesRootToken bool // like a login, it is open and yet its response may be wrapped without a token

	// The following says what the response is like.

	endless    bool // it is a stream without an end, so the call has no deadline
	slow       bool // it may take longer than others, usually because the handler waits for targets
	slowIfSync bool // the handler waits for targets only if the parameter sync requests it
	large      bool // it may be megabytes long; lists count as large without this mark
	vault204   bool // Vault has this revocation too, and responds with 204 in place of 202: see Config.VaultStatusCodes

	// The following describes the request and the response in the OpenAPI document, where input does not: see apidoc.Shape.

	body      any         // a value of the body's type
	bodyMedia string      // the media type of a body that is not JSON
	query     []string    // the parameters of the query, as "name type"; if nil, a route that only reads takes them from input
	output    any         // a value of the type of the response's data
	form      apidoc.Form // where the response has its data
	media     []string    // the media types of a response that is not always JSON
	statuses  string      // the statuses of success, unless the other fields imply them
}

// These are the statuses of success of revocations, in the notation of apidoc.Shape. The plain 200 is the response to a preview.
const (
	queued          = "200w 202 204"
	queuedOrPreview = "200w 200 202 204"
	doneOrPreview   = "200w 200 204"
)

// name returns a text that identifies a route across nodes. A call is only continued after a failover if its path still leads to a route of
// the same name.
func (r *route) name() string {
	return r.path + " " + strconv.Itoa(int(r.class)) + " " + strconv.Itoa(int(r.finish))
}

// access is what a route requires of its caller.
type access uint8

const (
	byPolicy      access = iota // a token whose policies grant the capability for the method
	sudo                        // the same, and sudo
	unlessDenied                // a valid token whose policies do not deny the path; the handler does only what they allow
	anyToken                    // the same for paths that clients call on their own: only a rule that names sys/internal denies it
	open                        // nothing: the pipeline checks no token
	optionalToken               // a valid token or none; without one the handler returns less
)

// routes is the route table with handlers that have no dependencies and cannot be called. It is for describing the API, and for tests.
var routes = new(handlers).routes()

// inRoot marks rows as being about the whole cluster. They do not exist in other namespaces, whatever the policies there allow.
// locator.locate makes an exception for reads of open routes, if only the header names the namespace.
func inRoot(rows []route) []route {
	for i := range rows {
		rows[i].rootOnly = true
	}
	return rows
}

// canonicalPath returns the current path for a call that uses an old alias, and "" for any other call.
func (s *resource) canonicalPath() string {
	switch {
	case s.route == nil || s.route.canonical == "":
		return ""
	case s.captured == "":
		return s.route.canonical
	}
	return s.route.canonical + "/" + s.captured
}

// oldPaths returns copies of rows under Vault's older paths, without "leases/", which some clients still use.
func oldPaths(rows []route) []route {
	old := slices.Clone(rows)
	for i := range old {
		r := &old[i]
		r.canonical, _, _ = strings.Cut(r.path, "/{")
		r.path = strings.Replace(r.path, "sys/leases/", "sys/", 1)
		r.help = "The old name of " + r.canonical + "."
	}
	return old
}

// routesByPath finds the rows of the table without a server.
var routesByPath = sync.OnceValue(func() *router { return newRouter(routes) })

// NeedsSudo reports whether the row of the route table for a client's request requires sudo, in addition to the capability for its method.
// It is for programs that describe requests, and does not see a namespace in the path. A server does not use it.
func NeedsSudo(r *http.Request) bool {
	q := request{r: r}
	if err := q.readVerb(); err != nil {
		return false
	}

	ep, _ := routesByPath().find(strings.Trim(strings.TrimPrefix(r.URL.Path, apiPrefix), "/"))
	return ep != nil && ep.rows[q.op] != nil && ep.rows[q.op].access == sudo
}

// WriteFields reports whether a path outside of mounts has a route, and returns the parameters of a write to it. It is for programs
// that prepare requests.
func WriteFields(path string) (fields *field.Table, exists bool) {
	ep, _ := routesByPath().find(strings.Trim(path, "/"))
	if ep == nil || ep.rows[opWrite] == nil {
		return nil, ep != nil
	}
	return ep.rows[opWrite].input, true
}

// Paths returns the paths of the route table. A name in braces matches one or more segments.
func Paths() (paths []string) {
	for _, ep := range routesByPath().all {
		paths = append(paths, ep.path)
	}
	return paths
}

// SudoLists returns those of Paths whose list requires sudo.
func SudoLists() (paths []string) {
	for _, ep := range routesByPath().all {
		if row := ep.rows[opList]; row != nil && row.access == sudo {
			paths = append(paths, ep.path)
		}
	}
	return paths
}

// Lists reports whether a path outside of mounts can be listed.
func Lists(path string) bool {
	ep, _ := routesByPath().find(strings.Trim(path, "/"))
	return ep != nil && ep.rows[opList] != nil
}
