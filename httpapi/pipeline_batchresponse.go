package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
	"github.com/leasehold/leasehold/httpapi/route"
)

// batchPart holds consecutive items of a batch or, after shrink, only what the response needs of them.
type batchPart struct {
	items               []batchItem // nil after shrink
	refused, unrecorded int         // how many of its items have failed, and how many got no audit records

	results   []byte     // the encoded results of the items that shrink has dropped, separated by commas
	newLeases []newLease // the leases that those items have created
}

// newLease is a lease that must be revoked if the batch's response cannot be delivered.
type newLease struct{ namespace, id string }

// shrink replaces the items, which must have been recorded, by their results.
func (p *batchPart) shrink() {
	for i := range p.items {
		it := &p.items[i]
		if i > 0 {
			p.results = append(p.results, ',')
		}
		p.results = it.appendResult(p.results)
		if it.response.IsNew {
			p.newLeases = append(p.newLeases, newLease{it.call.ns.ID, it.response.LeaseID})
		}
	}
	p.items = nil
}

// respond records the remaining results of a batch and returns its response.
func (h *batchHandlers) respond(c *call, parts []*batchPart, count int) response {
	refused, unrecorded := 0, 0
	for _, part := range parts {
		h.recordPart(part)
		refused, unrecorded = refused+part.refused, unrecorded+part.unrecorded
	}

	// The results are written straight from the parts. Audit devices get only the numbers, since items have records of their own.
	return response{
		list:     func(w io.Writer) error { return writeResults(w, parts, count) },
		encoded:  fmt.Appendf(nil, `{"items":%d,"refused":%d,"unrecorded":%d}`, count, refused, unrecorded),
		Response: route.Response{MountType: route.SystemType},
		undo: func() {
			for _, part := range parts {
				for _, l := range part.newLeases {
					h.pipeline.wrapping.RevokeUndelivered(c.ctx, l.namespace, "", l.id)
				}
				for i := range part.items {
					h.pipeline.revokeUndelivered(&part.items[i].call, part.items[i].response)
				}
			}
		},
	}
}

// endTurnBeforeResponse reduces a batch whose items are recorded to its results, and ends its turn. Its client may be slow to read, which
// must not hold up others. If the results find no room in the budget for responses, the turn goes on covering them for a while.
func (h *batchHandlers) endTurnBeforeResponse(c *call, parts []*batchPart) {
	if c.slots.turn == nil {
		return
	}

	size := int64(len(c.body))
	for _, part := range parts {
		part.shrink()
		size += int64(len(part.results))
	}

	// The results of lookups and issuances have been charged already.
	share := h.pipeline.budget.shareOf(c)
	if missing := size - share.Held(); missing <= 0 || share.TryGrow(missing) {
		c.endTurn()
	}
}

// recordPart writes the audit records of a part's items, and counts the items. It does nothing after shrink.
func (h *batchHandlers) recordPart(part *batchPart) {
	for group := range slices.Chunk(part.items, auditGroup) {
		for i := range group {
			h.record(&group[i])
		}

		for i := range group {
			it := &group[i]
			if err := h.pipeline.audit.awaitRecords(&it.call); err != nil {
				h.withhold(it, err)
			}

			if it.err != nil {
				part.refused++
			}
			if it.call.audit.unrecorded {
				part.unrecorded++
			}
		}
	}
}

// recordInterruption completes the audit records of the items of an attempt that was interrupted, and ignores a failure to do so.
func (h *batchHandlers) recordInterruption(parts []*batchPart) {
	for _, part := range parts {
		for group := range slices.Chunk(part.items, auditGroup) {
			for i := range group {
				h.pipeline.audit.recordInterruption(&group[i].call)
			}
			for i := range group {
				_ = h.pipeline.audit.awaitRecords(&group[i].call)
			}
		}
	}
}

