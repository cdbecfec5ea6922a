package apidoc

import (
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
)

// oneResponse is the schema of the body of a successful response. engine is the type of the mounts that return it, and "" if it does not
// depend on a mount.
type oneResponse struct {
	engine string
	schema object
}

// successStatuses returns the statuses of success for a method, in the notation of Shape.Statuses.
func (w Shape) successStatuses(method string) []string {
	switch {
	case w.Statuses != "" && method != "HEAD":
		return strings.Fields(w.Statuses)
	case method == "GET", method == "LIST", method == "HEAD", w.Output != nil, w.Form != InData:
		return []string{"200"}
	case method == "POST" && w.Body != nil && w.engine == "":
		// The 200 is for warnings. Whether an engine returns those is in its Statuses already.
		return []string{"200w", "204"}
	}
	return []string{"204"}
}

// describeResponse describes the successful response of an operation. A HEAD has the response of a GET without the body.
func (d *document) describeResponse(op *specOperation, method string, w Shape) {
	op.health = op.health || reflect.TypeOf(w.Output) == reflect.TypeFor[client.Health]()
	for _, m := range w.Media {
		if !slices.Contains(op.media, m) {
			op.media = append(op.media, m)
		}
	}

	for _, token := range w.successStatuses(method) {
		// A token is a status of three digits, which a "w" or a "b" may follow.
		status, kind := token[:3], token[3:]
		given := op.successes[status]
		switch {
		case method == "HEAD", status == "200" && w.Media != nil && w.Form != Bare && w.Output == nil:
			// There is no JSON body: the method is HEAD, or the response has only other media types.
		case kind == "w":
			given = append(given, oneResponse{w.engine, d.enveloped("Warning", onlyNull(), w)})
		case status == "200", kind == "b":
			given = append(given, oneResponse{w.engine, d.success(w)})
		}

		// A 404 with data does not rule out the usual one, for a path at which nothing exists.
		if status == "404" {
			given = append(given, oneResponse{"", refTo("ErrorBody")})
		}
		op.successes[status] = given
	}
}

// success returns the schema of a successful body.
func (d *document) success(w Shape) object {
	// Most data of engines is described by a table of fields. Other data is described by a Go type.
	if t, ok := w.Output.(namedTable); ok {
		if t.IsFreeForm() {
			return d.enveloped(t.name, object{"type": "object", "additionalProperties": object{"nullable": true}}, w)
		}
		data := d.outputRef(t.name, t.Table)
		return d.enveloped(t.name, data, w)
	}

	t := typeOf(w.Output)
	switch {
	case w.Form == Bare && t == nil:
		return object{"type": "object"}
	case w.Form == Bare:
		return d.of(t)
	case w.Form == Wrapped:
		return refTo("WrappedAnswer")
	case w.Form == NewToken:
		return d.enveloped("Auth", onlyNull(), w)
	case w.Form == AnyData, w.Form == Unwrapped:
		return d.enveloped("Any", object{"nullable": true}, w)
	case t == nil:
		return d.enveloped("Lease", onlyNull(), w)
	// A pointer is the data of a renewal, which is null for most leases.
	case t.Kind() == reflect.Pointer:
		return d.enveloped("Lease", d.of(t), w)
	}

	name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]

	// The data is never null, although the schema of a map would allow that.
	data := d.of(t)
	delete(data, "nullable")
	return d.enveloped(name, data, w)
}

// enveloped returns a reference to the schema of an envelope, which it creates on first use: name must identify data. Each type of mount
// has its own schema, so that mount_type distinguishes them.
func (d *document) enveloped(name string, data object, w Shape) object {
	if w.engine != "" && !strings.HasPrefix(strings.ToLower(name), w.engine) {
		name = strings.ToUpper(w.engine[:1]) + w.engine[1:] + name
	}
	name += "Answer"
	if _, made := d.named[name]; !made {
		d.named[name] = d.envelope(data, w)
	}
	return refTo(name)
}

