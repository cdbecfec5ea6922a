package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/httpapi/route"
)

// response is the result of a handler on its way to the client.
type response struct {
	route.Response

	// payload is an already encoded response, which replaces the envelope.
	payload []byte
	// encoded is the data as JSON; nil until encode has run.
	encoded []byte
	// list writes the data straight to the client, at the offset listAt of the encoded envelope. For a batch, encoded then holds only a
	// summary for the audit devices.
	list   func(io.Writer) error
	listAt int

	// These are about wrapping.
	wrap           *client.WrapInfo // describes the wrapping token, which is sent in place of the content
	wrappedContent *response        // the response that was wrapped or unwrapped, for revokeUndelivered
	quoted         []byte           // an unwrapped response that the data contains as a string, for the audit record

	// undo revokes what a batch has created, if the response cannot be encoded, wrapped or recorded. It may be nil.
	undo func()
}

// hasBody reports whether there is an envelope or another value to encode. A stream does not count.
func (r *response) hasBody() bool {
	return r.Enveloped || r.Data != nil || r.list != nil || r.Unenveloped != nil ||
		r.Auth != nil || r.wrap != nil || r.payload != nil || r.LeaseID != ""
}

// buffers holds the buffers in which responses are encoded, for reuse.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooled limits the size of the buffers that are kept for reuse, in bytes.
const maxPooled = 64 << 10

// respond records a response and sends it. The client gets an error instead if the response cannot be encoded, or if no audit device
// accepts the record and the response is not irreversible.
func (p *pipeline) respond(c *call, resp response) error {
	h := c.w.Header()
	p.setIndex(h)
	if resp.Job != 0 {
		h[client.JobHeader] = []string{strconv.FormatUint(resp.Job, 10)}
	}

	// A stream is recorded before it begins, without its content.
	if resp.Stream != nil {
		if err := p.audit.recordResponse(c, &resp, http.StatusOK, nil); err != nil {
			p.fail(c, err)
			return err
		}
		if c.route.Pauses {
			return p.budget.long.pacedStream(c, resp.Stream)
		}
		return resp.Stream(c.w)
	}

	buf := buffers.Get().(*[]byte)
	defer func() {
		if cap(*buf) <= maxPooled {
			buffers.Put(buf)
		}
	}()

	resp.sendInPlace()

	// Nobody will receive a response that cannot be encoded or recorded, so a new lease or token in it is revoked.
	body, err := resp.append((*buf)[:0], c.id)
	*buf = body
	if err != nil {
		p.revokeUndelivered(c, resp)
		p.fail(c, err)
		return err
	}

	status := resp.statusWith(body)
	if err := p.audit.recordResponse(c, &resp, status, body); err != nil && !resp.Irreversible {
		p.revokeUndelivered(c, resp)
		p.fail(c, err)
		return err
	}

	c.w.WriteHeader(status)
	if len(body) == 0 || c.r.Method == http.MethodHead {
		return nil
	}

	// The client may read slowly, and the budget counts only the body.
	resp.Data, resp.encoded = nil, nil
	return resp.writeBody(c.w, body)
}

// inPlaceFrom is the size, in bytes, from which a copy of the data costs more than two further writes.
const inPlaceFrom = 128 << 10

