package httpapi

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// maxUserAgent is how much of the User-Agent header is recorded, in bytes.
const maxUserAgent = 256

// operationNames are Vault's names of the operations.
var operationNames = [...]string{route.OpRead: "read", route.OpList: "list", route.OpWrite: "update", route.OpDelete: "delete",
	route.OpPatch: "patch",
	route.OpHead:  "header", route.OpScan: "scan"}

// operationName returns the request's operation as audit records name it.
func (q *request) operationName() string {
	if q.help {
		return "help"
	}
	return operationNames[q.op]
}

// errNotAudited is Vault's response if no audit device accepts a record. The hint says no more than sys/health tells anybody.
var errNotAudited = &lease.Error{Code: lease.Internal, Message: errInternal.Message, Err: audit.ErrNotRecorded,
	Hint: `no audit device has accepted the call's record: "leasehold status" shows whether they are down, and the node's log has the cause`}

// auditor writes requests and responses to the audit devices in the replicated state.
type auditor struct {
	devices *audit.Log // this node's open devices; nil without auditing
	state   *fsm.State
	stored  *mounts.AuditDevices // the settings of the devices in the replicated state
	log     *slog.Logger
	metrics *metrics
}

// records reports whether the call is audited, after bringing the devices up to date. An error means that they could not be read from the
// state, so the request must not continue.
func (a *auditor) records(c *call) (bool, error) {
	if a.devices == nil || c.audit.unrecorded || !strings.HasPrefix(c.r.URL.Path, route.APIPrefix) {
		return false, nil
	}

	// As in Vault, open paths that only return the status of this node are not audited: load balancers and clients call them
	// constantly.
	if c.isAboutThisNode() && c.route.Access == route.Open && c.op != route.OpWrite {
		return false, nil
	}

	if err := a.refresh(); err != nil {
		a.log.Error("the audit devices cannot be used", "err", err)
		return false, errNotAudited
	}

	// Monitoring must be able to report that the devices are down, and metrics contain no secret. The node's own tests of the devices notice
	// when one works again.
	if c.route != nil && c.route.Path == route.MetricsPath && c.wrapTTL == 0 && a.devices.AllFailing() {
		return false, nil
	}
	return a.devices.Enabled(), nil
}

// refresh updates the audit devices from the state if they have changed.
func (a *auditor) refresh() error {
	if a.devices == nil || a.state.AuditChanges() == a.devices.Version() {
		return nil
	}

	list, version, err := a.stored.List()
	if err != nil {
		return err
	}
	a.devices.Configure(version, list)
	return nil
}

// recordRequest records a request that is about to be carried out. After an error, it must not be carried out.
func (a *auditor) recordRequest(c *call) error {
	audited, err := a.records(c)
	if err != nil || !audited {
		return err
	}

	if err := a.devices.Request(a.entry(c, true), ""); err != nil {
		a.metrics.requestsUnrecorded.Add(1)
		return errNotAudited
	}
	c.audit.requestRecorded = true
	return nil
}

// awaitRecords waits until the records that an item of a batch has so far are written. For an item, the other methods may only queue
// them, so that a batch does not wait for one write after the other.
func (a *auditor) awaitRecords(c *call) (err error) {
	entry := c.audit.entry
	if entry == nil {
		return nil
	}

	if a.devices.AwaitRequest(entry) != nil {
		a.metrics.requestsUnrecorded.Add(1)
		c.audit.requestRecorded = false
		err = errNotAudited
	}
	if a.devices.AwaitResponse(entry) != nil {
		a.metrics.responsesUnrecorded.Add(1)
		err = errNotAudited
	}
	return err
}

