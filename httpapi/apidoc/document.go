// Package apidoc describes the HTTP API, as an OpenAPI document (Document) and as the texts of path-help (PathHelp, EngineHelp). Its
// sources are the rows of the route table, which the caller passes in, and the routes of all engines. Schemas are derived from Go types and
// from tables of fields.
package apidoc

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
)

// Route is one method of a path in the API's route table.
type Route struct {
	Path   string // after /v1/; a name in braces matches one or more segments
	Method string
	Input  *field.Table // the parameters
	Help   string       // one line, for users
	Open   bool         // it requires no token
	Probe  bool         // it also supports HEAD
	Sudo   bool         // it requires the capability sudo
	Shape
}

// Shape describes the request and the response of a route.
type Shape struct {
	Body      any      // a value of the body's type; nil if there is no body or no fixed schema
	BodyMedia string   // media type of a body that is not JSON
	Query     []string // query parameters, each as "name type"
	Output    any      // a value of the type of data, or of the whole body if Form is Bare; nil if there is no data
	Form      Form     // where the response has Output
	Media     []string // media types of a response that is not, or not always, JSON
	// Statuses are the statuses of success, unless the other fields imply them. A "w" after a status means that it has a body only
	// for warnings, a "b" that it has a body although the status does not suggest one.
	Statuses string
	engine   string // type of the mounts that return this response; "" if all return the same
}

// Form is the form of a successful response.
type Form uint8

// These are the forms of a response.
const (
	InData    Form = iota // Output is in the envelope's data
	AtTop                 // the same, and its fields are also at the top level
	Bare                  // Output is the whole body, without an envelope
	AnyData               // the envelope's data has no fixed schema
	NewToken              // the envelope has a created or renewed token
	Wrapped               // the response is always wrapped
	Unwrapped             // any response that was wrapped before
)

// Document returns the OpenAPI document of the given routes and of those of all engines.
func Document(routes []Route) ([]byte, error) {
	d := newDocument()
	for i := range routes {
		d.route(&routes[i])
	}
	for _, route := range engineRoutes() {
		d.engine(&route)
	}
	d.finish()

	return json.MarshalIndent(object{
		"openapi": "3.0.3",
		"info": object{"title": "Leasehold", "version": "1", "description": specText,
			"license": object{"name": "see LICENSE"}},
		"servers":  []any{object{"url": "/v1"}},
		"security": []any{object{"token": []string{}}},
		"paths":    d.paths,
		"components": object{
			"schemas": d.named, "responses": d.commonResponses(), "headers": commonHeaders(),
			"securitySchemes": object{"token": object{"type": "apiKey", "in": "header", "name": "X-Vault-Token"}}},
	}, "", "  ")
}

const specText = "Leases, tokens and expiring credentials, compatible with Vault's API.\n\nPUT is the same as POST. " +
	"Vault's own document lists only POST. This one also lists PUT, because the stock command line and the Go clients send it, " +
	"and tools that validate traffic against this document must accept it.\n\nThe method LIST, which OpenAPI 3.0 cannot express, " +
	"is the same as GET with list=true. With scan=true instead, a list of namespaces or of the paths below a mount is recursive.\n\n" +
	"With the header X-Vault-Wrap-TTL, any response whose body is an envelope becomes a WrappedAnswer. " +
	"With help=1 in the query of a GET, the response is a Help. A parameter of a path below sys/, and {path} anywhere, " +
	"may contain slashes. {mount_path} is where an engine or an auth method was enabled; " +
	"mount_type distinguishes the schemas that depend on its type, and x-leasehold-mounts lists the types that support an operation, " +
	"with the statuses that mean success for each."

// document is an OpenAPI document under construction.
type document struct {
	schemas
	paths object // the paths of the document, which finish fills in
	// operations contains the description of each operation by path and method. Several types of mount, or a list and a
	// read, may share an operation.
	operations map[string]*specOperation
}

// specOperation is the description of one operation.
type specOperation struct {
	path, method string       // the method is in lower case
	helps, tags  []string     // the help texts and the tags of all routes that share the operation
	query        []string     // query parameters, each as "name type"
	fields       *field.Table // the known parameters
	bodies       []object     // the schemas of the request body, one for each route

	bodyMedia    string                   // media type of a body that is not JSON
	successes    map[string][]oneResponse // successful responses by status; an empty list means that there is no body
	media        []string                 // media types of a response that is not, or not always, JSON
	health       bool                     // it is the health check, whose error responses may have the same body as a success
	lists, reads bool                     // whether it is used with list=true, and without
	open, sudo   bool                     // whether it requires no token, and whether it requires sudo

	// mounts contains the statuses of success by engineRoute.engine and method. It is empty for routes outside mounts.
	mounts map[string]map[string][]string
}

// newDocument returns a document that has only the schemas which any operation may need.
func newDocument() *document {
	d := &document{schemas: schemas{named: object{}}, paths: object{}, operations: make(map[string]*specOperation)}
	d.ref(reflect.TypeFor[client.ErrorBody]())
	d.named["Help"] = object{"type": "object", "required": []string{"help", "openapi"}, "additionalProperties": false,
		"properties": object{"help": object{"type": "string", "minLength": 1}, "openapi": object{"type": "object"}}}
	d.named["WrappedAnswer"] = d.envelope(onlyNull(), Shape{Form: Wrapped})
	return d
}

