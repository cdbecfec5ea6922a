package httpapi

import (
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/apidoc"
)

// specPath is the path of the OpenAPI document.
const specPath = "sys/internal/specs/openapi"

// specHandlers serve the description of the API.
type specHandlers struct {
	spec func() ([]byte, error) // returns the OpenAPI document of the table
}

func (h *specHandlers) routes() []route {
	return []route{
		{path: specPath, operation: read, access: anyToken,
			input: field.NewTable(ignored("generic_mount_paths")), query: []string{"generic_mount_paths boolean"},
			form: apidoc.Bare, serve: h.openAPI, help: "Describes this API as an OpenAPI document."},
	}
}

// openAPI serves sys/internal/specs/openapi. Mounts are described by templates, regardless of generic_mount_paths.
func (h *specHandlers) openAPI(*call) (response, error) {
	text, err := h.spec()
	if err != nil {
		return response{}, err
	}
	return response{stream: func(w http.ResponseWriter) error {
		_, err := w.Write(text)
		return err
	}}, nil
}

// specOf returns a function that creates the OpenAPI document of a table on first use.
func specOf(table []route) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		var described []apidoc.Route
		for i := range table {
			r := &table[i]
			for _, method := range apidoc.Methods {
				if r.supports(method) {
					described = append(described, apidoc.Route{Path: r.path, Method: method, Input: r.input, Help: r.help,
						Open:  r.access == open || r.access == optionalToken,
						Probe: r.access == open, Sudo: r.access == sudo, Shape: r.shape()})
				}
			}
		}
		return apidoc.Document(described)
	})
}

// shape returns the request and the response for the OpenAPI document.
func (r *route) shape() apidoc.Shape {
	// Unless a route names its query, one that only reads or lists takes all its parameters there.
	query := r.query
	if query == nil && r.operation&^(read|list) == 0 {
		query = apidoc.QueryOf(r.input)
	}
	return apidoc.Shape{
		Body: r.body, BodyMedia: r.bodyMedia, Query: query, Output: r.output, Form: r.form, Media: r.media, Statuses: r.statuses,
	}
}

// methodVerbs has the operation for each of apidoc.Methods. PUT is not among them, because it is the same as POST.
var methodVerbs = map[string]operation{"LIST": opList, "GET": opRead, "POST": opWrite, "DELETE": opDelete, "PATCH": opPatch}

// supports reports whether the route supports one of apidoc.Methods.
func (r *route) supports(method string) bool { return r.operation&(1<<methodVerbs[method]) != 0 }

// help returns the path-help of an endpoint. It includes the parameters if the request is about this endpoint alone.
func (ep *endpoint) help(alone bool) string {
	var lines []apidoc.MethodHelp
	for _, method := range apidoc.Methods {
		if row := ep.rows[methodVerbs[method]]; row != nil {
			line := apidoc.MethodHelp{Method: method, Text: row.help}
			if alone {
				line.Fields = row.input
			}
			lines = append(lines, line)
		}
	}
	return apidoc.PathHelp(ep.path, lines)
}

// helpRoute returns the route for the help of an endpoint. As in Vault, it requires a valid token but no policy. If the route for op is
// open, so is its help.
func (ep *endpoint) helpRoute(op operation) *route {
	r := &route{path: ep.path, access: anyToken, help: ep.help(true), rootOnly: ep.rootOnly()}
	if row := ep.rows[op]; row != nil && row.access == open {
		r.access, r.where = open, row.where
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
	return slices.ContainsFunc(ep.rows[:], func(row *route) bool { return row != nil && row.rootOnly })
}

// helpResponse returns the response to a request for help.
func helpResponse(c *call) response {
	return response{unenveloped: map[string]any{"help": c.route.help, "openapi": map[string]any{}}}
}
