package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/apidoc"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// searchRoutes returns the rows of the route table for previews and searches.
func (h *leaseHandlers) searchRoutes() []route {
	return []route{
		{path: "sys/leases/preview", operation: read | write, access: sudo, queryOnWrite: true,
			input: previewFields, query: apidoc.QueryOf(previewFields), body: client.Search{}, output: client.RevocationPreview{},
			serve: h.previewRevocation, help: "Shows what a revocation of the leases that match a search would end. Revokes nothing."},
		{path: "sys/leases/search", operation: read, access: sudo, large: true,
			input: searchFields, output: client.FoundLeases{}, media: []string{"text/csv", "application/x-ndjson"}, serve: h.searchLeases,
			help: "Finds leases: prefix, mount, role, accessor, display_name, auth, address, label, username, status, " +
				"expires_before, expires_after, issued_before, issued_after, sort, after, limit, fields, format, " +
				"include_child_namespaces."},
	}
}

// These are the parameters of searches.
var (
	// criteriaFields select leases, in searches, previews and revocations alike. displayOf depends on their order.
	criteriaFields = []field.Field{
		leasePrefix,
		pathField("mount", "The mount of the leases, by its path or accessor."),
		textField("role", "The role of the leases."),
		textField("accessor", "The accessor of the token that requested them."),
		textField("display_name", "The display name of that token."),
		pathField("auth", "The auth method of the requester's login, with or without its role: kubernetes/builds."),
		networkField("address", "The IP address of the requester, or a network."),
		{Name: "label", Kind: field.Text, Canonical: canonicalLabel, Help: "A label of the leases: key:value."},
	}
	searchFields = field.NewTable(append(slices.Clone(criteriaFields),
		usernameField,
		textField("status", "pending, active, revoking or irrevocable; ended: revoking or irrevocable."),
		textField("expires_before", "Only leases that expire before this time, such as +1h."),
		textField("expires_after", "Only leases that expire after this time."),
		textField("issued_before", "Only leases that were issued before this time, such as -1d."),
		textField("issued_after", "Only leases that were issued after this time."),
		textField("sort", "id, issue_time or expire_time; a leading - reverses the order."),
		pageAfter, pageLimit,
		field.Field{Name: "fields", Kind: field.Strings,
			Help: "The fields to return; default: all but namespace, engine, username and end_time."},
		textField("format", "json, ndjson or csv."),
		childrenField)...)
	previewFields      = field.NewTable(criteriaFields...)
	revokeSearchFields = field.NewTable(append(slices.Clone(criteriaFields), syncField,
		numberField("at_most",
			"The maximum number of leases to revoke. If there are more, none is revoked. 0: no limit."))...).Named("RevokeSearch")
)

// These limit the number of leases on a page.
const (
	defaultFound = 1000    // in JSON, if the request has no limit
	maxFound     = 10_000  // the most in JSON
	maxLines     = 100_000 // the most, and the default, in the formats that are written line by line
)