// route adds a route of the route table.
func (d *document) route(r *Route) {
	// A table of fields with a name describes the body, unless the route has a type for that.
	if r.Body == nil && r.Input.Schema() != "" {
		r.Body = namedTable{r.Input.Schema(), r.Input}
	}

	op := d.add(r.Path, r.Method, strings.Split(r.Path, "/")[0], r.Help, r.Shape)
	op.open, op.sudo = r.Open, r.Sudo
	op.fields = r.Input
	d.addDescriptions(r.Input, r.Body)

	if r.Probe && r.Method == "GET" {
		head := d.add(r.Path, "HEAD", op.tags[0], r.Help, r.Shape)
		head.open = true
	}
}

// engine adds a route of an engine. Engines that have the same path and method share one operation.
func (d *document) engine(e *engineRoute) {
	path := "{mount_path}"
	if e.auth {
		path = "auth/{mount_path}"
	}
	if e.path != "" {
		path += "/" + e.path
	}

	w, method := e.Shape, e.method
	w.engine = e.mountType
	op := d.add(path, method, e.engine, e.help, w)
	op.open = op.open || e.login

	if op.mounts == nil {
		op.mounts = make(map[string]map[string][]string)
	}
	if op.mounts[e.engine] == nil {
		op.mounts[e.engine] = make(map[string][]string)
	}

	// The first three characters are the status, without the letter that may follow it.
	for _, token := range w.successStatuses(method) {
		op.mounts[e.engine][method] = append(op.mounts[e.engine][method], token[:3])
	}
}

// add adds a route to the description of an operation, which it creates on first use and returns. A list is a GET with list=true.
func (d *document) add(path, method, tag, help string, w Shape) *specOperation {
	key := strings.ToLower(method)
	if method == "LIST" {
		key = "get"
	}

	op := d.operations[key+" "+path]
	if op == nil {
		op = &specOperation{path: path, method: key, successes: make(map[string][]oneResponse)}
		d.operations[key+" "+path] = op
	}

	// Several routes may share the operation, and what they have in common is listed once.
	if !slices.Contains(op.helps, help) {
		op.helps = append(op.helps, help)
	}
	if !slices.Contains(op.tags, tag) {
		op.tags = append(op.tags, tag)
	}
	op.lists, op.reads = op.lists || method == "LIST", op.reads || method == "GET"
	for _, q := range w.Query {
		if !slices.Contains(op.query, q) {
			op.query = append(op.query, q)
		}
	}

	if method == "POST" || method == "PATCH" {
		op.bodyMedia = w.BodyMedia
		op.bodies = append(op.bodies, d.body(w.Body))
	}
	d.describeResponse(op, method, w)
	return op
}

// finish writes all operations to the document. Each POST is also written as a PUT.
func (d *document) finish() {
	for _, op := range d.operations {
		d.write(op, op.method)
		if op.method == "post" {
			d.write(op, "put")
		}
	}
}

// write writes an operation to the document under one method.
func (d *document) write(op *specOperation, method string) {
	// The parameters in the path are written once, with the first operation of the path.
	item, _ := d.paths["/"+op.path].(object)
	if item == nil {
		item = object{}
		d.paths["/"+op.path] = item
		var params []any
		for _, part := range strings.Split(op.path, "{")[1:] {
			name, _, _ := strings.Cut(part, "}")
			params = append(params, object{"name": name, "in": "path", "required": true, "schema": object{"type": "string"}})
		}
		if params != nil {
			item["parameters"] = params
		}
	}

	out := object{
		"summary": strings.Join(op.helps, " "), "tags": op.tags, "responses": d.responsesOf(op),
		"operationId": method + "-" + strings.NewReplacer("/", "-", "{", "", "}", "").Replace(op.path),
	}
	if params := op.parameters(); params != nil {
		out["parameters"] = params
	}

	switch {
	case op.bodyMedia != "":
		out["requestBody"] = object{"content": contentOf(op.bodyMedia)}
	case op.bodies != nil:
		out["requestBody"] = object{"content": jsonOf(anyOf(op.bodies))}
	}

	// An empty list overrides the document's default, which requires a token.
	if op.open {
		out["security"] = []any{}
	}
	if op.sudo {
		out["x-vault-sudo"] = true
	}
	if op.mounts != nil {
		out["x-leasehold-mounts"] = op.mounts
	}
	item[method] = out
}

// parameters returns the descriptions of an operation's query parameters.
func (op *specOperation) parameters() []any {
	var params []any
	for _, p := range op.query {
		name, kind, _ := strings.Cut(p, " ")
		param := object{"name": name, "in": "query", "schema": object{"type": kind}}
		if f := op.fields.Find(name); f != nil {
			param["description"] = f.Help
		}
		params = append(params, param)
	}

	// If the path cannot be read, its GET is only valid with list=true.
	if op.lists {
		params = append(params, object{"name": "list", "in": "query", "required": !op.reads, "schema": object{"type": "boolean"},
			"description": "True for a list."})
	}
	return params
}
