package leaseapi

import (
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/events"
)

const (
	// defaultAhead is how long before their end leases are reported as expiring, unless the client asks for another time.
	defaultAhead = 10 * time.Minute
	// logTimeMargin is the least by which logTime stays behind this node's estimate of log time, since entries that are under way have
	// earlier times.
	logTimeMargin = time.Second
)

// streamOpener limits the responses without an end.
type streamOpener interface {
	// OpenStream counts a call as a stream until it ends, or refuses it.
	OpenStream(route.Call) (route.Stream, error)
}

// eventHandlers serve events and the history of leases.
type eventHandlers struct {
	pipeline streamOpener
	node     Node
	state    *fsm.State
	lessor   *lessor.Lessor
	engines  *engines.Router
	feed     *events.Feed
	now      func() time.Time
	log      *slog.Logger
}

// These are the parameters of events and history.
var (
	recordFilter = []field.Field{
		param.LeasePrefix,
		param.Path("mount", "The path of the leases' mount."),
		param.Text("role", "The role of the leases."),
		param.Text("accessor", "The accessor of the token that requested them."),
		param.Text("display_name", "The display name of their holder, or of that token."),
		param.Path("auth", "The holder's login: its mount, or its mount and role, optionally after its namespace: root/auth/oidc."),
		param.LoginRole("auth_role", "The role of that login."),
		param.Network("address", "The address of the client, or its network."),
	}
	eventFields = field.NewTable(append([]field.Field{
		{Name: "types", Aliases: []string{"type"}, Kind: field.Strings, Canonical: lease.FoldName,
			Help: "The types of events, or all; default: all except renewed."},
		param.Duration("ahead", "How long before its end a lease is reported as expiring; default: 10m."),
		param.Text("after", "The ID of the last known event, after which to continue."),
		param.Text("since", "The time of the first event, or how long ago it was."),
	}, recordFilter...)...)
)

// logTime returns a log time that no later entry falls below, as far as this node can tell.
func (h *eventHandlers) logTime() (now lease.Time) {
	// The time of the last entry stands still while nothing is written. So a node that is up to date uses its own estimate, less the age of
	// its state.
	h.state.Read(func(v *fsm.View) { now = v.Now() })
	if age := h.node.StateAge(); age <= health.MaxStateAge {
		now = max(now, h.node.Now().Add(-max(age, logTimeMargin)))
	}
	return now
}

// eventTypes are the types that a client can select.
var eventTypes = []string{client.EventIssued, client.EventRenewed, client.EventExpiring, client.EventRevoking, client.EventRevoked,
	client.EventRevokeFailed, client.EventIrrevocable, client.EventForgotten, client.EventFrozen, client.EventThawed, client.EventQuota,
	client.EventRotated, client.EventRotateFailed}

// watch serves sys/leases/events.
func (h *eventHandlers) watch(c route.Call) (route.Response, error) {
	in := c.Reader()
	s := &eventStream{h: h, viewer: h.viewer(c), types: make(map[string]bool)}
	s.readTypes(in)
	s.filter = h.readEventFilter(c, false)

	// An Ahead of 0 tells the feed not to look for expiring leases.
	s.options.Ahead = in.Duration("ahead")
	if s.options.Ahead == 0 {
		s.options.Ahead = defaultAhead
	}
	if !s.types[client.EventExpiring] {
		s.options.Ahead = 0
	}
	s.options.Renewals = s.types[client.EventRenewed]

	after, since := in.String("after"), in.String("since")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	// A browser that reconnects sends the same query again, so its header takes precedence.
	if last := c.Request().Header.Get("Last-Event-ID"); last != "" {
		after = last
	}
	var err error
	if s.at, err = h.begin(after, since); err != nil {
		return route.Response{}, err
	}

	if s.w, err = h.pipeline.OpenStream(c); err != nil {
		return route.Response{}, err
	}
	return route.Response{Stream: s.run}, nil
}

// begin returns where a stream begins: after the event with the ID after, or else at the time since, or else now.
func (h *eventHandlers) begin(after, since string) (events.Position, error) {
	switch {
	case after != "":
		return events.ParsePosition(after)
	case since == "":
		return h.feed.Latest(), nil
	}

	t, err := h.parseSince(since)
	if err != nil {
		return events.Position{}, err
	}
	return h.feed.Since(t)
}