// criteriaOf reads the criteria of a search.
func criteriaOf(in *field.Reader) lessor.Criteria {
	return lessor.Criteria{Prefix: in.String("prefix"), Mount: in.String("mount"), Role: in.String("role"), Accessor: in.String("accessor"),
		DisplayName: in.String("display_name"), Auth: in.String("auth"), Address: in.String("address"), Label: in.String("label")}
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
func readSearch(c *call, format string) lessor.SearchRequest {
	in := c.reader()

	usual, most := defaultFound, maxFound
	if format != "json" {
		usual, most = maxLines, maxLines
	}
	limit := cmp.Or(in.Int("limit", 0), usual)
	if limit < 0 || limit > most {
		in.Failf("limit: %d is not between 1 and %d: page with 'after'", limit, most)
	}

	req := lessor.SearchRequest{Criteria: criteriaOf(in), Status: lease.Status(choice(in, "status", leaseStatuses...)),
		IssuedAfter: timeOf(in, "issued_after", c.basis.now), IssuedBefore: timeOf(in, "issued_before", c.basis.now),
		ExpiresAfter: timeOf(in, "expires_after", c.basis.now), ExpiresBefore: timeOf(in, "expires_before", c.basis.now),
		After: in.String("after"), Limit: limit}

	// "ended" is not a status of its own. It follows the last one in leaseStatuses.
	if req.Status > lease.Irrevocable {
		req.Status, req.Ended = 0, true
	}
	return req
}

// searchLeases serves sys/leases/search.
func (h *leaseHandlers) searchLeases(c *call) (response, error) {
	covered, err := h.authorizer.scopeOf(c, nil)
	if err != nil {
		return response{}, err
	}

	in := c.reader()
	order := choice(in, "sort", searchOrders...)
	format := searchFormats[choice(in, "format", searchFormats...)]
	fields := chosenFields(in, covered.ChildNamespaces)
	req := readSearch(c, format)

	// The first three of searchOrders are ascending, and the other three are the same ones descending.
	req.Order, req.Descending = fsm.Order(order%3), order >= 3

	var username string
	username, req.Name = c.readUsername()
	if err := in.Err(); err != nil {
		return response{}, err
	}

	var found *lessor.SearchResult
	if covered.ChildNamespaces {
		found, err = h.lessor.SearchAcross(c.ctx, covered.namespaces, req, c.basis.now)
	} else {
		found, err = h.lessor.Search(c.ctx, c.ns.id, req, c.basis.now)
	}
	if err != nil {
		return response{}, err
	}
	c.explainSearch(covered, req, len(found.Leases) == 0 && found.Next == "")

	// A short page that has a successor means that the search has stopped early.
	warnings := in.Warnings()
	if found.Next != "" && len(found.Leases) < req.Limit {
		warnings = append(warnings,
			"no index covers this search, and it has not scanned all leases yet: continue with 'after' set to 'next'")
	}
	leases := describeAllFound(found.Leases, covered, fields, c.basis.now)

	// The formats with one lease on each line have no envelope, so what it would say goes into headers.
	if format != "json" {
		return response{held: int64(len(found.Leases)) * sizePerItem, stream: func(w http.ResponseWriter) error {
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

	page := client.FoundLeases{Leases: make([]client.FoundLease, 0, len(found.Leases)), Next: found.Next, Username: username,
		Scope: covered.Scope}
	for l := range leases {
		page.Leases = append(page.Leases, fields.Pick(l))
	}
	return response{data: page, warnings: warnings, mountType: systemType}, nil
}

// explainSearch records what a search has not covered. none means that it is over, and has found nothing.
func (c *call) explainSearch(covered *scope, req lessor.SearchRequest, none bool) {
	c.tellNoneFound(none)
	c.tellReadsAsComplete()
	c.explainUsername(req.Name, none)

	// A search by user name finds ended leases too, and is about no token that could have left others.
	if req.Name.IsZero() {
		c.tellCriteria(req.Criteria)
	}

	if req.Auth != "" && len(covered.namespaces) > 1 {
		c.tellNotCovered("-auth may miss what a login holds in namespaces below its own: " +
			"leave it out, and filter -format=csv by its columns auth_namespace, auth and auth_role")
	}
}

// describeFound returns a lease that a search has found, with all fields.
func describeFound(f *lessor.FoundLease, now lease.Time) *client.FoundLease {
	l := f.Lease
	d := &client.FoundLease{ID: l.ID, Role: l.Role, Status: f.EffectiveStatus.String(), IssueTime: timeOrNil(l.IssueTime),
		ExpireTime: timeOrNil(l.ExpireTime), TTL: int64(l.Remaining(now).Seconds()),
		Renewals: int(l.Generation), LastRenewal: timeOrNil(l.LastRenewal),
		Renewable: f.EffectiveStatus == lease.Active && l.Renewable && l.ExpireTime != 0,
		Labels:    l.Labels(), Requester: describeRequester(f.From),
		MaxExpireTime: timeOrNil(f.Bound.End), LimitedBy: string(f.Bound.Limit)}

	if f.Mount != nil {
		d.Mount = f.Mount.Path
	}

	// A lease that is not active has no time left, even if its expiry is still ahead.
	if f.EffectiveStatus != lease.Active {
		d.TTL = min(d.TTL, 0)
	}
	if e := l.Ending; e != nil {
		d.Cause, d.Attempts, d.NextAttempt, d.RevokeError = string(e.Cause), e.Attempts, timeOrNil(e.NextAttempt), e.Error
	}
	return d
}

// revokeFound serves sys/leases/revoke-search.
func (h *leaseHandlers) revokeFound(c *call) (response, error) {
	in := c.reader()
	k, how := criteriaOf(in), lessor.FoundOptions{Sync: in.Bool("sync", false), AtMost: in.Int("at_most", 0), Earlier: c.earlier()}

	// An empty value must not widen the revocation. But if there are no criteria at all, the lessor's error is more useful, since it says
	// which ones exist.
	if k != (lessor.Criteria{}) {
		c.refuseEmpty("nothing was revoked", append(revokeSearchFields.Pick("at_most"), criteriaFields...)...)
	}
	if how.AtMost < 0 {
		in.Failf("at_most: %d is not a number of leases", how.AtMost)
	}

	// A search has more parameters than a revocation, such as status and limit. Ignoring one would revoke more than the same search shows.
	for _, f := range searchFields.Fields() {
		narrows := f.Name != childrenField.Name &&
			!slices.ContainsFunc(criteriaFields, func(k field.Field) bool { return k.Name == f.Name })
		if _, sent := c.params[f.Name]; sent && narrows {
			in.Failf("%s: a revocation cannot be limited by this parameter: it ends all leases that meet the other criteria", f.Name)
		}
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	// An unknown parameter is an error here, because a misspelt criterion would revoke more than was meant.
	if unknown := in.Warnings(); len(unknown) > 0 {
		return response{}, lease.Errorf(lease.Invalid, "nothing was revoked: %s", strings.Join(unknown, ". "))
	}

	c.tellOutlasting(h.lessor.Outlasting(c.ns.id, k))
	job, err := h.lessor.RevokeFound(c.ctx, c.ns.id, k, displayOf(k), how)
	c.tellCriteria(k)
	if err == nil && h.lessor.FoundNothing(c.ctx, c.ns.id, k, job) {
		c.tellNoneRevoked()
	}
	return c.revoked(job, how.Sync, err)
}

// displayOf describes criteria as the parameters that were given, such as "mount=database role=reader".
func displayOf(k lessor.Criteria) string {
	var given []string
	for i, value := range [...]string{k.Prefix, k.Mount, k.Role, k.Accessor, k.DisplayName, k.Auth, k.Address, k.Label} {
		if value != "" {
			given = append(given, criteriaFields[i].Name+"="+lease.Printable(value))
		}
	}
	return strings.Join(given, " ")
}
