package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
)

// tableRow is a row of the route table as the pipeline has it.
type tableRow struct {
	route.Row
	// own is the handler of a route that is part of the pipeline, such as those of batches and wrapping. It is nil for all others.
	own func(*call) (response, error)
}

// name returns a text that identifies a route across nodes. A call is only continued after a failover if its path still leads to a route of
// the same name.
func (r *tableRow) name() string {
	return r.Path + " " + strconv.Itoa(int(r.Class)) + " " + strconv.Itoa(int(r.Finish))
}

// canonicalPath returns the current path for a call that uses an old alias, and "" for any other call.
func (s *resource) canonicalPath() string {
	switch {
	case s.route == nil || s.route.Canonical == "":
		return ""
	case s.captured == "":
		return s.route.Canonical
	}
	return s.route.Canonical + "/" + s.captured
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

	ep, _ := routesByPath().find(strings.Trim(strings.TrimPrefix(r.URL.Path, route.APIPrefix), "/"))
	return ep != nil && ep.rows[q.op] != nil && ep.rows[q.op].Access == route.Sudo
}

// WriteFields reports whether a path outside of mounts has a route, and returns the parameters of a write to it. It is for programs
// that prepare requests.
func WriteFields(path string) (fields *field.Table, exists bool) {
	ep, _ := routesByPath().find(strings.Trim(path, "/"))
	if ep == nil || ep.rows[route.OpWrite] == nil {
		return nil, ep != nil
	}
	return ep.rows[route.OpWrite].Input, true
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
		if row := ep.rows[route.OpList]; row != nil && row.Access == route.Sudo {
			paths = append(paths, ep.path)
		}
	}
	return paths
}

// Lists reports whether a path outside of mounts can be listed.
func Lists(path string) bool {
	ep, _ := routesByPath().find(strings.Trim(path, "/"))
	return ep != nil && ep.rows[route.OpList] != nil
}
