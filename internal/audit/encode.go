package audit

import (
	"net"
	"slices"
	"strconv"
	"time"
)

// line builds records in the format of one device. The name that its methods take for a member is JSON, which is appended as it is and
// includes the punctuation around it, as in `,"path":`.
type line struct {
	*device
	b []byte
}

// literal appends text that needs no escaping.
func (l *line) literal(text string) { l.b = append(l.b, text...) }

// quoted appends a JSON string.
func (l *line) quoted(value string) { l.b = appendText(l.b, value) }

// begin opens a line.
func (l *line) begin(kind string, at time.Time) {
	l.literal(l.prefix)
	l.literal(`{"time":"`)
	l.b = at.UTC().AppendFormat(l.b, time.RFC3339Nano)
	l.literal(`","type":"`)
	l.literal(kind)
	l.literal(`"`)
}

// end opens the last member, which the writer completes with the line's place in the chain.
func (l *line) end(node, via string, status int) {
	l.literal(`,"leasehold":{"node":`)
	l.quoted(node)
	l.text(`,"via":`, via)
	if status != 0 {
		l.number(`,"status":`, int64(status))
	}
}

// text appends a member, unless the value is empty.
func (l *line) text(name, value string) {
	if value != "" {
		l.literal(name)
		l.quoted(value)
	}
}

// texts appends a member with a list of strings, unless the list is empty.
func (l *line) texts(name string, list []string) {
	if len(list) > 0 {
		l.literal(name)
		l.b = appendTexts(l.b, list)
	}
}

func (l *line) number(name string, n int64) {
	l.literal(name)
	l.b = strconv.AppendInt(l.b, n, 10)
}

// count appends a member with a number, unless that is 0.
func (l *line) count(name string, n uint64) {
	if n != 0 {
		l.literal(name)
		l.b = strconv.AppendUint(l.b, n, 10)
	}
}

// secret appends a member, unless the value is empty. The value is hashed, unless the device has log_raw.
func (l *line) secret(name, value string) {
	if value == "" {
		return
	}

	l.literal(name)
	if l.raw {
		l.quoted(value)
	} else {
		l.b = l.hash.appendQuoted(l.b, value)
	}
}

// accessor is secret for an accessor, which a device may be configured not to hash.
func (l *line) accessor(name, value string) {
	if l.plainAccessors {
		l.text(name, value)
		return
	}
	l.secret(name, value)
}

// data appends a member with JSON whose strings are hashed, unless the device has log_raw. isList means that text is the response to a
// list request.
func (l *line) data(name string, req *Request, text []byte, isList bool) {
	if text == nil {
		return
	}
	if isList && l.elide {
		text = elided(text)
	}

	// A list has only names, or the number of them.
	copier := jsonHasher{allNumbers: req.UserData && !isList, metadata: req.Metadata}
	if !l.raw {
		copier.hash = l.hash
	}
	l.literal(name)
	l.b = copier.append(l.b, text)
}

