package leaseapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// These are the parameters of searches.
var (
	// criteriaFields select leases, in searches, previews and revocations alike. displayOf depends on their order.
	criteriaFields = []field.Field{
		param.LeasePrefix,
		param.Path("mount", "The mount of the leases, by its path or accessor."),
		param.Text("role", "The role of the leases."),
		param.Text("accessor", "The accessor of the token that requested them."),
		param.Text("display_name", "The display name of their holder, or of that token."),
		param.Path("auth", "The auth method of the holder's login, optionally with its namespace and its role: root/auth/oidc/staff."),
		param.Network("address", "The IP address of the requester, or a network."),
		{Name: "label", Kind: field.Text, Canonical: canonicalLabel, Help: "A label of the leases: key:value."},
	}
	searchFields = field.NewTable(append(slices.Clone(criteriaFields),
		usernameField,
		param.Text("status", "pending, active, revoking or irrevocable; ended: revoking or irrevocable."),
		param.Text("expires_before", "Only leases that expire before this time, such as +1h."),
		param.Text("expires_after", "Only leases that expire after this time."),
		param.Text("issued_before", "Only leases that were issued before this time, such as -1d."),
		param.Text("issued_after", "Only leases that were issued after this time."),
		param.Text("sort", "id, issue_time or expire_time; a leading - reverses the order."),
		param.After, param.Limit,
		field.Field{Name: "fields", Kind: field.Strings,
			Help: "The fields to return; default: all but namespace, engine, username and end_time."},
		param.Text("format", "json, ndjson or csv."),
		param.ChildNamespaces)...)
	orphansField = param.Flag("include_orphans",
		"With display_name or auth: also end the holder's orphan tokens and their leases, which otherwise stay.")
	previewFields      = field.NewTable(append(slices.Clone(criteriaFields), orphansField)...)
	revokeSearchFields = field.NewTable(append(slices.Clone(criteriaFields), orphansField, syncField,
		param.Number("at_most",
			"The maximum number of leases to revoke. If there are more, none is revoked. 0: no limit."))...).Named("RevokeSearch")
)

// These limit the number of leases on a page.
const (
	defaultFound = 1000    // in JSON, if the request has no limit
	maxFound     = 10_000  // the most in JSON
	maxLines     = 100_000 // the most, and the default, in the formats that are written line by line
)

// heldPerLease is about how much memory a stream keeps for each lease that it has yet to write, in bytes.
const heldPerLease = 256

// criteriaOf reads the criteria of a search.
func criteriaOf(in *field.Reader) lessor.Criteria {
	return lessor.Criteria{Prefix: in.String("prefix"), Mount: in.String("mount"), Role: in.String("role"), Accessor: in.String("accessor"),
		DisplayName: in.String("display_name"), Auth: in.String("auth"), Address: in.String("address"), Label: in.String("label")}
}

// criteriaToRevoke reads the criteria of a revocation or its preview.
func criteriaToRevoke(in *field.Reader) lessor.Criteria {
	k := criteriaOf(in)
	k.Orphans = in.Bool("include_orphans", false)
	return k
}

// choice reads a parameter that must have one of the given values, ignoring case. It returns the index of the value, and 0 if the
// parameter is absent or invalid. For an invalid one it records an error in the reader.
func choice(in *field.Reader, name string, values ...string) int {
	text := in.String(name)
	if text == "" {
		return 0
	}

	i := slices.Index(values, strings.ToLower(text))
	if i < 0 {
		in.Failf("%s: %q is unknown: use one of %s", name, lease.Printable(text), strings.Join(values, ", "))
	}
	return max(i, 0)
}

// These are the values of the parameters format, sort and status. The first of each is the default.
var (
	searchFormats = []string{"json", "ndjson", "csv"}
	searchOrders  = []string{"id", "issue_time", "expire_time", "-id", "-issue_time", "-expire_time"} // in the order of fsm.Order, twice
	leaseStatuses = []string{"any", "pending", "active", "revoking", "irrevocable", "ended"}          // lease.Status, then "ended"
)

// readSearch reads what a search selects, its order and its page. format is that of the response.
func readSearch(c route.Call, format string) lessor.SearchRequest {
	in := c.Reader()

	usual, most := defaultFound, maxFound
	if format != "json" {
		usual, most = maxLines, maxLines
	}
	limit := cmp.Or(in.Int("limit", 0), usual)
	if limit < 0 || limit > most {
		in.Failf("limit: %d is not between 1 and %d: page with 'after'", limit, most)
	}

	req := lessor.SearchRequest{Criteria: criteriaOf(in), Status: lease.Status(choice(in, "status", leaseStatuses...)),
		IssuedAfter: timeOf(in, "issued_after", c.Now()), IssuedBefore: timeOf(in, "issued_before", c.Now()),
		ExpiresAfter: timeOf(in, "expires_after", c.Now()), ExpiresBefore: timeOf(in, "expires_before", c.Now()),
		After: in.String("after"), Limit: limit}

	// A holder's orphans are listed, although a revocation spares them unless it is asked.
	req.Orphans = req.DisplayName != "" || req.Auth != ""

	// "ended" is not a status of its own. It follows the last one in leaseStatuses.
	if req.Status > lease.Irrevocable {
		req.Status, req.Ended = 0, true
	}
	return req
}