// recordResponse records a response that is about to be sent. body is its encoded form.
func (a *auditor) recordResponse(c *call, resp *response, status int, body []byte) error {
	audited, err := a.records(c)
	if err != nil || !audited {
		return err
	}

	// This is set even if no device accepts the record, so that the resulting error is not offered to them as well.
	c.audit.responseRecorded = true

	out := &audit.Response{
		Status:   status,
		LeaseID:  resp.LeaseID,
		Warnings: resp.Warnings,
		List:     c.op.Lists(),
		Data:     resp.encoded,
		Auth:     auditAuth(resp.Auth),
		Wrap:     auditWrap(resp.wrap),
	}

	// A response that was already encoded is decoded again, so that its lease, token and secrets can be found in the audit log.
	switch {
	case resp.payload != nil:
		auditRaw(out, body)
	case resp.quoted != nil:
		auditRaw(out, resp.quoted)
	case resp.Unenveloped != nil:
		out.Data = body
	}

	if err := a.devices.Response(a.entry(c, true), out); err != nil {
		a.metrics.responsesUnrecorded.Add(1)
		return errNotAudited
	}
	return nil
}

// recordRefusal records an error response, and also the request if that has no record yet. It returns the response to send, which is a
// different one if no device accepts the record.
func (a *auditor) recordRefusal(c *call, f failure) failure {
	if c.audit.responseRecorded {
		return f
	}

	// If this node does not lead and has done nothing, the entry node sends the request again. It is recorded where it ends.
	if c.fromPeer && !c.audit.requestRecorded && c.w.Header().Get(headerNotLeader) != "" {
		return f
	}

	audited, err := a.records(c)
	if err == nil && audited {
		err = a.writeRefusal(c, f)
	}
	c.audit.responseRecorded = true

	if err != nil {
		return describeError(errNotAudited)
	}
	return f
}

// writeRefusal writes the records of a refusal to the devices.
func (a *auditor) writeRefusal(c *call, f failure) error {
	text := strings.Join(f.texts, "; ")
	if text == "" && f.status >= http.StatusBadRequest {
		text = http.StatusText(f.status)
	}

	// A request is recorded as soon as it is allowed, so one without a record was refused before that.
	allowed := c.audit.requestRecorded
	entry := a.entry(c, allowed)
	if !allowed {
		if err := a.devices.Request(entry, text); err != nil {
			a.metrics.requestsUnrecorded.Add(1)
			return err
		}
	}

	if err := a.devices.Response(entry, &audit.Response{Status: f.status, Error: text}); err != nil {
		a.metrics.responsesUnrecorded.Add(1)
		return err
	}
	return nil
}

// recordHandOver closes the records of a request that was recorded here but then carried out by another node, because leadership changed.
// That node has recorded the request and response. An error is ignored, because the response is already being sent.
func (a *auditor) recordHandOver(c *call) {
	if c.audit.requestRecorded && !c.audit.responseRecorded {
		_ = a.devices.Response(a.entry(c, true), &audit.Response{Error: "forwarded to the new leader, which has responded"})
	}
}

// recordInterruption closes the records of an attempt on this node, and ignores a failure to do so. The next attempt has records of its
// own, with the same ID.
func (a *auditor) recordInterruption(c *call) {
	if c.audit.requestRecorded && !c.audit.responseRecorded {
		_ = a.devices.Response(a.entry(c, true), &audit.Response{Error: "interrupted by a change of the leader"})
	}
	c.audit.responseRecorded = true
}

