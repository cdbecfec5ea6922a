package httpapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/httpapi/route"
)

// endpoint is one path of the table with its rows by operation.
type endpoint struct {
	path string
	rows [route.OpCount]*tableRow // nil for an operation that the path does not support
}

// pattern is a path with a name in braces.
type pattern struct {
	prefix, suffix string // what comes before and after the braces
	*endpoint
}

// router finds the endpoint of a path. Rows without braces are found by their exact path; of the others the one with the
// longest fixed part applies.
type router struct {
	exact    map[string]*endpoint // the endpoints without braces, by path
	patterns []pattern            // the others, the longest fixed part first
	all      []*endpoint          // all endpoints, in the table's order
}

// cutName returns what is before and after the name in braces of a path.
func cutName(path string) (prefix, suffix string, ok bool) {
	prefix, rest, ok := strings.Cut(path, "{")
	_, suffix, _ = strings.Cut(rest, "}")
	return prefix, suffix, ok
}

// newRouter returns the router for a table. It panics if a path has two rows for the same operation.
func newRouter(table []tableRow) *router {
	rt := &router{exact: make(map[string]*endpoint)}
	byPath := make(map[string]*endpoint)
	for i := range table {
		row := &table[i]
		ep := byPath[row.Path]
		if ep == nil {
			ep = rt.addEndpoint(row.Path)
			byPath[row.Path] = ep
		}
		ep.addRow(row)
	}

	// find takes the first pattern that matches, so the most specific ones come first.
	slices.SortStableFunc(rt.patterns, func(a, b pattern) int { return b.fixedLength() - a.fixedLength() })
	return rt
}

// addEndpoint adds a path that has no rows yet.
func (rt *router) addEndpoint(path string) *endpoint {
	ep := &endpoint{path: path}
	rt.all = append(rt.all, ep)

	if prefix, suffix, ok := cutName(path); ok {
		rt.patterns = append(rt.patterns, pattern{prefix, suffix, ep})
	} else {
		rt.exact[path] = ep
	}
	return ep
}

// addRow makes a row serve its operations.
func (ep *endpoint) addRow(row *tableRow) {
	for op := range route.OpCount {
		if row.Operation&(1<<op) == 0 {
			continue
		}
		if ep.rows[op] != nil {
			panic("httpapi: a route is in the table twice: " + row.Path)
		}
		ep.rows[op] = row
	}

	// The table never names SCAN and HEAD. They follow from other columns.
	if row.Scans {
		ep.rows[route.OpScan] = row
	}
	if row.Access == route.Open && row.Operation&route.Read != 0 {
		ep.rows[route.OpHead] = row
	}
}

// fixedLength returns the length of the pattern without its name in braces.
func (p *pattern) fixedLength() int { return len(p.prefix) + len(p.suffix) }

// matches reports whether a path has the pattern's fixed parts, and something between them.
func (p *pattern) matches(path string) bool {
	return len(path) > p.fixedLength() && strings.HasPrefix(path, p.prefix) && strings.HasSuffix(path, p.suffix)
}

// find returns the endpoint of a path without slashes at its ends, and the part that matches its braces. The endpoint is nil if there is
// none.
func (rt *router) find(path string) (*endpoint, string) {
	if ep := rt.exact[path]; ep != nil {
		return ep, ""
	}

	for i := range rt.patterns {
		if p := &rt.patterns[i]; p.matches(path) {
			return p.endpoint, path[len(p.prefix) : len(path)-len(p.suffix)]
		}
	}
	return nil, ""
}

// belongsToTable reports whether a path is at or below sys or auth/token. These are served by the route table, whether or not it has a row
// for the path, and not by an engine.
func belongsToTable(path string) bool {
	return strings.HasPrefix(path, "sys/") || strings.HasPrefix(path, "auth/token/") || path == "sys" || path == "auth/token"
}