// parseSince parses the parameter since, which is a time, or a duration that says how long ago it was.
func (h *eventHandlers) parseSince(text string) (lease.Time, error) {
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return lease.At(at), nil
	}

	ago, err := field.ParseDuration(text)
	if err != nil {
		return 0, lease.Errorf(lease.Invalid, "since: %q is neither a time such as 2026-01-31T12:00:00Z nor a duration such as 1h", text)
	}

	return max(h.logTime().Add(-ago), 1), nil
}

// readTypes reads which events are wanted: all but renewals, unless types are named.
func (s *eventStream) readTypes(in *field.Reader) {
	for _, name := range in.Strings("types") {
		name = strings.ToLower(strings.TrimSpace(name))

		// Events for gaps are always sent, but naming their type is no error.
		known := name == "all" || name == client.EventGap
		for _, t := range eventTypes {
			if name == t || name == "all" {
				s.types[t], known = true, true
			}
		}
		if !known {
			in.Failf("types: %q is not an event type: choose from %s, or all", name, strings.Join(eventTypes, ", "))
			return
		}
	}

	if len(s.types) == 0 {
		for _, t := range eventTypes {
			s.types[t] = t != client.EventRenewed
		}
	}
}

// readEventFilter reads the parameters that select leases. across means that the call covers the namespaces below too.
func (h *eventHandlers) readEventFilter(c route.Call, across bool) events.Filter {
	in := c.Reader()
	f := events.Filter{Prefix: in.String("prefix"), Mount: in.String("mount"), Role: in.String("role"), Accessor: in.String("accessor"),
		DisplayName: in.String("display_name"), Auth: in.String("auth"), AuthRole: in.String("auth_role")}
	if text := in.String("address"); text != "" {
		var err error
		if f.Address, err = lease.ParseNetwork(text); err != nil {
			in.Failf("address: %q is neither an IP address nor a network such as 10.1.0.0/16", text)
		}
	}

	// The names are converted to the spelling in which the records have them.
	h.engines.ReadNames(c.Namespace().ID, func(n engines.Names) {
		f.Prefix, f.Mount = n.Prefix(f.Prefix), n.MountPath(f.Mount)

		// As in a search of one namespace, the path of one of its auth methods means that method, and no other with this path above.
		if f.AuthNamespace, f.Auth = n.CutHome(f.Auth); f.AuthNamespace == "" && f.Auth != "" && !across {
			f.AuthNamespace = n.HomeOf(n.Login(f.Auth))
		}
	})
	return f.Clean()
}

// describeRecord converts a record of a journal for a response. kind is the type of the event.
func describeRecord(r *journal.Record, kind string) client.LeaseEvent {
	e := client.LeaseEvent{Type: kind, Time: r.Time.Std(), Mount: r.Mount, Role: r.Role}

	// These records are not about a lease, and use the fields ID and Error for other things.
	switch r.Kind {
	case journal.Frozen, journal.Thawed:
		e.Reason = r.Error
		return e
	case journal.Quota:
		e.Quota, e.Reason = r.ID, r.Error
		return e
	case journal.Rotated, journal.RotateFailed:
		e.Path, e.Cause, e.Reason = r.ID, string(r.Cause), r.Error
		return e
	}

	e.LeaseID, e.Requester, e.IssueTime, e.ExpireTime = r.ID, describe.Requester(r.From), describe.Time(r.Issued), describe.Time(r.Expires)
	e.Username = r.Username
	e.LastRenewal, e.Renewals = describe.Time(r.LastRenewal), int(r.Renewals)
	e.Cause, e.EndTime, e.Attempts, e.RevokeError = string(r.Cause), describe.Time(r.Ended), int(r.Attempts), r.Error

	// If the revocation has succeeded with a warning, Error holds that warning.
	if r.Warned {
		e.Reason, e.RevokeError = r.Error, ""
	}
	return e
}

// headEvents writes the status and the headers of a stream of events.
func headEvents(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")

	// Without this header, nginx would buffer the events.
	h.Set("X-Accel-Buffering", "no")

	w.WriteHeader(http.StatusOK)
}
