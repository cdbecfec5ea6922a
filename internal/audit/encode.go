package audit

import (
	"net"
	"slices"
	"strconv"
	"time"
)

// line builds records in the format of one device.
type line struct {
	*device
	b []byte
}

// begin opens a line.
func (l *line) begin(kind string, at time.Time) {
	l.b = append(l.b, l.prefix...)
	l.b = append(l.b, `{"time":"`...)
	l.b = at.UTC().AppendFormat(l.b, time.RFC3339Nano)
	l.b = append(l.b, `","type":"`...)
	l.b = append(l.b, kind...)
	l.b = append(l.b, '"')
}

// end opens the last member, which the writer completes with the line's place in the chain.
func (l *line) end(node, via string, status int) {
	l.b = append(l.b, `,"leasehold":{"node":`...)
	l.b = appendText(l.b, node)
	l.text(`,"via":`, via)
	if status != 0 {
		l.number(`,"status":`, int64(status))
	}
}

// text appends a member, unless the value is empty.
func (l *line) text(name, value string) {
	if value != "" {
		l.b = appendText(append(l.b, name...), value)
	}
}

func (l *line) texts(name string, list []string) {
	if len(list) > 0 {
		l.b = appendTexts(append(l.b, name...), list)
	}
}

func (l *line) number(name string, n int64) {
	l.b = strconv.AppendInt(append(l.b, name...), n, 10)
}

// secret appends a member whose value is hashed.
func (l *line) secret(name, value string) {
	if value == "" {
		return
	}
	l.b = append(l.b, name...)
	if l.raw {
		l.b = appendText(l.b, value)
		return
	}
	l.b = append(l.b, '"')
	l.b = l.hash.append(l.b, value)
	l.b = append(l.b, '"')
}

func (l *line) accessor(name, value string) {
	if l.plainAccessors {
		l.text(name, value)
		return
	}
	l.secret(name, value)
}

// data appends a member with JSON whose strings are hashed.
func (l *line) data(name string, text []byte, list bool) {
	if text == nil {
		return
	}
	if list && l.elide {
		text = elided(text)
	}
	c := jsonHasher{hash: l.hash}
	if l.raw {
		c.hash = nil
	}
	l.b = c.append(append(l.b, name...), text)
}

func (l *line) auth(name string, a *Auth, requester bool) {
	if a == nil {
		return
	}
	l.b = append(append(l.b, name...), `{"token_type":`...)
	l.b = appendText(l.b, a.Type)
	l.secret(`,"client_token":`, a.Token)
	l.accessor(`,"accessor":`, a.Accessor)
	l.text(`,"display_name":`, a.DisplayName)
	l.texts(`,"policies":`, a.Policies)
	l.texts(`,"token_policies":`, a.Policies)
	if len(a.Metadata) > 0 {
		l.b = append(l.b, `,"metadata":{`...)
		for i, key := range sortedKeys(a.Metadata) {
			if i > 0 {
				l.b = append(l.b, ',')
			}
			l.b = append(appendText(l.b, key), ':')
			l.b = appendText(l.b, a.Metadata[key])
		}
		l.b = append(l.b, '}')
	}
	if a.Uses > 0 {
		l.number(`,"remaining_uses":`, int64(a.Uses))
	}
	if a.TTL > 0 {
		l.number(`,"token_ttl":`, int64(a.TTL/time.Second))
	}
	if !a.Issued.IsZero() {
		l.text(`,"token_issue_time":`, a.Issued.UTC().Format(time.RFC3339))
	}
	if requester {
		l.b = append(l.b, `,"policy_results":{"allowed":`...)
		l.b = append(strconv.AppendBool(l.b, a.Allowed), '}')
	}
	l.b = append(l.b, '}')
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
	l.b = append(l.b, '}')
}

func (l *line) mount(m Mount) {
	l.text(`,"mount_point":`, m.Path)
	l.text(`,"mount_type":`, m.Type)
	l.text(`,"mount_accessor":`, m.Accessor)
}