// entry returns the record of a request. It is made once for each attempt, so that the records of request and response agree. allowed says
// whether the request was admitted, and is ignored if the record exists already.
func (a *auditor) entry(c *call, allowed bool) *audit.Request {
	if c.audit.entry != nil {
		return c.audit.entry
	}

	r := &audit.Request{
		ID:        c.id,
		Operation: c.operationName(),
		Path:      c.path,
		Namespace: audit.Namespace{ID: c.ns.ID, Path: c.ns.Path},
		Mount:     c.auditMount(),
		Token:     c.bearer(),
		Remote:    c.addr,
		Owner:     c.owner(),
		InGroup:   c.item != nil,
		UserAgent: c.r.Header.Get("User-Agent"),
		WrapTTL:   c.wrapTTL,
		Data:      c.auditData(),
		Node:      c.entryNode,
	}
	r.UserData, r.Metadata = c.userData()
	r.UserAgent = r.UserAgent[:min(len(r.UserAgent), maxUserAgent)]

	// A request may have been refused before its path was parsed.
	if r.Path == "" {
		r.Path = strings.TrimPrefix(c.r.URL.Path, route.APIPrefix)
	}

	if t := c.caller.token; t != nil {
		r.Accessor = t.Accessor

		// NumUses is negative once the last use has been taken, which is recorded as 0.
		r.Auth = &audit.Auth{Token: r.Token, Accessor: t.Accessor, DisplayName: t.DisplayName, Policies: t.Policies, Metadata: t.Meta,
			Type: "service", TTL: t.TTL, Issued: t.Created.Std(), Uses: max(t.NumUses, 0), Allowed: allowed}
	}

	c.audit.entry = r
	return r
}

// auditMount returns the mount that serves the path. The paths of the route table count as those of Vault's mounts sys/ and auth/token/.
func (s *resource) auditMount() audit.Mount {
	switch {
	case s.mount != nil:
		return audit.Mount{Path: s.mount.Path, Type: s.mount.Type, Accessor: s.mount.Accessor}
	case strings.HasPrefix(s.path, "sys/"):
		return audit.Mount{Path: "sys/", Type: route.SystemType}
	case strings.HasPrefix(s.path, "auth/token/"):
		return audit.Mount{Path: "auth/token/", Type: route.TokenType}
	}
	return audit.Mount{}
}

// userData reports whether a call may carry the data of a user, and which of its fields only describe that: see audit.Request.UserData.
func (c *call) userData() (has bool, metadata []string) {
	switch {
	case c.route == nil:
		// This may be a secret that was sent to a misspelt path.
		return true, nil
	case c.route.Unwraps, c.route.Path == wrapPath:
		// Any response can be wrapped.
		return true, nil
	case c.mount != nil && c.engines.StoresData(c.mount, c.pathInMount):
		return true, c.engines.Metadata(c.mount)
	}
	return false, nil
}

// auditData returns the parameters as JSON, nil if there are none. Parameters that could not be parsed are not recorded.
func (q *request) auditData() []byte {
	switch {
	case len(q.params) == 0:
		return nil
	case q.op.SendsData() && q.isJSON:
		return q.body
	}

	data, err := json.Marshal(q.params)
	if err != nil {
		return nil
	}
	return data
}

// auditAuth returns the record of a token in a response, nil if it has none.
func auditAuth(a *client.Auth) *audit.Auth {
	if a == nil {
		return nil
	}
	return &audit.Auth{Token: a.ClientToken, Accessor: a.Accessor, Policies: a.Policies, Metadata: a.Metadata, Type: a.TokenType,
		TTL: time.Duration(a.LeaseDuration) * time.Second, Uses: a.NumUses}
}

// auditWrap returns the record of a wrapping token in a response, nil if it has none.
func auditWrap(w *client.WrapInfo) *audit.Wrap {
	if w == nil {
		return nil
	}
	return &audit.Wrap{Token: w.Token, Accessor: w.Accessor, Path: w.CreationPath, WrappedAccessor: w.WrappedAccessor,
		TTL: time.Duration(w.TTL) * time.Second, Created: w.CreationTime}
}

// auditRaw fills in the record of a response that was already encoded, which is the case for an unwrapped one.
func auditRaw(out *audit.Response, body []byte) {
	e := decodeEnvelope(body)
	out.LeaseID = e.LeaseID
	out.Data = e.Data
	out.Auth = auditAuth(e.Auth)
}

// decodeEnvelope decodes a response that was already encoded. If it has no envelope, the result is empty.
func decodeEnvelope(body []byte) (e client.Envelope[json.RawMessage]) {
	if json.Unmarshal(body, &e) != nil {
		return client.Envelope[json.RawMessage]{}
	}
	return e
}