// sendInPlace has large data that is encoded already written from where it is, instead of being copied into the envelope.
func (r *response) sendInPlace() {
	data := r.encoded
	isPlainEnvelope := r.Data != nil && r.list == nil && r.payload == nil && r.Unenveloped == nil && !r.TopLevel

	// The budget counts only the length of what waits for a slow client, so data with much spare room is still copied.
	hasSpareRoom := cap(data) > len(data)+len(data)/8
	if !isPlainEnvelope || len(data) < inPlaceFrom || hasSpareRoom {
		return
	}

	r.list = func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// statusWith returns the status of a response whose encoded form is body.
func (r *response) statusWith(body []byte) int {
	switch {
	case r.Status != 0:
		return r.Status
	case len(body) == 0:
		return http.StatusNoContent
	}
	return http.StatusOK
}

// writeBody writes the encoded form of a response, and inserts the data of list, which is not part of it.
func (r *response) writeBody(w http.ResponseWriter, body []byte) error {
	if r.list != nil {
		if _, err := w.Write(body[:r.listAt]); err != nil {
			return err
		}
		if err := r.list(w); err != nil {
			return err
		}
	}

	_, err := w.Write(body[r.listAt:])
	return err
}

// encode encodes the data, unless that has been done.
func (r *response) encode() (err error) {
	if r.Data == nil || r.encoded != nil {
		return nil
	}

	if text, ok := r.Data.(route.Encoded); ok {
		r.encoded = jsoncodec.EscapeHTML(text)
	} else if r.encoded, err = json.Marshal(r.Data); err != nil {
		return fmt.Errorf("encode response: %w", err)
	}

	// Decoded data can take a hundred times the memory of its text, and the budgets count only the text. So it is let go before the response
	// waits for its client, or for the log to wrap it.
	if len(r.encoded) > smallValue {
		r.Data = route.Encoded(r.encoded)
	}
	return nil
}

// append appends the encoded body to b, or nothing if the response has none. id is the ID of the request.
func (r *response) append(b []byte, id string) ([]byte, error) {
	switch {
	case r.payload != nil:
		return append(b, r.payload...), nil
	case r.Unenveloped != nil:
		text, err := json.Marshal(r.Unenveloped)
		return append(append(b, text...), '\n'), err
	case !r.hasBody():
		return b, nil
	}

	if err := r.encode(); err != nil {
		return b, err
	}

	// The ID belongs to the response that is wrapped, so the wrapping one has none.
	if r.wrap != nil {
		id = ""
	}
	return r.appendEnvelope(b, id)
}

// envelopeRoom is more than the fields of an envelope usually take beside its data, in bytes.
const envelopeRoom = 4 << 10

// appendEnvelope appends Vault's envelope, with the data that has been encoded.
func (r *response) appendEnvelope(b []byte, id string) ([]byte, error) {
	data := r.encoded
	if r.Data == nil {
		data = []byte("null")
	}

	// A large buffer is allocated once. Growing it for the last fields would copy it again.
	if len(data) > maxPooled && r.list == nil {
		b = slices.Grow(b, int(r.size())+envelopeRoom)
	}

	b = append(b, '{')
	if r.TopLevel {
		b = jsoncodec.AppendMembers(b, data, envelopeKeys)
	}

	b = append(b, `"request_id":`...)
	b = jsoncodec.AppendString(b, id)
	b = append(b, `,"lease_id":`...)
	b = jsoncodec.AppendString(b, r.LeaseID)
	b = append(b, `,"renewable":`...)
	b = strconv.AppendBool(b, r.Renewable)
	b = append(b, `,"lease_duration":`...)
	b = strconv.AppendInt(b, r.LeaseDuration, 10)
	b = r.appendTokenTimes(b)

	// The data of list is left out. writeBody inserts it at this offset.
	b = append(b, `,"data":`...)
	if r.list != nil {
		r.listAt = len(b)
	} else {
		b = append(b, data...)
	}

	b = append(b, `,"wrap_info":`...)
	b, err := appendOrNull(b, r.wrap)
	if err != nil {
		return b, err
	}

	b = append(b, `,"warnings":`...)
	if len(r.Warnings) == 0 {
		b = append(b, "null"...)
	} else {
		b = jsoncodec.AppendStrings(b, r.Warnings)
	}

	b = append(b, `,"auth":`...)
	b, err = appendOrNull(b, r.Auth)
	if err != nil {
		return b, err
	}

	b = append(b, `,"mount_type":`...)
	b = jsoncodec.AppendString(b, r.MountType)
	return append(b, '}', '\n'), nil
}

// appendOrNull appends a value as JSON. Most responses have nil there, which needs no encoder.
func appendOrNull[T any](b []byte, value *T) ([]byte, error) {
	if value == nil {
		return append(b, "null"...), nil
	}

	text, err := json.Marshal(value)
	if err != nil {
		return b, fmt.Errorf("encode response: %w", err)
	}
	return append(b, text...), nil
}

// appendTokenTimes appends the members token_ttl and token_expires_in, as far as the response has them.
func (r *response) appendTokenTimes(b []byte) []byte {
	if r.TokenTTL != nil {
		b = strconv.AppendInt(append(b, `,"token_ttl":`...), *r.TokenTTL, 10)
	}
	if r.TokenExpiresIn != nil {
		b = strconv.AppendInt(append(b, `,"token_expires_in":`...), *r.TokenExpiresIn, 10)
	}
	return b
}

// envelopeKeys are the keys of the envelope, which data must not replace.
var envelopeKeys = map[string]bool{
	"request_id": true, "lease_id": true, "renewable": true, "lease_duration": true, "data": true,
	"wrap_info": true, "warnings": true, "auth": true, "mount_type": true, "token_ttl": true, "token_expires_in": true,
}
