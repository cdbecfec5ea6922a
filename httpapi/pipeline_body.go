package httpapi

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxBody is the maximum size of a body, in bytes (T21).
const maxBody = 1 << 20

// maxBatchBody takes the place of maxBody for a batch of requests.
const maxBatchBody = 4 << 20

// decodePrefix begins Vault's errors about a body.
const decodePrefix = "failed to decode JSON input: "

// firstRead is the initial size of the buffer for a body, in bytes.
const firstRead = 16 << 10

func errBodySize(limit int64) error {
	return lease.Errorf(lease.TooLarge, "the body is larger than %d bytes: send less", limit)
}

// readBody reads the whole body, up to the limit, unless the route takes it as a stream. Later steps parse it, or forward it to the leader.
// charge is that of readAtMost.
func (c *call) readBody(charge func(more int) error) error {
	// An item has no body of its own: batchItem.read has taken its parameters from the batch.
	if c.item != nil {
		return nil
	}

	// A body that may be larger than memory is left to its handler.
	if c.route != nil && c.route.Stream && c.op == route.OpWrite {
		c.streamed = &streamedBody{ReadCloser: c.r.Body}
		c.r.Body = c.streamed
		return nil
	}

	if c.r.Body == nil || c.r.Body == http.NoBody || c.r.ContentLength == 0 {
		return nil
	}

	limit := int64(maxBody)
	if c.sendsBatch() {
		limit = maxBatchBody
	}
	if c.r.ContentLength > limit {
		return errBodySize(limit)
	}

	// The length may be unknown. One byte beyond the limit then shows that the body is too large.
	var err error
	c.body, err = readAtMost(c.r.Body, c.r.ContentLength, limit+1, charge)
	if err == errBodyBudget {
		return err
	}
	if err != nil {
		return lease.Errorf(lease.Invalid, "the body could not be read completely")
	}

	if int64(len(c.body)) > limit {
		return errBodySize(limit)
	}
	return nil
}

// sendsBatch reports whether the body of a call is a batch of requests.
func (c *call) sendsBatch() bool { return c.isBatch() && c.op == route.OpWrite }

// readAtMost reads a body up to limit bytes. announced is its length, -1 if that is unknown. Beyond firstRead, the buffer grows with
// the received data, since a client can announce any length. charge, unless it is nil, is asked before the buffer grows by more bytes, and
// its error ends the read.
func readAtMost(body io.Reader, announced, limit int64, charge func(more int) error) ([]byte, error) {
	// A small body of known length gets a buffer of exactly that size.
	if announced > 0 && announced <= firstRead {
		text := make([]byte, announced)
		_, err := io.ReadFull(body, text)
		return text, err
	}

	// One byte beyond the announced length leaves room for the read that sees the end.
	capacity := int64(bytes.MinRead)
	if announced > 0 {
		capacity = firstRead
		limit = min(limit, announced+1)
	}

	text := make([]byte, 0, min(capacity, limit))
	for int64(len(text)) < limit {
		if len(text) == cap(text) {
			capacity = min(2*capacity, limit)
			if charge != nil && capacity > firstRead {
				if err := charge(int(capacity) - len(text)); err != nil {
					return nil, err
				}
			}
			text = append(make([]byte, 0, capacity), text...)
		}

		n, err := body.Read(text[len(text):cap(text)])
		text = text[:len(text)+n]
		if err == io.EOF {
			break
		}
		if err != nil {
			return text, err
		}
	}
	return text, nil
}

// readParams decodes the parameters: from the body for writes, from the query for reads, and from both for a deletion. If the route table
// allows it, a read can have a body too, since Vault's own documentation uses `curl -X GET -d`, and a write can have a query.
func (c *call) readParams() error {
	// The handler of a batch splits the body itself, and each item has decoded its own part.
	if c.item != nil || c.sendsBatch() {
		return nil
	}

	if err := c.readAllParams(); err != nil {
		return err
	}

	// A token in the path counts only if the parameters name none.
	if c.pathToken != "" && (c.params["token"] == nil || c.params["token"] == "") {
		c.params = maps.Clone(c.params)
		if c.params == nil {
			c.params = make(map[string]any)
		}
		c.params["token"] = c.pathToken
	}
	return nil
}

// readAllParams takes the parameters from the query, from the body, or from both.
func (c *call) readAllParams() error {
	writes := c.op.SendsData()
	takesBody := c.op == route.OpDelete || (c.route != nil && c.route.BodyOnRead)
	if !writes && (!takesBody || len(c.body) == 0) {
		if c.query != nil {
			c.params = formParams(c.query)
		}
		return nil
	}

	if err := c.bodyParams(c.mount != nil && c.engines.StoresData(c.mount, c.pathInMount)); err != nil {
		return err
	}
	if c.query == nil || c.route == nil {
		return nil
	}

	if !writes || c.route.QueryOnWrite {
		return c.addQuery(c.query)
	}

	// Other writes take only preview and sync from the query.
	if c.route.Preview != nil && c.query.Has("preview") {
		if err := c.addQuery(url.Values{"preview": c.query["preview"]}); err != nil {
			return err
		}
	}
	return c.addSync()
}