// envelope returns the schema of an envelope around data. On some of Vault's paths the fields of data are also at the top
// level.
func (d *document) envelope(data object, w Shape) object {
	schema := d.structure(reflect.TypeFor[client.Envelope[any]]())
	fields := schema["properties"].(object)
	fields["data"] = data
	schema["additionalProperties"] = w.Form == AtTop || w.Form == Unwrapped

	// Apart from the forms that can contain anything, wrap_info and auth are null unless the form has them.
	switch w.Form {
	case AnyData, Unwrapped:
		return schema
	case Wrapped:
		fields["wrap_info"] = refTo("WrapInfo")
	default:
		fields["wrap_info"] = onlyNull()
	}

	fields["auth"] = onlyNull()
	if w.Form == NewToken {
		fields["auth"] = refTo("Auth")
	}
	if w.engine != "" {
		fields["mount_type"] = object{"type": "string", "enum": []string{w.engine}}
	}
	return schema
}

// body returns the schema of a request body. in is a namedTable, a value of the body's type, or nil if there is no fixed schema.
func (d *document) body(in any) object {
	if t, ok := in.(namedTable); ok {
		if t.IsFreeForm() {
			return object{"type": "object", "additionalProperties": object{"nullable": true}, "nullable": true}
		}
		if _, made := d.named[t.name+"Input"]; !made {
			d.named[t.name+"Input"] = d.input(t.Table)
		}
		return refTo(t.name + "Input")
	}

	t := typeOf(in)
	switch {
	case t == nil:
		return object{"type": "object", "nullable": true}
	case t.Kind() != reflect.Struct:
		return nullable(d.of(t))
	}

	name := inputName(t)
	if _, made := d.named[name]; !made {
		d.named[name] = d.request(t)
	}
	return refTo(name)
}

// inputName returns the name of the schema of a request body of this type.
func inputName(t reflect.Type) string {
	name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
	if !strings.HasSuffix(name, "Request") && !strings.HasSuffix(name, "Input") {
		name += "Input"
	}
	return name
}

// addDescriptions adds the descriptions from a table of fields to the parameters in the schema of a body. Routes that share
// a schema have the same descriptions; the first one is used.
func (d *document) addDescriptions(fields *field.Table, in any) {
	t := typeOf(in)
	if t == nil || t.Kind() != reflect.Struct {
		return
	}

	// There is no such schema if no write has this body, or if the body is a namedTable, whose schema has its descriptions already.
	schema, ok := d.named[inputName(t)].(object)
	if !ok {
		return
	}

	properties := schema["properties"].(object)
	for _, f := range fields.Fields() {
		property, ok := properties[f.Name].(object)
		switch {
		case !ok:
		case property["description"] == durationText:
			property["description"] = f.Help + " " + durationText
		case property["description"] == nil:
			property["description"] = f.Help
		}
	}
}

// responsesOf returns the responses of an operation.
func (d *document) responsesOf(op *specOperation) object {
	out := object{}
	for status, bodies := range op.successes {
		response := object{"description": successTexts[status], "headers": headersOf(status)}
		content := contentOf(op.media...)
		if len(bodies) > 0 {
			content["application/json"] = object{"schema": combineBodies(bodies)}
		}
		if len(content) > 0 && op.method != "head" && status != "204" {
			response["content"] = content
		}
		out[status] = response
	}

	// Any operation may be redirected, or fail.
	for status, name := range map[string]string{"307": "Redirect", "429": "Busy", "503": "Unavailable", "default": "Failed"} {
		out[status] = object{"$ref": "#/components/responses/" + name}
	}

	// The health check reports the node's condition with these statuses too. The responses to a HEAD have no body.
	if op.health {
		health := object{"description": "The node's health, which is also reflected in the status code; " +
			"or errors.", "headers": headersOf("default")}
		if op.method != "head" {
			health["content"] = jsonOf(anyOf([]object{refTo("Health"), refTo("ErrorBody")}))
		}
		out["429"], out["503"], out["default"] = health, health, health
	} else if op.method == "head" {
		for _, status := range []string{"429", "503", "default"} {
			out[status] = object{"description": "It failed.", "headers": headersOf("default")}
		}
	}
	return out
}

// successTexts maps the statuses of success to their descriptions.
var successTexts = map[string]string{
	"200": "Done.",
	"202": "Started. X-Leasehold-Job contains the ID of the job, if there is one.",
	"204": "Done. There is no data.",
	"404": "Data about something that no longer exists; or errors.",
}

// combineBodies combines the schemas of several responses, with the type of the mount as the discriminator if possible.
func combineBodies(bodies []oneResponse) object {
	var list []object
	mapping := object{}
	for _, b := range bodies {
		if !slices.ContainsFunc(list, func(o object) bool { return reflect.DeepEqual(o, b.schema) }) {
			list = append(list, b.schema)
			if b.engine != "" {
				mapping[b.engine] = b.schema["$ref"]
			}
		}
	}

	// mount_type tells the schemas apart only if each belongs to a different type of mount.
	if len(list) > 1 && len(mapping) == len(list) {
		return object{"oneOf": list, "discriminator": object{"propertyName": "mount_type", "mapping": mapping}}
	}
	return anyOf(list)
}

