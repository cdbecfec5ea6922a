package leaseapi

import (
	"cmp"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/events"
)

// maxHistory is the maximum number of leases in a page of the history, and defaultHistory the number if the request has no limit.
const (
	maxHistory     = 1000
	defaultHistory = 100
)

var errNoHistory = &lease.Error{
	Code:    lease.NotFound,
	Message: "this lease is unknown: it never existed, it ended before the history begins, or it belongs to someone else",
}

var existedAtField = param.Text("existed_at",
	"Only leases whose credentials existed at this time, or may have. The call fails if the history does not reach back that far.")

// errHistoryOfOthers refuses existed_at to a caller who sees only some of the leases. hint may be "".
func errHistoryOfOthers(hint string) error {
	const reason = "existed_at needs all leases that match: " +
		"that takes read and sudo on sys/leases/search, and list and sudo on sys/leases/lookup and below it"
	return &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message, Details: []string{reason}, Hint: hint}
}

var historyFields = field.NewTable(param.Duration("duration", "How long the history of a lease is kept."),
	param.Number("max_bytes", "The maximum memory for the history on each node, in bytes.")).
	Harmless("bytes", "leases").Named("History")

// readHistory serves sys/leases/history/:id.
func (h *eventHandlers) readHistory(c route.Call) (route.Response, error) {
	// A lease that the caller may not see gets the same error as one that is unknown.
	known, err := h.feed.Lease(c.Namespace().ID, c.Captured(), c.Now())
	viewer := h.viewer(c)
	switch {
	case err == lease.ErrLeaseNotFound:
		return route.Response{}, errNoHistory
	case err != nil:
		return route.Response{}, err
	case !viewer.sees(&known.Record) && !viewer.looksUp(&known.Record):
		return route.Response{}, errNoHistory
	}

	// The type of a lease that still exists is its status, and that of any other is how it ended.
	kind := known.Record.Kind.String()
	if known.Lease != nil {
		kind = known.Status.String()
	}

	history := client.LeaseHistory{
		LeaseEvent: describeRecord(&known.Record, kind), Living: known.Lease != nil, Events: []client.LeaseEvent{},
	}
	if ns := c.Namespace(); ns.ID != "" {
		history.Namespace = lease.NamespaceName(ns.Path)
	}
	for i := range known.Events {
		r := &known.Events[i]
		history.Events = append(history.Events, describeRecord(r, r.Kind.String()))
	}
	return route.Response{Data: history, MountType: route.SystemType}, nil
}

// historySearch is a search of the history, in each namespace that it covers.
type historySearch struct {
	name      lease.NamePattern
	existedAt lease.Time

	filters map[string]*events.Filter // by the IDs of the namespaces
	viewers map[string]*viewer        // likewise
	onlyOwn bool                      // in some namespace, the caller sees only the leases of its own token
}

// cover adds the call's namespace to a search. It returns false if the caller may not make this search there.
func (s *historySearch) cover(c route.Call, viewer *viewer) bool {
	filter := viewer.h.readEventFilter(c, c.Reader().Bool("include_child_namespaces", false))
	filter.Name, filter.ExistedAt = s.name, s.existedAt

	switch {
	case viewer.acl.Root():
	case s.existedAt != 0:
		// A part of the leases would be taken for all that existed. The refusal of a single record shows that it matches, so this is only
		// for callers who can search the leases that still exist anyway.
		searching := policy.Request{Path: viewer.prefix + "sys/leases/search", Capability: policy.Read, Sudo: true}
		if !viewer.lists(cmp.Or(filter.Prefix, filter.Mount)) || !viewer.acl.Check(searching).Allowed {
			return false
		}
	case !viewer.lists(filter.Prefix):
		// Such a caller searches its own leases, unless it names an accessor. The viewer checks each record in any case.
		filter.Accessor = cmp.Or(filter.Accessor, c.Token().Accessor)
		s.onlyOwn = true
	}

	s.filters[c.Namespace().ID], s.viewers[c.Namespace().ID] = &filter, viewer
	return true
}

