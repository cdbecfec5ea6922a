package httpapi

import (
	"net/http"
	"sync"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/httpapi/route"
)

// specPath is the path of the OpenAPI document.
const specPath = "sys/internal/specs/openapi"

// specHandlers serve the description of the API.
type specHandlers struct {
	spec func() ([]byte, error) // returns the OpenAPI document of the table
}

func (h *specHandlers) routes() []route.Row {
	return []route.Row{
		{Path: specPath, Operation: route.Read, Access: route.AnyToken,
			Input: field.NewTable().Harmless("generic_mount_paths"), Query: []string{"generic_mount_paths boolean"},
			Form: apidoc.Bare, Serve: h.openAPI, Help: "Describes this API as an OpenAPI document."},
	}
}

// openAPI serves sys/internal/specs/openapi. Mounts are described by templates, regardless of generic_mount_paths.
func (h *specHandlers) openAPI(route.Call) (route.Response, error) {
	text, err := h.spec()
	if err != nil {
		return route.Response{}, err
	}
	return route.Response{Stream: func(w http.ResponseWriter) error {
		_, err := w.Write(text)
		return err
	}}, nil
}

// specOf returns a function that creates the OpenAPI document of a table on first use.
func specOf(table []tableRow) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		var described []apidoc.Route
		for i := range table {
			r := &table[i]
			for _, method := range apidoc.Methods {
				if r.supports(method) {
					described = append(described, apidoc.Route{Path: r.Path, Method: method, Input: r.Input, Help: r.Help,
						Open:  r.Access == route.Open || r.Access == route.OptionalToken,
						Probe: r.Access == route.Open, Sudo: r.Access == route.Sudo, Shape: r.shape()})
				}
			}
		}
		return apidoc.Document(described)
	})
}

// shape returns the request and the response for the OpenAPI document.
func (r *tableRow) shape() apidoc.Shape {
	// Unless a route names its query, one that only reads or lists takes all its parameters there.
	query := r.Query
	if query == nil && r.Operation&^(route.Read|route.List) == 0 {
		query = apidoc.QueryOf(r.Input)
	}
	return apidoc.Shape{
		Body: r.Body, BodyMedia: r.BodyMedia, Query: query, Output: r.Output, Form: r.Form, Media: r.Media, Statuses: r.Statuses,
	}
}

// supports reports whether the route supports one of apidoc.Methods.
func (r *tableRow) supports(method string) bool { return r.Operation&(1<<methodVerbs[method]) != 0 }
