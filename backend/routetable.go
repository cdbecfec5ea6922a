package backend

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Route is one operation on one path of an engine. Request handling, access control, path-help and the OpenAPI document all use
// it.
type Route struct {
	// Path is below the mount, such as "roles/{name}". A name in braces matches one segment; {path}, which is allowed only at the
	// end, matches one or more.
	Path      string
	Operation Operation
	Class     Class        // zero: Query for a Read or List, else Change
	Input     *field.Table // the parameters; nil: there are none
	// Output has the fields of the response's data. It may include fields that responses do not show, so that it can also be the
	// Input of another operation. Nil: there is no data, or Class or Operation determine it (Login, List).
	Output *field.Table
	// Statuses are the status codes of success, if they differ from the default: 200 with data or a warning, else 204.
	Statuses []int

	TTLs  TTLFields // set for the write of a role
	Waits bool      // a call may wait for as long as its WaitParam says
	Serve Handler   // for a Query, a Change or an Open; nil: the engine has its own Handle
	Help  string    // one line, for users

	// ChangesAccount marks a call that changes the engine's own account at the target. It is refused while another cluster may
	// use that account.
	ChangesAccount bool
	// Rotates marks a call that replaces the password of another account. Like one with ChangesAccount, it goes on when room is short.
	Rotates bool
	// Once marks a login that uses something up outside, such as an authorization code, and so is not continued after a failover. It also
	// marks an issuance whose secret may be impossible to return again. A planned hand-over of the leadership waits for both.
	Once bool
	// Connection marks a call that shows or sets how the engine reaches its target and logs in there. It is also served while the mount is
	// being moved or disabled, or its namespace deleted, because those cannot finish with wrong settings. Its handler must store with
	// CompareAndSwap, since other writes are refused then.
	Connection bool
	// Stores is set for the write of a role or configuration in an engine without Spec.Exists. It is the value's key in the store, without
	// the name from the path. Writing a new value needs the capability create or update, and changing an existing one needs update.
	Stores string
}

// TTLFields names the fields of a role, shown in seconds, that limit how long its leases live.
type TTLFields struct {
	Default string   // the TTL of a new lease; required
	Max     []string // the limits of a lease's life, of which the lowest counts
	Period  string   // the period of a token that has no such limit; "" if the role has none
}

// Handler serves a request of one route. name is the part of the path that matched the braces.
type Handler func(ctx context.Context, req *Request, name string) (*Response, error)

// RouteTable has all routes of an engine. It does not change after NewRouteTable and is safe for concurrent use.
type RouteTable struct {
	routes []Route
	paths  map[string][]*routePath // by first segment; "{" for paths that begin with a name in braces
}

// routePath is a path with its routes by operation.
type routePath struct {
	prefix, suffix      string            // the path before and after the braces
	named, multiSegment bool              // whether the path has braces, and whether they are {path}
	routes              [Patch + 1]*Route // by operation; nil for one that the path does not support
}

// NewRouteTable makes a table of routes, which it keeps, and in which it fills in missing classes. It panics if a path is invalid or a
// route occurs twice.
func NewRouteTable(routes []Route) *RouteTable {
	t := &RouteTable{routes: routes, paths: make(map[string][]*routePath)}
	byPath := make(map[string]*routePath)
	for i := range routes {
		r := &routes[i]
		if r.Class == 0 {
			r.Class = Change
			if r.Operation == Read || r.Operation == List {
				r.Class = Query
			}
		}

		// The routes of one path share a routePath, which is indexed by its first segment.
		p := byPath[r.Path]
		if p == nil {
			p = newRoutePath(r.Path)
			byPath[r.Path] = p
			first, _, _ := strings.Cut(r.Path, "/")
			if strings.HasPrefix(first, "{") {
				first = "{"
			}
			t.paths[first] = append(t.paths[first], p)
		}

		if p.routes[r.Operation] != nil {
			panic("backend: a route is in a table twice: " + r.Path)
		}
		p.routes[r.Operation] = r
	}
	return t
}