// callFields writes what both lines of a call contain: the caller and the operation.
func (l *line) callFields(c *Request) {
	for _, p := range c.parts {
		if p.of == l.device {
			l.b = append(l.b, *p.text...)
			return
		}
	}
	from := len(l.b)
	l.auth(`,"auth":`, c.Auth, true)
	l.b = append(l.b, `,"request":{"id":`...)
	l.b = appendText(l.b, c.ID)
	l.text(`,"operation":`, c.Operation)
	l.mount(c.Mount)
	l.secret(`,"client_token":`, c.Token)
	l.accessor(`,"client_token_accessor":`, c.Accessor)
	l.namespace(c.Namespace)
	l.text(`,"path":`, c.Path)
	l.data(`,"data":`, c.Data, false)
	if host, port, err := net.SplitHostPort(c.Remote); err == nil {
		l.text(`,"remote_address":`, host)
		if n, err := strconv.ParseUint(port, 10, 16); err == nil && n != 0 { // most proxies do not pass it on
			l.number(`,"remote_port":`, int64(n))
		}
	} else {
		l.text(`,"remote_address":`, c.Remote)
	}
	if c.WrapTTL > 0 {
		l.number(`,"wrap_ttl":`, max(int64(c.WrapTTL/time.Second), 1))
	}
	if c.UserAgent != "" {
		l.b = append(l.b, `,"headers":{"user-agent":[`...)
		l.b = append(appendText(l.b, c.UserAgent), "]}"...)
	}
	l.b = append(l.b, '}')
	c.keepPart(l.device, l.b[from:])
}

// request returns the line of a request. reason is why it was refused, "" if it will be carried out.
func (l *line) request(c *Request, reason, node string, at time.Time) []byte {
	l.begin("request", at)
	l.callFields(c)
	l.text(`,"error":`, reason)
	l.end(node, c.Node, 0)
	return l.b
}

// response returns the line of a response.
func (l *line) response(c *Request, resp *Response, node string, at time.Time) []byte {
	l.begin("response", at)
	l.callFields(c)
	if resp.Error == "" {
		l.b = append(l.b, `,"response":{"mount_type":`...)
		l.b = appendText(l.b, c.Mount.Type)
		l.text(`,"mount_point":`, c.Mount.Path)
		l.text(`,"mount_accessor":`, c.Mount.Accessor)
		l.auth(`,"auth":`, resp.Auth, false)
		if resp.LeaseID != "" {
			l.text(`,"secret":{"lease_id":`, resp.LeaseID)
			l.b = append(l.b, '}')
		}
		l.data(`,"data":`, resp.Data, resp.List)
		l.wrap(resp.Wrap)
		l.texts(`,"warnings":`, resp.Warnings)
		l.text(`,"redirect":`, resp.Redirect)
		l.b = append(l.b, '}')
	}
	l.text(`,"error":`, resp.Error)
	l.end(node, c.Node, resp.Status)
	return l.b
}

func (l *line) wrap(w *Wrap) {
	if w == nil {
		return
	}
	l.number(`,"wrap_info":{"ttl":`, int64(w.TTL/time.Second))
	l.secret(`,"token":`, w.Token)
	l.accessor(`,"accessor":`, w.Accessor)
	l.text(`,"creation_time":`, w.Created.UTC().Format(time.RFC3339Nano))
	l.text(`,"creation_path":`, w.Path)
	l.accessor(`,"wrapped_accessor":`, w.WrappedAccessor)
	l.b = append(l.b, '}')
}

// event writes the line of an event.
func (l *line) event(e *Event, node string) {
	l.begin("event", e.at)
	l.b = appendText(append(l.b, `,"event":{"kind":`...), e.Kind)
	l.text(`,"cause":`, e.Cause)
	l.text(`,"lease_id":`, e.LeaseID)
	l.text(`,"path":`, e.Path)
	l.mount(e.Mount)
	l.namespace(Namespace{ID: e.Namespace})
	l.text(`,"role":`, e.Role)
	l.text(`,"external_name":`, e.ExternalName)
	for _, n := range [...]struct {
		name  string
		value uint64
	}{{`,"job":`, e.Job}, {`,"attempt":`, uint64(e.Attempt)}, {`,"count":`, uint64(e.Count)}} {
		if n.value != 0 {
			l.b = strconv.AppendUint(append(l.b, n.name...), n.value, 10)
		}
	}
	l.text(`,"error":`, e.Error)
	if !e.Next.IsZero() {
		l.text(`,"next_attempt":`, e.Next.UTC().Format(time.RFC3339Nano))
	}
	l.b = append(l.b, '}')
	l.end(node, "", 0)
}