// record queues the result of an item for the audit devices.
func (h *batchHandlers) record(it *batchItem) {
	if it.err != nil {
		h.refuse(it)
	} else if err := h.pipeline.audit.recordResponse(&it.call, &it.response, it.response.resultStatus(), nil); err != nil {
		h.withhold(it, err)
	}
}

// withhold replaces the result of an item by err, because no audit device has accepted its record. See revokeUndelivered.
func (h *batchHandlers) withhold(it *batchItem, err error) {
	if it.err != nil {
		it.failure = describeError(err)
		return
	}

	h.pipeline.revokeUndelivered(&it.call, it.response)
	it.err = err
	h.refuse(it)
}

// refuse makes the error of an item its result, and queues its audit records if it has none yet.
func (h *batchHandlers) refuse(it *batchItem) {
	c := &it.call
	it.response = response{}
	c.audit.unrecorded = c.audit.unrecorded || (!c.audit.requestRecorded && !it.isRecorded())
	it.failure = h.pipeline.refuse(c, c.uncertainIfBegun(it.err))
}

// writeResults writes the results in pieces, so that a large response is not copied as a whole.
func writeResults(w io.Writer, parts []*batchPart, count int) error {
	b := append(make([]byte, 0, min(count*sizePerItem, 2*copyBuffer)+16), `{"results":[`...)
	for n, part := range parts {
		// A part that was shrunk has no items, and takes one round for all its results.
		for i := range max(len(part.items), 1) {
			if n > 0 || i > 0 {
				b = append(b, ',')
			}
			if part.items == nil {
				b = append(b, part.results...)
			} else {
				b = part.items[i].appendResult(b)
			}

			if len(b) < copyBuffer {
				continue
			}
			if _, err := w.Write(b); err != nil {
				return err
			}
			b = b[:0]
		}
	}

	_, err := w.Write(append(b, "]}"...))
	return err
}

// appendResult appends the result of an item in the form of client.BatchResult.
func (it *batchItem) appendResult(b []byte) []byte {
	b = append(b, `{"status":`...)
	if it.err == nil {
		return it.response.appendResult(b)
	}

	b = strconv.AppendInt(b, int64(it.failure.status), 10)
	if job := it.header[client.JobHeader]; len(job) > 0 {
		b = append(b, `,"job":`...)
		b = jsoncodec.AppendString(b, job[0])
	}
	if it.failure.code != "" {
		b = append(b, `,"error_code":`...)
		b = jsoncodec.AppendString(b, string(it.failure.code))
	}
	if it.failure.subcode != "" {
		b = append(b, `,"error_subcode":`...)
		b = jsoncodec.AppendString(b, string(it.failure.subcode))
	}
	b = append(b, `,"errors":`...)
	b = jsoncodec.AppendStrings(b, it.failure.texts)
	return append(b, '}')
}

// resultStatus returns the HTTP status of a successful result.
func (r *response) resultStatus() int {
	if r.Status == 0 {
		return http.StatusOK
	}
	return r.Status
}

// appendResult appends the rest of a result that is a success, from the value of its status on.
func (r *response) appendResult(b []byte) []byte {
	b = strconv.AppendInt(b, int64(r.resultStatus()), 10)
	if r.LeaseID != "" {
		b = append(b, `,"lease_id":`...)
		b = jsoncodec.AppendString(b, r.LeaseID)
		b = append(b, `,"renewable":`...)
		b = strconv.AppendBool(b, r.Renewable)
		b = append(b, `,"lease_duration":`...)
		b = strconv.AppendInt(b, r.LeaseDuration, 10)
	}

	b = r.appendTokenTimes(b)
	if r.encoded != nil {
		b = append(append(b, `,"data":`...), r.encoded...)
	}
	if r.Job != 0 {
		b = append(b, `,"job":"`...)
		b = append(strconv.AppendUint(b, r.Job, 10), '"')
	}
	if len(r.Warnings) > 0 {
		b = append(b, `,"warnings":`...)
		b = jsoncodec.AppendStrings(b, r.Warnings)
	}
	return append(b, '}')
}