// listHistory serves sys/leases/history.
func (h *eventHandlers) listHistory(c route.Call) (route.Response, error) {
	in := c.Reader()
	search := &historySearch{filters: map[string]*events.Filter{}, viewers: map[string]*viewer{}}
	var username string
	username, search.name = readUsername(c)
	if search.existedAt = timeOf(in, "existed_at", c.Now()); search.existedAt > c.Now() {
		in.Failf("existed_at: this time is in the future")
	}

	mayRead := func() bool { return search.cover(c, h.viewer(c)) }
	allowed := mayRead()
	limit, before := min(cmp.Or(in.Limit(), defaultHistory), maxHistory), readHistoryPosition(in)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if !allowed {
		return route.Response{}, errHistoryOfOthers("")
	}

	covered, err := c.Scope(mayRead)
	if err = cmp.Or(err, in.Err()); err != nil {
		return route.Response{}, err
	}
	found, next, err := h.feed.History(search.filters, before, limit)
	if err != nil {
		return route.Response{}, err
	}

	// Records are dropped all the time, so this is checked after they were read, and for each page.
	if search.existedAt != 0 {
		if err := h.feed.CheckHistoryAt(search.existedAt, c.Now()); err != nil {
			return route.Response{}, err
		}
	}

	page := client.HistoryPage{Leases: []client.LeaseEvent{}, Username: username, ExistedAt: describe.Time(search.existedAt),
		Scope: covered.Scope}
	for i := range found {
		if r := &found[i]; search.viewers[r.Namespace].sees(r) {
			e := describeRecord(r, r.Kind.String())
			if covered.ChildNamespaces || search.existedAt != 0 {
				e.Namespace = covered.Names[r.Namespace]
			}
			page.Leases = append(page.Leases, e)
		} else if search.existedAt != 0 {
			// Earlier pages may have had other leases of this namespace, so it is too late to leave it out.
			return route.Response{}, errHistoryOfOthers("a rule of the token hides leases in the namespace " + covered.Names[r.Namespace])
		}
	}
	if next != 0 {
		page.Next = strconv.FormatUint(next, 10)
	}

	notes := explainHistory(c, search, len(page.Leases) == 0 && next == 0)
	return route.Response{Data: page, MountType: route.SystemType, Notes: notes}, nil
}

// readHistoryPosition reads the parameter after. The history goes from new to old, so it names the record before which a page begins.
func readHistoryPosition(in *field.Reader) (before uint64) {
	after := in.String("after")
	if after == "" {
		return 0
	}

	before, err := strconv.ParseUint(after, 10, 64)
	if err != nil || before == 0 {
		in.Failf("after: %q is not a value of next from a response", after)
	}
	return before
}

// explainHistory returns notes on what may be the reason for an empty result.
func explainHistory(c route.Call, search *historySearch, none bool) *route.Notes {
	notes := &route.Notes{NoneFound: none}
	explainUsername(c, search.name, notes)

	// A list of several namespaces can be complete for some, and so look complete for all.
	if search.onlyOwn && (none || len(search.filters) > 1) {
		notes.NotCovered = append(notes.NotCovered,
			"the leases of other tokens were not searched: that needs list and sudo on sys/leases/lookup and below it")
	}
	return notes
}

// readHistoryConfig serves sys/leases/history/config.
func (h *eventHandlers) readHistoryConfig(route.Call) (route.Response, error) {
	var keep time.Duration
	var limit int
	var parts []journal.Part
	h.state.Read(func(v *fsm.View) {
		keep, limit = v.HistoryLimits()
		parts, _ = v.Journal(fsm.History, 0)
	})

	config := client.HistoryConfig{Duration: int64(keep / time.Second), MaxBytes: int64(limit)}
	for _, p := range parts {
		config.Bytes += int64(len(p.Data))
		config.Leases += int64(p.Records)
	}
	return route.Response{Data: config, MountType: route.SystemType}, nil
}

// writeHistoryConfig serves sys/leases/history/config with POST.
func (h *eventHandlers) writeHistoryConfig(c route.Call) (route.Response, error) {
	in := c.Reader()
	duration, size := in.Duration("duration"), in.Int("max_bytes", 0)

	// A value of 0 stands for a parameter that was not given.
	if size < 0 || size > fsm.MaxHistoryBytes {
		in.Failf("max_bytes: must be between 1 and %d", fsm.MaxHistoryBytes)
	}
	if duration == 0 && size == 0 {
		in.Failf("duration or max_bytes must be given")
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	return route.NoContent, h.lessor.KeepHistory(c.Context(), duration, size)
}
