package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"
)

const (
	maxFaults = 25   // the most faults that are reported in full
	maxShown  = 1500 // bytes of a body in a report
)

// Contract compares the responses that pass through taps with the OpenAPI document that the nodes themselves serve: status,
// headers, content type and body. It also records which parts of the document were seen.
//
// It needs only the document and the traffic. It learns the type of each mount from the requests that enable, move and upgrade mounts.
type Contract struct {
	doc       *openapi3.T
	templates []*template // the paths of doc, in the order in which they are tried

	mu         sync.Mutex           // guards the fields below
	mounts     map[string]string    // the types of mounts by full path, with the namespace and without leading and trailing slashes
	checked    int                  // number of responses that were checked
	outside    int                  // responses to paths outside of the API
	seen       map[seenKey]struct{} // the operations and statuses of the responses that matched the document
	faults     []string             // the descriptions of responses that did not match it
	reported   map[string]bool      // the operations, statuses and errors in faults; each combination is reported once
	unreported int                  // number of faults that were repeats, or beyond maxFaults
}

// seenKey is an operation with a status. engine is the type of the mount, for a path below a mount.
type seenKey struct {
	method, path, engine string
	status               int
}

// operation returns the name of the operation, such as "POST /{mount_path}/roles/{name} (database)".
func (k seenKey) operation() string {
	if k.engine == "" {
		return k.method + " " + k.path
	}
	return k.method + " " + k.path + " (" + k.engine + ")"
}

// load reads the document from a node.
func (c *Contract) load(address, token string) error {
	req, err := http.NewRequest(http.MethodGet, address+"/v1/sys/internal/specs/openapi", nil)
	if err != nil {
		return err
	}
	req.Header.Set("X-Vault-Token", token)

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the OpenAPI document: got %s from %s", resp.Status, address)
	}

	doc, err := openapi3.NewLoader().LoadFromIoReader(resp.Body)
	if err != nil {
		return fmt.Errorf("read the OpenAPI document: %w", err)
	}
	if err := doc.Validate(context.Background()); err != nil {
		return fmt.Errorf("the OpenAPI document: %w", err)
	}
	c.use(doc)
	return nil
}

// use sets the document that responses are compared with.
func (c *Contract) use(doc *openapi3.T) {
	c.doc, c.templates = doc, templatesOf(doc)
	c.mounts, c.seen, c.reported = make(map[string]string), make(map[seenKey]struct{}), make(map[string]bool)
}

