package httpapi

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/route"
)

// methodVerbs has the operation for each of apidoc.Methods. PUT is not among them, because it is the same as POST.
var methodVerbs = map[string]route.Operation{
	"LIST": route.OpList, "GET": route.OpRead, "POST": route.OpWrite, "DELETE": route.OpDelete, "PATCH": route.OpPatch,
}

// help returns the path-help of an endpoint. It includes the parameters if the request is about this endpoint alone.
func (ep *endpoint) help(alone bool) string {
	var lines []apidoc.MethodHelp
	for _, method := range apidoc.Methods {
		if row := ep.rows[methodVerbs[method]]; row != nil {
			line := apidoc.MethodHelp{Method: method, Text: row.Help}
			if alone {
				line.Fields = row.Input
			}
			lines = append(lines, line)
		}
	}
	return apidoc.PathHelp(ep.path, lines)
}

// helpRoute returns the route for the help of an endpoint. As in Vault, it requires a valid token but no policy. If the route for op is
// open, so is its help.
func (ep *endpoint) helpRoute(op route.Operation) *tableRow {
	r := &tableRow{Row: route.Row{Path: ep.path, Access: route.AnyToken, Help: ep.help(true), RootOnly: ep.rootOnly()}}
	if row := ep.rows[op]; row != nil && row.Access == route.Open {
		r.Access, r.Where = route.Open, row.Where
	}
	return r
}

// helpBelow returns the path-help of a path that has only subpaths, such as "sys": the help of each subpath, in the order of the table. It
// is "" if there are none. Unless inRoot is set, the paths that exist only in the root namespace are left out.
func (rt *router) helpBelow(path string, inRoot bool) string {
	var texts []string
	for _, ep := range rt.all {
		if strings.HasPrefix(ep.path, path+"/") && (inRoot || !ep.rootOnly()) {
			texts = append(texts, ep.help(false))
		}
	}
	return strings.Join(texts, "\n")
}

// rootOnly reports whether any route of the endpoint exists only in the root namespace.
func (ep *endpoint) rootOnly() bool {
	return slices.ContainsFunc(ep.rows[:], func(row *tableRow) bool { return row != nil && row.RootOnly })
}

// helpResponse returns the response to a request for help.
func helpResponse(c *call) response {
	return response{Response: route.Response{Unenveloped: map[string]any{"help": c.route.Help, "openapi": map[string]any{}}}}
}