// newRoutePath parses the Path of a route. It panics unless that has at most one pair of braces, and {path} only at its end.
func newRoutePath(path string) *routePath {
	prefix, rest, named := strings.Cut(path, "{")
	name, suffix, closed := strings.Cut(rest, "}")
	multiSegment := name == "path"
	if named != closed || strings.Contains(suffix, "{") || (multiSegment && suffix != "") {
		panic("backend: no path of a route: " + path)
	}
	return &routePath{prefix: prefix, suffix: suffix, named: named, multiSegment: multiSegment}
}

// match reports whether p matches a path, and returns the part that matched the braces.
func (p *routePath) match(path string) (name string, ok bool) {
	if !p.named {
		return "", path == p.prefix
	}

	// The braces must match at least one character.
	if len(path) <= len(p.prefix)+len(p.suffix) || !strings.HasPrefix(path, p.prefix) || !strings.HasSuffix(path, p.suffix) {
		return "", false
	}
	name = path[len(p.prefix) : len(path)-len(p.suffix)]
	return name, p.multiSegment || !strings.Contains(name, "/")
}

// Find returns the route of an operation on a path, and the part of the path that matched the braces. The errors are Vault's:
// NotFound for a path that the engine does not have, Unsupported for an operation that the path does not support.
func (t *RouteTable) Find(op Operation, path string) (r *Route, name string, err error) {
	p, name := t.find(path)
	switch {
	case p == nil:
		return nil, "", lease.Errorf(lease.NotFound, "unsupported path")
	case int(op) >= len(p.routes) || p.routes[op] == nil:
		return nil, "", lease.Errorf(lease.Unsupported, "unsupported operation")
	}
	return p.routes[op], name, nil
}

// find returns the first routePath that matches a path, nil if none does, and the part that matched the braces. Paths that begin with a
// fixed segment are tried before those that begin with braces.
func (t *RouteTable) find(path string) (p *routePath, name string) {
	first, _, _ := strings.Cut(path, "/")
	for _, paths := range [...][]*routePath{t.paths[first], t.paths["{"]} {
		for _, p := range paths {
			if name, ok := p.match(path); ok {
				return p, name
			}
		}
	}
	return nil, ""
}

// LowerName returns a path with the part that matches the braces in lower case. Paths without braces and paths with an invalid
// name are returned unchanged.
func (t *RouteTable) LowerName(path string) string {
	p, name := t.find(path)
	if p == nil || name == "" || lease.CheckPath(name) != nil {
		return path
	}
	return p.prefix + strings.ToLower(name) + p.suffix
}

// Route returns the class of an operation on a path.
func (t *RouteTable) Route(op Operation, path string) (Class, error) {
	r, _, err := t.Find(op, path)
	if err != nil {
		return 0, err
	}
	return r.Class, nil
}

// Handle serves a Query, a Change or an Open by its route.
func (t *RouteTable) Handle(ctx context.Context, req *Request) (*Response, error) {
	r, name, err := t.Find(req.Operation, req.Path)
	if err != nil {
		return nil, err
	}
	if r.Serve == nil {
		return nil, lease.Errorf(lease.Unsupported, "unsupported operation")
	}
	return r.Serve(ctx, req, name)
}

// Prepare refuses all requests. Engines with routes of class Issue have their own.
func (t *RouteTable) Prepare(context.Context, *Request) (*Plan, error) {
	return nil, lease.Errorf(lease.Unsupported, "unsupported operation")
}

// Fields returns the parameters of an operation on a path, nil if there are none. name is the value that the path gives to the
// field that is marked InPath.
func (t *RouteTable) Fields(op Operation, path string) (fields *field.Table, name string) {
	r, name, err := t.Find(op, path)
	if err != nil {
		return nil, ""
	}
	return r.Input, name
}

// Read reads the parameters of a request.
func (t *RouteTable) Read(req *Request) *field.Reader {
	fields, _ := t.Fields(req.Operation, req.Path)
	return fields.Read(req.Params)
}

// Routes returns all routes in the order of their definition. They must not be changed.
func (t *RouteTable) Routes() []Route { return t.routes }