// addQuery adds parameters of the query to those of the body. Policies, the audit log and the handler all get the result. If both
// have a parameter, the query counts for a read, as in Vault; for a call that changes something they must agree.
func (c *call) addQuery(query url.Values) error {
	fromQuery := formParams(query)
	fields := c.fields()
	mustAgree := c.refusesExtras()

	for _, name := range slices.Sorted(maps.Keys(fromQuery)) {
		value := fromQuery[name]

		// The values are compared as the field reads them, so that true in JSON agrees with "true" in the query.
		fromBody, inBoth := c.params[name]
		if inBoth && mustAgree && !reflect.DeepEqual(fields.Value(name, fromBody), fields.Value(name, value)) {
			return lease.Invalidf("nothing was done: %q has one value in the query and another in the body: send it once",
				field.CleanText(name))
		}

		if c.params == nil {
			c.params = make(map[string]any)
		}
		c.params[name] = value

		// The body no longer has all parameters, so the audit log must not record it in their place.
		c.isJSON = false
	}
	return nil
}

// bodyParams decodes the body, which is a form or a JSON object. storedAsIs means that it is a user's data, whose strings in JSON must not
// change.
func (q *request) bodyParams(storedAsIs bool) error {
	if len(q.body) == 0 {
		q.params = nil
		return nil
	}

	// The body may be in UTF-16, or begin with a byte-order mark.
	body, err := charset.Decode(q.body)
	if err != nil {
		return lease.Errorf(lease.Invalid, decodePrefix+"the body %s", err)
	}
	q.body = body

	if isForm(q.r.Header.Get("Content-Type"), q.body) {
		return q.decodeForm()
	}

	decode := jsoncodec.DecodeParameters
	if storedAsIs {
		decode = jsoncodec.DecodeObject
	}
	params, err := decode(q.body)
	if err != nil {
		return decodeError(err)
	}
	q.params = params
	q.isJSON = true
	return nil
}

// decodeForm takes the parameters from a body that is a form.
func (q *request) decodeForm() error {
	values, err := url.ParseQuery(string(q.body))
	if err != nil {
		return lease.Errorf(lease.Invalid, "error parsing form data: the body is not a form").WithHint(hintOfBody)
	}
	if err := boundForm(values); err != nil {
		return err
	}

	// curl announces a form for all data. A name with these characters is JSON after a comment or a code fence, whose parameters
	// would be lost if it were read as a form.
	for name := range values {
		if strings.ContainsAny(name, "{\"\r\n") {
			return lease.Errorf(lease.Invalid, "error parsing form data: the body is neither a form nor a JSON object: "+
				"send the object with nothing before it").WithHint(hintOfBody)
		}
	}

	q.params = formParams(values)
	return nil
}

// CheckBody returns why a JSON body would be refused: it exceeds the limits of a request, or is not an object. The error contains none of
// its values.
func CheckBody(body []byte) error {
	if len(body) > maxBody {
		return lease.Errorf(lease.TooLarge, "%d bytes as a request, at most %d are allowed", len(body), maxBody)
	}
	_, err := jsoncodec.DecodeObject(body)
	return err
}

// isForm reports whether a body is a form. Like Vault, it also looks at the body's first character, because curl's -d announces a form for
// all data, including JSON.
func isForm(contentType string, body []byte) bool {
	if contentType == "" {
		return false
	}
	kind, _, err := mime.ParseMediaType(contentType)
	if err != nil || kind != "application/x-www-form-urlencoded" {
		return false
	}

	body = bytes.TrimLeft(body, " \t\r\n")
	return len(body) > 0 && body[0] != '{' && body[0] != '['
}

// boundForm returns an error if a form or a query exceeds the limit on the strings of a JSON body. Each name and each value counts as one.
func boundForm(values url.Values) error {
	count := 0
	for _, list := range values {
		count += 1 + len(list)
	}

	if count > jsoncodec.MaxStrings {
		return lease.Errorf(lease.TooLarge, "more than %d parameters", jsoncodec.MaxStrings/2)
	}
	return nil
}

// controls are query parameters that control the request itself. They are not passed to handlers.
var controls = map[string]bool{"list": true, "scan": true, "help": true, "consistency": true}

// formParams converts a query or form to parameters, without the controls. A repeated name becomes a list. It removes a leading byte-order
// mark from each value, also in values itself.
func formParams(values url.Values) map[string]any {
	params := make(map[string]any, len(values))
	for name, list := range values {
		for i, v := range list {
			list[i] = strings.TrimPrefix(v, charset.Mark)
		}

		switch {
		case controls[name]:
		case len(list) == 1:
			params[name] = list[0]
		default:
			several := make([]any, len(list))
			for i, v := range list {
				several[i] = v
			}
			params[name] = several
		}
	}
	return params
}

var errQuery = errors.New("the query string cannot be read")

// readQuery parses the query string into q.query, which stays nil if there is none.
func (q *request) readQuery() error {
	if q.r.URL.RawQuery == "" {
		return nil
	}

	values, err := url.ParseQuery(q.r.URL.RawQuery)
	if err != nil {
		return lease.Errorf(lease.Invalid, "%s", errQuery)
	}
	if err := boundForm(values); err != nil {
		return err
	}

	q.query = values
	return nil
}