// judge compares one response with the document and records the result.
func (c *Contract) judge(x *exchange) {
	if !strings.HasPrefix(x.request.URL.Path, "/v1/") {
		c.mu.Lock()
		c.outside++
		c.mu.Unlock()
		return
	}

	at := c.place(x)
	err := c.check(x, at)
	c.learn(x, at)
	key := seenKey{method: at.method, status: x.status, engine: at.engine}
	if at.template != nil {
		key.path = at.template.path
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.checked++
	if at.operation != nil && err == nil {
		c.seen[key] = struct{}{}
	}
	if err == nil {
		return
	}

	// The same fault is described only once, and the others are only counted.
	kind := fmt.Sprint(key, err)
	if c.reported[kind] || len(c.faults) == maxFaults {
		c.unreported++
		return
	}
	c.reported[kind] = true
	c.faults = append(c.faults, fmt.Sprintf("%s %s (%s): %d is not what the document says: %v\n\t%s", x.request.Method,
		x.request.URL.RequestURI(), key.operation(), x.status, err, cut(x.body)))
}

// cut returns a body for a report, shortened to maxShown bytes.
func cut(body []byte) string {
	if len(body) > maxShown {
		return string(body[:maxShown]) + " …"
	}
	return strings.TrimSpace(string(body))
}

// check returns what is wrong with a response, or nil.
func (c *Contract) check(x *exchange, at place) error {
	if x.long {
		return errors.New("it is too long to be checked")
	}

	// These responses are not described by an operation of the document: help, wrapped responses, and those to unknown paths and methods.
	query := x.request.URL.Query()
	help, _ := strconv.ParseBool(query.Get("help"))
	switch {
	case (help || x.request.Method == "HELP") && x.status == http.StatusOK:
		return c.body(x, c.doc.Components.Schemas["Help"])
	case at.operation == nil && x.status == http.StatusTemporaryRedirect:
		return checkResponse(x, c.doc.Components.Responses["Redirect"].Value)
	case at.operation == nil && x.status < 400:
		return errors.New("the document has no such operation")
	case at.operation == nil && at.engine == "kv-v2" && x.status == http.StatusNotFound && strings.Contains(string(x.body),
		`"warnings":["`):
		// The request has used a path of kv version 1, and the response names the right path in a warning.
		return c.body(x, c.doc.Components.Schemas["AnyAnswer"])
	case at.operation == nil:
		return c.refusal(x)
	case x.request.Header.Get("X-Vault-Wrap-Ttl") != "" && x.status == http.StatusOK && isWrapped(x.body):
		return c.body(x, c.doc.Components.Schemas["WrappedAnswer"])
	}

	// A status that the operation does not list falls under its default response. If that describes a failure, the status must be one.
	response := at.operation.Responses.Status(x.status)
	if response == nil {
		if response = at.operation.Responses.Default(); x.status < 400 && strings.HasSuffix(response.Ref, "/Failed") {
			return errors.New("the document does not have the status")
		}
	}

	// Several types of mounts share an operation, and each has its own statuses of success.
	if x.status < 300 && at.engine != "" && !slices.Contains(mountsOf(at.operation)[at.engine][at.method], strconv.Itoa(x.status)) {
		return fmt.Errorf("the document does not have the status for a mount of type %s", at.engine)
	}
	return checkResponse(x, response.Value)
}

// isWrapped reports whether a response has a wrap_info.
func isWrapped(body []byte) bool {
	var envelope struct {
		WrapInfo json.RawMessage `json:"wrap_info"`
	}
	return json.Unmarshal(body, &envelope) == nil && len(envelope.WrapInfo) > 0 && string(envelope.WrapInfo) != "null"
}

// refusal checks an error response to a path or a method that does not exist.
func (c *Contract) refusal(x *exchange) error {
	// The response to HEAD has no body to check.
	if x.request.Method == http.MethodHead {
		return nil
	}

	name := "Failed"
	switch x.status {
	case http.StatusTooManyRequests:
		name = "Busy"
	case http.StatusServiceUnavailable:
		name = "Unavailable"
	}
	return checkResponse(x, c.doc.Components.Responses[name].Value)
}

// body checks a body against a schema.
func (c *Contract) body(x *exchange, schema *openapi3.SchemaRef) error {
	if !x.isJSON {
		return fmt.Errorf("its type is %q, want JSON", x.header.Get("Content-Type"))
	}
	return checkJSON(x.body, schema.Value)
}

// checkResponse checks the headers, the content type and, if it is JSON, the body of a response against its description.
func checkResponse(x *exchange, response *openapi3.Response) error {
	for name, header := range response.Headers {
		if err := checkHeader(x.header.Get(name), header.Value); err != nil {
			return fmt.Errorf("header %s: %w", name, err)
		}
	}

	switch {
	case x.request.Method == http.MethodHead:
		return nil
	case len(response.Content) == 0 && len(x.body) > 0:
		return errors.New("there is a body, and none in the document")
	case len(response.Content) == 0:
		return nil
	}

	content := response.Content.Get(x.header.Get("Content-Type"))
	switch {
	case content == nil:
		return fmt.Errorf("its type is %q, which the document does not have", x.header.Get("Content-Type"))
	case !x.isJSON:
		return nil
	case len(x.body) == 0:
		return errors.New("there is no body")
	}
	return checkJSON(x.body, content.Schema.Value)
}

// checkHeader checks the value of a header, "" if it is missing, against its description.
func checkHeader(value string, header *openapi3.Header) error {
	if value == "" {
		if header.Required {
			return errors.New("it is missing")
		}
		return nil
	}

	// The schema validates JSON values, in which a number is a float64.
	var typed any = value
	if header.Schema.Value.Type.Is("integer") {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return err
		}
		typed = float64(n)
	}
	return header.Schema.Value.VisitJSON(typed, brief)
}

// brief leaves the schema and the value out of error messages. A report shows the body anyway, and the schema is in the document.
var brief = openapi3.DisableSchemaErrorDetails()

func checkJSON(body []byte, schema *openapi3.Schema) error {
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		return err
	}
	return schema.VisitJSON(value, brief)
}

// Faults returns the responses that do not match the document.
func (c *Contract) Faults() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := slices.Clone(c.faults)
	if c.unreported > 0 {
		list = append(list, fmt.Sprintf("and %d others", c.unreported))
	}
	return list
}

// Unseen returns the operations of the document that never succeeded. exempt names those that need not be seen, each with the
// reason. Unseen also returns the names in exempt that are not in the document.
func (c *Contract) Unseen(exempt map[string]string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	done := make(map[string]bool)
	for k := range c.seen {
		if k.status < 300 {
			done[k.operation()] = true
		}
	}

	var missing []string
	all := c.operations()
	for name := range all {
		if !done[name] && exempt[name] == "" {
			missing = append(missing, "no success was seen of "+name)
		}
	}
	for name := range exempt {
		if all[name] == nil {
			missing = append(missing, name+" is exempt from being seen, and the document does not have it")
		}
	}
	slices.Sort(missing)
	return missing
}

// Summary returns how much of the document was seen, and lists the operations and statuses of success that were not.
func (c *Contract) Summary() string {
	c.mu.Lock()
	defer c.mu.Unlock()

	type operationStatus struct{ operation, status string }
	seen := make(map[operationStatus]bool)
	for k := range c.seen {
		seen[operationStatus{k.operation(), strconv.Itoa(k.status)}] = true
	}

	var never []string
	documented, ops := 0, c.operations()
	for _, name := range slices.Sorted(maps.Keys(ops)) {
		for _, status := range ops[name] {
			documented++
			if !seen[operationStatus{name, status}] {
				never = append(never, name+": "+status)
			}
		}
	}

	return fmt.Sprintf("OpenAPI: %d answers judged, %d outside the API; of %d operations with %d statuses of success %d were seen. "+
		"Never seen:\n\t%s",
		c.checked, c.outside, len(ops), documented, documented-len(never), strings.Join(never, "\n\t"))
}