// anyOf returns a schema that allows each of several schemas. Duplicates are left out.
func anyOf(list []object) object {
	var each []object
	for _, o := range list {
		if !slices.ContainsFunc(each, func(there object) bool { return reflect.DeepEqual(there, o) }) {
			each = append(each, o)
		}
	}
	if len(each) == 1 {
		return each[0]
	}
	return object{"anyOf": each}
}

// commonResponses returns the responses for errors and redirects, to which the operations refer.
func (d *document) commonResponses() object {
	failure := jsonOf(refTo("ErrorBody"))
	later := headersOf("default")
	later["Retry-After"] = object{"$ref": "#/components/headers/RetryAfter"}

	return object{
		"Failed": object{
			"description": "The request failed. The errors give the reasons.", "headers": headersOf("default"), "content": failure,
		},
		"Busy": object{"description": "Too many requests: try again later.", "headers": later, "content": failure},
		"Unavailable": object{"description": "There is no leader, or this node is shutting down. Nothing was changed: try again later.",
			"headers": later, "content": failure},
		"Redirect": object{"description": "The leader serves the request, or the path has another form: repeat the request at Location.",
			"headers": object{"Location": object{"required": true, "schema": object{"type": "string"}}}},
	}
}

// commonHeaders returns the definitions of the headers, to which the responses refer.
func commonHeaders() object {
	return object{
		"Index": object{"description": "The index of the state that the response was read from. " +
			"A request with this header is not served from an older state.",
			"required": true, "schema": object{"type": "integer", "minimum": 0}},
		"RequestID": object{
			"description": "The ID of the request in logs and audit records.", "required": true, "schema": object{"type": "string"},
		},
		"ErrorCode": object{"description": "Identifies some errors for programs.", "schema": object{"type": "string"}},
		"Subcode":   object{"description": "Identifies special cases of some error codes.", "schema": object{"type": "string"}},
		"Hint":      object{"description": "What to do about some errors, for people.", "schema": object{"type": "string"}},
		"NoStore":   object{"required": true, "schema": object{"type": "string", "enum": []string{"no-store"}}},
		"Job": object{
			"description": "The ID of the revocation job that was started.", "schema": object{"type": "integer", "minimum": 1},
		},
		"RetryAfter": object{
			"description": "The number of seconds to wait.", "required": true, "schema": object{"type": "integer", "minimum": 1},
		},
	}
}

// headersOf returns the headers of a successful response with this status, or those of an error for "default".
func headersOf(status string) object {
	headers := object{"X-Vault-Index": object{"$ref": "#/components/headers/Index"},
		"Cache-Control":          object{"$ref": "#/components/headers/NoStore"},
		"X-Leasehold-Request-Id": object{"$ref": "#/components/headers/RequestID"}}
	if status != "default" {
		headers[client.JobHeader] = object{"$ref": "#/components/headers/Job"}
	} else {
		headers[client.ErrorCodeHeader] = object{"$ref": "#/components/headers/ErrorCode"}
		headers[client.SubcodeHeader] = object{"$ref": "#/components/headers/Subcode"}
		headers[client.HintHeader] = object{"$ref": "#/components/headers/Hint"}
	}
	return headers
}

// jsonOf returns the content of a JSON body with this schema.
func jsonOf(schema object) object { return object{"application/json": object{"schema": schema}} }

// contentOf returns the content of a body that has one of these media types, and is not described as JSON.
func contentOf(media ...string) object {
	content := object{}
	for _, m := range media {
		kind := object{"type": "string", "format": "binary"}
		if strings.HasPrefix(m, "text/") {
			kind = object{"type": "string"}
		}
		content[m] = object{"schema": kind}
	}
	return content
}

// typeOf returns the type of a value, nil for nil.
func typeOf(v any) reflect.Type {
	if v == nil {
		return nil
	}
	return reflect.TypeOf(v)
}

// refTo returns a reference to the schema with this name.
func refTo(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// onlyNull returns the schema of a value that is always null.
func onlyNull() object { return object{"nullable": true, "enum": []any{nil}} }