// auth appends a member that describes a token, unless a is nil. Only the caller's token has a result of its policies.
func (l *line) auth(name string, a *Auth, isCaller bool) {
	if a == nil {
		return
	}

	l.literal(name)
	l.literal(`{"token_type":`)
	l.quoted(a.Type)
	l.secret(`,"client_token":`, a.Token)
	l.accessor(`,"accessor":`, a.Accessor)
	l.text(`,"display_name":`, a.DisplayName)
	l.texts(`,"policies":`, a.Policies)
	l.texts(`,"token_policies":`, a.Policies)
	l.metadata(a.Metadata)

	if a.Uses > 0 {
		l.number(`,"remaining_uses":`, int64(a.Uses))
	}
	if a.TTL > 0 {
		l.number(`,"token_ttl":`, wholeSeconds(a.TTL))
	}
	if !a.Issued.IsZero() {
		issued := a.Issued.UTC().Format(time.RFC3339)
		l.text(`,"token_issue_time":`, issued)
	}

	if isCaller {
		l.literal(`,"policy_results":{"allowed":`)
		l.b = strconv.AppendBool(l.b, a.Allowed)
		l.literal(`}`)
	}
	l.literal(`}`)
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

// metadata appends the metadata of a token, unless it has none.
func (l *line) metadata(metadata map[string]string) {
	if len(metadata) == 0 {
		return
	}

	l.literal(`,"metadata":{`)
	for i, key := range sortedKeys(metadata) {
		if i > 0 {
			l.literal(`,`)
		}
		l.quoted(key)
		l.literal(`:`)
		l.quoted(metadata[key])
	}
	l.literal(`}`)
}

func sortedKeys(m map[string]string) []string {
	keys := make([]string, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// rootNamespace is the ID of the root namespace in Vault's log.
const rootNamespace = "root"

func (l *line) namespace(ns Namespace) {
	id := ns.ID
	if id == "" {
		id = rootNamespace
	}
	l.text(`,"namespace":{"id":`, id)
	l.text(`,"path":`, ns.Path)
	l.literal(`}`)
}

func (l *line) mount(m Mount) {
	l.text(`,"mount_point":`, m.Path)
	l.text(`,"mount_type":`, m.Type)
	l.text(`,"mount_accessor":`, m.Accessor)
}

// callFields writes what both lines of a call contain: the caller and the operation. They are encoded and hashed only for the first line.
func (l *line) callFields(req *Request) {
	if text, ok := req.keptPart(l.device); ok {
		l.b = append(l.b, text...)
		return
	}

	start := len(l.b)
	l.auth(`,"auth":`, req.Auth, true)
	l.requestMember(req)
	req.keepPart(l.device, l.b[start:])
}

// requestMember appends the member "request".
func (l *line) requestMember(req *Request) {
	l.literal(`,"request":{"id":`)
	l.quoted(req.ID)
	l.text(`,"operation":`, req.Operation)
	l.mount(req.Mount)
	l.secret(`,"client_token":`, req.Token)
	l.accessor(`,"client_token_accessor":`, req.Accessor)
	l.namespace(req.Namespace)
	l.text(`,"path":`, req.Path)
	l.data(`,"data":`, req, req.Data, false)
	l.remote(req.Remote)

	if req.WrapTTL > 0 {
		seconds := max(wholeSeconds(req.WrapTTL), 1)
		l.number(`,"wrap_ttl":`, seconds)
	}
	if req.UserAgent != "" {
		l.literal(`,"headers":{"user-agent":[`)
		l.quoted(req.UserAgent)
		l.literal(`]}`)
	}
	l.literal(`}`)
}

// remote appends the address and the port of the client.
func (l *line) remote(address string) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		l.text(`,"remote_address":`, address)
		return
	}
	l.text(`,"remote_address":`, host)

	// Most proxies do not pass the port on.
	port, err := strconv.ParseUint(portText, 10, 16)
	if err == nil {
		l.count(`,"remote_port":`, port)
	}
}

// request returns the line of a request. reason is why it was refused, "" if it will be carried out.
func (l *line) request(req *Request, reason, node string, at time.Time) []byte {
	l.begin("request", at)
	l.callFields(req)
	l.text(`,"error":`, reason)
	l.end(node, req.Node, 0)
	return l.b
}

// response returns the line of a response.
func (l *line) response(req *Request, resp *Response, node string, at time.Time) []byte {
	l.begin("response", at)
	l.callFields(req)
	if resp.Error == "" {
		l.responseMember(req, resp)
	}
	l.text(`,"error":`, resp.Error)
	l.end(node, req.Node, resp.Status)
	return l.b
}

// responseMember appends the member "response".
func (l *line) responseMember(req *Request, resp *Response) {
	mount := req.Mount
	l.literal(`,"response":{"mount_type":`)
	l.quoted(mount.Type)
	l.text(`,"mount_point":`, mount.Path)
	l.text(`,"mount_accessor":`, mount.Accessor)

	l.auth(`,"auth":`, resp.Auth, false)
	if resp.LeaseID != "" {
		l.text(`,"secret":{"lease_id":`, resp.LeaseID)
		l.literal(`}`)
	}
	l.data(`,"data":`, req, resp.Data, resp.List)
	l.wrap(resp.Wrap)
	l.texts(`,"warnings":`, resp.Warnings)
	l.text(`,"redirect":`, resp.Redirect)
	l.literal(`}`)
}

// wrap appends the member "wrap_info", unless w is nil.
func (l *line) wrap(w *Wrap) {
	if w == nil {
		return
	}

	created := w.Created.UTC().Format(time.RFC3339Nano)
	l.number(`,"wrap_info":{"ttl":`, wholeSeconds(w.TTL))
	l.secret(`,"token":`, w.Token)
	l.accessor(`,"accessor":`, w.Accessor)
	l.text(`,"creation_time":`, created)
	l.text(`,"creation_path":`, w.Path)
	l.accessor(`,"wrapped_accessor":`, w.WrappedAccessor)
	l.literal(`}`)
}

// event returns the line of an event.
func (l *line) event(e *Event, node string) []byte {
	l.begin("event", e.at)

	l.literal(`,"event":{"kind":`)
	l.quoted(e.Kind)
	l.text(`,"cause":`, e.Cause)
	l.text(`,"lease_id":`, e.LeaseID)
	l.text(`,"path":`, e.Path)
	l.mount(e.Mount)
	l.namespace(Namespace{ID: e.Namespace})
	l.text(`,"role":`, e.Role)
	l.text(`,"external_name":`, e.ExternalName)
	l.count(`,"job":`, e.Job)
	l.count(`,"attempt":`, uint64(e.Attempt))
	l.count(`,"count":`, uint64(e.Count))
	l.text(`,"error":`, e.Error)
	if !e.Next.IsZero() {
		next := e.Next.UTC().Format(time.RFC3339Nano)
		l.text(`,"next_attempt":`, next)
	}
	l.literal(`}`)

	l.end(node, "", 0)
	return l.b
}