// searchLeases serves sys/leases/search.
func (h *leaseHandlers) searchLeases(c route.Call) (route.Response, error) {
	covered, err := c.Scope(nil)
	if err != nil {
		return route.Response{}, err
	}

	in := c.Reader()
	order := choice(in, "sort", searchOrders...)
	format := searchFormats[choice(in, "format", searchFormats...)]
	fields := chosenFields(in, covered.ChildNamespaces)
	req := readSearch(c, format)

	// The first three of searchOrders are ascending, and the other three are the same ones descending.
	req.Order, req.Descending = fsm.Order(order%3), order >= 3

	var username string
	username, req.Name = readUsername(c)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	var found *lessor.SearchResult
	if covered.ChildNamespaces {
		found, err = h.lessor.SearchAcross(c.Context(), covered.Namespaces, req, c.Now())
	} else {
		found, err = h.lessor.Search(c.Context(), c.Namespace().ID, req, c.Now())
	}
	if err != nil {
		return route.Response{}, err
	}
	notes := explainSearch(c, req, len(found.Leases) == 0 && found.Next == "")

	// A short page that has a successor means that the search has stopped early.
	var warnings []string
	if found.Next != "" && len(found.Leases) < req.Limit {
		warnings = append(warnings,
			"no index covers this search, and it has not scanned all leases yet: continue with 'after' set to 'next'")
	}
	leases := describeAllFound(c, found.Leases, covered, fields)

	// The formats with one lease on each line have no envelope, so what it would say goes into headers.
	if format != "json" {
		return route.Response{Notes: notes, Held: int64(len(found.Leases)) * heldPerLease, Stream: func(w http.ResponseWriter) error {
			for _, text := range warnings {
				w.Header().Add("Warning", `299 - "`+strings.ReplaceAll(lease.Printable(text), `"`, "'")+`"`)
			}
			if found.Next != "" {
				w.Header().Set(client.NextHeader, found.Next)
			}
			w.Header().Set(client.ChildNamespacesHeader, strconv.FormatBool(covered.ChildNamespaces))
			return writeFound(w, format, fields, leases)
		}}, nil
	}

	page := client.FoundLeases{Next: found.Next, Username: username, Scope: covered.Scope}
	encoded, err := encodeFound(page, fields, leases)
	return route.Response{Data: encoded, Warnings: warnings, MountType: route.SystemType, Notes: notes}, err
}

// explainSearch returns notes on what a search has not covered. none means that it is over, and has found nothing.
func explainSearch(c route.Call, req lessor.SearchRequest, none bool) *route.Notes {
	notes := &route.Notes{NoneFound: none, ReadsAsComplete: true}
	explainUsername(c, req.Name, notes)

	// A search by user name finds ended leases too, and is about no token that could have left others.
	if req.Name.IsZero() {
		notes.Criteria = new(req.Criteria)
	}
	return notes
}

// describeFound returns a lease that a search has found, with all fields.
func describeFound(f *lessor.FoundLease, now lease.Time) *client.FoundLease {
	l := f.Lease
	d := &client.FoundLease{ID: l.ID, Role: l.Role, Status: f.EffectiveStatus.String(), IssueTime: describe.Time(l.IssueTime),
		ExpireTime: describe.Time(l.ExpireTime), TTL: int64(l.Remaining(now).Seconds()),
		Renewals: int(l.Generation), LastRenewal: describe.Time(l.LastRenewal),
		Renewable: f.EffectiveStatus == lease.Active && l.Renewable && l.ExpireTime != 0,
		Labels:    l.Labels(), Requester: describe.Requester(f.From),
		MaxExpireTime: describe.Time(f.Bound.End), LimitedBy: string(f.Bound.Limit)}

	if f.Mount != nil {
		d.Mount = f.Mount.Path
	}

	// A lease that is not active has no time left, even if its expiry is still ahead.
	if f.EffectiveStatus != lease.Active {
		d.TTL = min(d.TTL, 0)
	}
	if e := l.Ending; e != nil {
		d.Cause, d.Attempts, d.NextAttempt, d.RevokeError = string(e.Cause), e.Attempts, describe.Time(e.NextAttempt), e.Error
	}
	return d
}

// canonicalLabel returns a label that is written as "key=value" in the form "key:value".
func canonicalLabel(label string) string {
	if at := strings.IndexAny(label, ":="); at >= 0 {
		return label[:at] + ":" + label[at+1:]
	}
	return label
}
