package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
)

// response is the result of a handler.
type response struct {
	status int // 0 means 200 with a body and 204 without one

	// These are the fields of the envelope, in the form of client.Envelope.
	data          any
	leaseID       string
	renewable     bool
	leaseDuration int64  // in seconds
	tokenTTL      *int64 // in seconds; nil unless the lease ends with its token
	warnings      []string
	auth          *client.Auth
	mountType     string
	// accessor identifies a secret in data, for the description of the response if it is wrapped.
	accessor string
	// topLevel means that the keys of data are also at the top level, as on a few of Vault's paths.
	topLevel bool
	// enveloped means that there is an envelope even if all of it is empty.
	enveloped bool

	encoded []byte // the encoded data, once it exists
	// list writes the data, which belongs at listAt in the envelope. Then encoded is only what audit devices record of it.
	list   func(io.Writer) error
	listAt int
	held   int64 // bytes that stream keeps in memory
	// undo revokes what a batch has created, if its response cannot be sent. May be nil.
	undo func()
	// irreversible means that the response, which has no secret, is sent even if no audit device records it: an error would be untrue.
	irreversible bool

	isNew          bool                              // the lease or token was created by this request
	wrap           *client.WrapInfo                  // replaces the content of a wrapped response
	wrappedContent *response                         // the wrapped response, or the one in payload
	payload        []byte                            // an already encoded response, instead of the envelope
	quoted         []byte                            // an already encoded response that data has as a string
	unenveloped    any                               // a value to encode instead of the envelope
	stream         func(w http.ResponseWriter) error // instead of any JSON
	job            uint64                            // revocation job for a header; 0 if there is none
}

// noContent is a successful response without a body.
var noContent = response{status: http.StatusNoContent}

// accepted returns the response for work that continues after it.
func accepted(job uint64) response { return response{status: http.StatusAccepted, job: job} }

// warnAboutUnread adds a warning to the empty response of a write if some parameters were not read: a misspelt restriction
// must not be ignored silently. A 202 keeps its status, which says that the work goes on.
func (c *call) warnAboutUnread(a response) response {
	if c.op != opWrite || c.handler.fieldReader == nil || a.hasBody() {
		return a
	}
	switch a.status {
	case http.StatusAccepted:
		if unread := c.handler.fieldReader.Warnings(); len(unread) > 0 {
			a.warnings = append(a.warnings, unread...)
			c.advise(fmt.Sprintf("%.300s", unread[0])) // clients and proxies limit the size of headers
		}
	case http.StatusNoContent:
		if a.warnings = c.handler.fieldReader.Warnings(); len(a.warnings) > 0 {
			a.status, a.enveloped, a.mountType = 0, true, c.auditMount().Type
		}
	}
	return a
}

func (a *response) hasBody() bool {
	return a.enveloped || a.data != nil || a.list != nil || a.unenveloped != nil ||
		a.auth != nil || a.wrap != nil || a.payload != nil || a.leaseID != ""
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooled limits the size of the buffers that are kept for reuse, in bytes.
const maxPooled = 64 << 10

// respond sends a response.
func (p *pipeline) respond(c *call, a response) error {
	h := c.w.Header()
	p.setIndex(h)
	if a.job != 0 {
		h[client.JobHeader] = []string{strconv.FormatUint(a.job, 10)}
	}
	if a.stream != nil {
		if err := p.audit.recordResponse(c, &a, http.StatusOK, nil); err != nil {
			p.fail(c, err)
			return err
		}
		return a.stream(c.w)
	}
	buf := buffers.Get().(*[]byte)
	defer func() {
		if cap(*buf) <= maxPooled {
			buffers.Put(buf)
		}
	}()
	body, err := a.append((*buf)[:0], c.id)
	*buf = body
	if err != nil {
		p.revokeUndelivered(c, a) // nobody will receive its content
		p.fail(c, err)
		return err
	}
	status := a.status
	switch {
	case status == 0 && len(body) == 0:
		status = http.StatusNoContent
	case status == 0:
		status = http.StatusOK
	}
	if err := p.audit.recordResponse(c, &a, status, body); err != nil && !a.irreversible {
		p.revokeUndelivered(c, a)
		p.fail(c, err)
		return err
	}
	c.w.WriteHeader(status)
	if len(body) == 0 || c.r.Method == http.MethodHead {
		return nil
	}
	if a.list != nil {
		if _, err := c.w.Write(body[:a.listAt]); err != nil {
			return err
		}
		if err := a.list(c.w); err != nil {
			return err
		}
	}
	_, err = c.w.Write(body[a.listAt:])
	return err
}

// encode encodes the data, unless that has been done.
func (a *response) encode() (err error) {
	if a.data == nil || a.encoded != nil {
		return nil
	}
	if a.encoded, err = json.Marshal(a.data); err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	return nil
}

// append appends the body to b.
func (a *response) append(b []byte, id string) ([]byte, error) {
	switch {
	case a.payload != nil:
		return append(b, a.payload...), nil
	case a.unenveloped != nil:
		text, err := json.Marshal(a.unenveloped)
		return append(append(b, text...), '\n'), err
	case !a.hasBody():
		return b, nil
	}
	if err := a.encode(); err != nil {
		return b, err
	}
	data := a.encoded
	if a.data == nil {
		data = []byte("null")
	}
	if a.wrap != nil {
		id = "" // it is the ID of the wrapped response
	}
	b = append(b, '{')
	if a.topLevel {
		b = jsoncodec.AppendMembers(b, data, envelopeKeys)
	}
	b = append(b, `"request_id":`...)
	b = jsoncodec.AppendString(b, id)
	b = append(b, `,"lease_id":`...)
	b = jsoncodec.AppendString(b, a.leaseID)
	b = append(b, `,"renewable":`...)
	b = strconv.AppendBool(b, a.renewable)
	b = append(b, `,"lease_duration":`...)
	b = strconv.AppendInt(b, a.leaseDuration, 10)
	b = a.appendTokenTTL(b)
	b = append(b, `,"data":`...)
	if a.list != nil {
		a.listAt = len(b)
	} else {
		b = append(b, data...)
	}
	b = append(b, `,"wrap_info":`...)
	if a.wrap == nil {
		b = append(b, "null"...)
	} else {
		info, err := json.Marshal(a.wrap)
		if err != nil {
			return b, fmt.Errorf("encode response: %w", err)
		}
		b = append(b, info...)
	}
	b = append(b, `,"warnings":`...)
	if len(a.warnings) == 0 {
		b = append(b, "null"...)
	} else {
		b = jsoncodec.AppendStrings(b, a.warnings)
	}
	b = append(b, `,"auth":`...)
	if a.auth == nil {
		b = append(b, "null"...)
	} else {
		auth, err := json.Marshal(a.auth)
		if err != nil {
			return b, fmt.Errorf("encode response: %w", err)
		}
		b = append(b, auth...)
	}
	b = append(b, `,"mount_type":`...)
	b = jsoncodec.AppendString(b, a.mountType)
	return append(b, '}', '\n'), nil
}

func (a *response) appendTokenTTL(b []byte) []byte {
	if a.tokenTTL == nil {
		return b
	}
	return strconv.AppendInt(append(b, `,"token_ttl":`...), *a.tokenTTL, 10)
}

// envelopeKeys are the keys of the envelope, which data must not replace.
var envelopeKeys = map[string]bool{
	"request_id": true, "lease_id": true, "renewable": true, "lease_duration": true, "data": true,
	"wrap_info": true, "warnings": true, "auth": true, "mount_type": true, "token_ttl": true,
}
