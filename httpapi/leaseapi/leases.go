package leaseapi

import (
	"cmp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/barrier"
)

var errNoLeaseID = lease.Errorf(lease.Invalid, "lease_id must be specified")

// oneLease returns an error if a call that acts on a single lease does not name one.
func oneLease(c route.Call) error {
	// The pipeline has already read the ID.
	c.Reader().Has("lease_id")

	if c.LeaseID() == "" {
		return errNoLeaseID
	}
	return nil
}

// leasePipeline decides what a call about leases may cover and show in the namespaces below its own.
type leasePipeline interface {
	// Preview returns the response that says what a revocation would end.
	Preview(c route.Call, of lessor.Criteria) (route.Response, error)
	// CheckOrphansIn returns an error unless the call may cover a holder's orphans in a namespace below.
	CheckOrphansIn(c route.Call, ns *fsm.Namespace) error
	// ShownNamespace returns the path of a namespace relative to the call's; "" for that itself, and for one that the caller may not see.
	ShownNamespace(c route.Call, id string) string
}

// leaseHandlers serve the paths of leases.
type leaseHandlers struct {
	pipeline leasePipeline
	lessor   *lessor.Lessor
	barrier  *barrier.Barrier
	state    *fsm.State
	nodeID   string
	targets  describe.Targets
}

var (
	leaseID      = param.Text("lease_id", "The lease.")
	syncField    = param.Flag("sync", "Whether to wait until all credentials are destroyed.")
	leaseList    = field.NewTable(append(field.Paging.Fields(), param.Flag("details", "Whether to describe each lease."))...)
	renewFields  = field.NewTable(leaseID, param.Increment)
	revokeFields = field.NewTable(leaseID, syncField, param.Preview)

	// The client node-vault repeats the prefix as path_prefix.
	prefixFields = field.NewTable(param.InPath("prefix", "The prefix of the lease IDs."), syncField, param.Preview).Harmless("path_prefix")
	prefixOnly   = field.NewTable(param.InPath("prefix", "The prefix of the lease IDs."), param.Preview).Harmless("path_prefix", "sync")

	// narrowing has the parameters that would seem to narrow the revocation of a prefix.
	narrowing = searchFields.With(param.Text("path_prefix", "The prefix of the lease IDs."))
)

// lookupLease serves sys/leases/lookup.
func (h *leaseHandlers) lookupLease(c route.Call) (route.Response, error) {
	if err := oneLease(c); err != nil {
		return route.Response{}, err
	}

	found, err := h.lessor.Lookup(c.Namespace().ID, c.LeaseID(), c.Now())
	if err != nil {
		return route.Response{}, err
	}
	lookup := describeLease(found, c.Now())

	// A lookup shows the data that is stored with a lease only to the token that owns it.
	isOwner := found.Lease.Owner == c.Token().Hash
	if isOwner && found.Lease.Kind != lease.OfToken && len(found.Lease.Data) > 0 {
		if err := c.BeforeDecoding(len(found.Lease.Data)); err != nil {
			return route.Response{}, err
		}
		lookup.Data, err = h.barrier.OpenData(found.Lease)
		if err != nil {
			return route.Response{}, err
		}
	}

	warnings := found.Lease.TokenWarnings(c.Now(), found.TokenEnd)
	resp := route.Response{
		Data:      lookup,
		TopLevel:  true,
		Renewable: found.Renewable,
		Warnings:  warnAboutRestoreHold(h.state, warnings),
		MountType: route.SystemType,
	}

	// The response has a token_ttl only if the lease's token ends before the lease does.
	if found.TokenEnd != 0 {
		resp.TokenTTL = &lookup.TokenTTL
	}
	return resp, nil
}

// listLeases serves sys/leases/lookup/:prefix with the verb LIST.
func (h *leaseHandlers) listLeases(c route.Call) (route.Response, error) {
	in := c.Reader()
	after := in.String("after")
	limit := in.Limit()
	details := in.Bool("details", false)
	if details && (limit == 0 || limit > maxDetails) {
		in.Failf("limit: details are returned for at most %d keys at a time: lower limit, and page with 'after'", maxDetails)
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	keys, more, err := h.lessor.List(c.Namespace().ID, c.Captured(), after, limit)
	if err != nil {
		return route.Response{}, err
	}
	if len(keys) == 0 {
		return route.Response{Notes: &route.Notes{NoneFound: after == ""}}, route.ErrNoData
	}

	page := client.LeaseList{KeyList: client.KeyList{Keys: keys}}
	if details {
		page.KeyInfo = h.keyInfo(c, keys)
	}

	if more {
		in.RequirePaging()
		page.Next = keys[len(keys)-1]
	}
	return route.Response{Data: page, MountType: route.SystemType}, in.Err()
}

// maxDetails is the maximum number of leases in a list with details.
const maxDetails = 500

// keyInfo returns details of the keys of a list that are leases, by key. A lease that has been removed in the meantime is omitted.
func (h *leaseHandlers) keyInfo(c route.Call, keys []string) map[string]client.LeaseInfo {
	info := make(map[string]client.LeaseInfo, len(keys))
	for _, key := range keys {
		// A key that ends in a slash is a directory.
		if strings.HasSuffix(key, "/") {
			continue
		}

		id := key
		if c.Captured() != "" {
			id = strings.TrimSuffix(c.Captured(), "/") + "/" + key
		}
		found, err := h.lessor.Lookup(c.Namespace().ID, id, c.Now())
		if err != nil {
			continue
		}

		l := describeLease(found, c.Now())
		info[key] = client.LeaseInfo{Status: l.Status, IssueTime: l.IssueTime,
			ExpireTime: l.ExpireTime, TTL: l.TTL, Renewable: l.Renewable, Requester: l.Requester, Username: l.Username}
	}
	return info
}

// renewLease serves sys/leases/renew, with the ID in body or path.
func (h *leaseHandlers) renewLease(c route.Call) (route.Response, error) {
	if err := oneLease(c); err != nil {
		return route.Response{}, err
	}
	in := c.Reader()
	increment := in.Duration("increment")
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	// An item of a batch joins the commands that are proposed together, if it can, and gets its result later.
	if together := c.Together(); together != nil {
		then := func(le *lease.Lease, warnings []string, err error) { c.Joined(h.renewed(c, le, warnings, err)) }
		joined, err := together.Renew(c.Context(), c.Namespace().ID, c.LeaseID(), increment, then)
		if joined {
			return route.Response{}, cmp.Or(err, route.ErrJoined)
		}
	}

	le, warnings, err := h.lessor.Renew(c.Context(), c.Earlier(), c.Namespace().ID, c.LeaseID(), increment)
	return h.renewed(c, le, warnings, err)
}

// renewed returns the response with a renewed lease.
func (h *leaseHandlers) renewed(c route.Call, le *lease.Lease, warnings []string, err error) (route.Response, error) {
	if err != nil {
		return route.Response{}, err
	}

	// The TTL counts from the renewal, not from now.
	ttl := le.Remaining(max(le.LastRenewal, le.IssueTime))
	resp := route.Response{
		LeaseID:       le.ID,
		Renewable:     le.Renewable,
		LeaseDuration: describe.Seconds(ttl),
		TokenTTL:      describe.TokenTTL(h.state, le, le.LastRenewal, warnings),
		Warnings:      warnings,
		MountType:     route.SystemType,
	}

	// The holder of a lock needs its TTL more exactly than in whole seconds.
	if le.IsLock() {
		resp.Data = client.LockRenewal{TTLMS: ttl.Milliseconds()}
	}
	return resp, nil
}

// revokeLease serves sys/leases/revoke, with the ID in body or path.
func (h *leaseHandlers) revokeLease(c route.Call) (route.Response, error) {
	in := c.Reader()
	sync := in.Bool("sync", false)
	if err := cmp.Or(in.Err(), h.revocable(c)); err != nil {
		return route.Response{}, err
	}

	outlasting := h.lessor.OutlastingLease(c.Namespace().ID, c.LeaseID())

	// An item of a batch that does not wait for its target joins the commands that are proposed together.
	if together := c.Together(); together != nil && !sync {
		joinRevocation(c, together, outlasting)
		return route.Response{}, route.ErrJoined
	}

	r, err := h.lessor.RevokeLease(c.Context(), c.Earlier(), c.Token().Hash, c.Namespace().ID, c.LeaseID(), sync)

	notes := &route.Notes{Outlasting: outlasting}
	notes.CountRevoked(r.Leases, err)
	if strings.HasPrefix(c.LeaseID(), route.AuthPrefix) {
		notes.Criteria = &lessor.Criteria{Prefix: c.LeaseID()}
	}
	return route.Revoked(r.Job, sync, notes), err
}

// joinRevocation adds the revocation of the call's lease to the commands of its batch.
func joinRevocation(c route.Call, together *lessor.Batch, outlasting []string) {
	// Few of a batch's thousands of items have anything to note, and the others need no memory for it.
	var notes *route.Notes
	if len(outlasting) > 0 {
		notes = &route.Notes{Outlasting: outlasting}
	}

	then := func(job uint64, err error) { c.Joined(route.Revoked(job, false, notes), err) }
	together.Revoke(c.Context(), c.Token().Hash, c.Namespace().ID, c.LeaseID(), then)
}

// revocable returns an error if the revocation of a single lease would succeed, and yet miss the lease that its caller means.
func (h *leaseHandlers) revocable(c route.Call) error {
	if err := oneLease(c); err != nil {
		return err
	}

	id, ns := c.LeaseID(), c.Namespace().ID
	home, _ := lease.NamespaceOfID(id)
	var exists, elsewhere bool
	h.state.Read(func(v *fsm.View) {
		exists = v.Lease(id) != nil
		elsewhere = home != ns && v.Namespace(home) != nil
	})

	switch err := lease.CheckID(id); {
	case err != nil && !exists:
		return errInvalidID(err.Error())
	case elsewhere:
		return errElsewhere
	case exists:
		return nil
	}

	// A path can end like an ID, as with the hash of a commit. The ID is well-formed, so the list cannot fail.
	if below, _, _ := h.lessor.List(ns, id, "", 1); len(below) > 0 {
		return errInvalidID("it is a path with leases below it")
	}
	return nil
}

// errElsewhere refuses the revocation of a lease whose ID leads sideways or upwards, whether or not the lease exists.
var errElsewhere = lease.Invalidf("nothing was revoked: the lease belongs neither to this namespace nor to one below it: " +
	"name its namespace, or the root namespace")

// errInvalidID refuses the revocation of a text that is no lease ID. Its first message is Vault's.
func errInvalidID(reason string) error {
	return &lease.Error{Code: lease.Invalid, Message: "invalid lease ID", Details: []string{
		"nothing was revoked: " + reason,
		"sys/leases/revoke-prefix revokes all leases below a path, and sys/leases/search finds a lease by its username",
	}}
}

// revokePrefix serves sys/leases/revoke-prefix.
func (h *leaseHandlers) revokePrefix(c route.Call) (route.Response, error) {
	in := c.Reader()
	sync := in.Bool("sync", false)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}

	return h.revokeCaptured(c, lessor.PrefixOptions{Sync: sync, Earlier: c.Earlier()})
}

// revokeForce serves sys/leases/revoke-force, which always waits.
func (h *leaseHandlers) revokeForce(c route.Call) (route.Response, error) {
	return h.revokeCaptured(c, lessor.PrefixOptions{Force: true, Earlier: c.Earlier()})
}

// revokeCaptured revokes the leases below the prefix in the path.
func (h *leaseHandlers) revokeCaptured(c route.Call, how lessor.PrefixOptions) (route.Response, error) {
	of := lessor.Criteria{Prefix: c.Captured()}
	notes := &route.Notes{Criteria: &of, Outlasting: h.lessor.Outlasting(c.Namespace().ID, of)}

	r, err := h.lessor.RevokePrefix(c.Context(), c.Namespace().ID, c.Captured(), how)
	notes.CountRevoked(r.Leases, err)
	return route.Revoked(r.Job, how.Sync || how.Force, notes), err
}

// tidyStarted is Vault's text, unchanged because scripts may look for it.
const tidyStarted = "Tidy operation successfully started. Any information from the operation will be printed to the server logs."

// tidyLeases serves sys/leases/tidy.
func (h *leaseHandlers) tidyLeases(c route.Call) (route.Response, error) {
	job, _, err := h.lessor.Tidy(c.Context(), c.Namespace().ID)
	if err != nil {
		return route.Response{}, err
	}

	resp := route.Accepted(job)
	resp.Enveloped = true
	resp.MountType = route.SystemType
	resp.Warnings = []string{tidyStarted}
	return resp, nil
}

// describeLease returns the response to the lookup of a lease.
func describeLease(f *lessor.LookupResult, now lease.Time) *client.LeaseLookup {
	l := f.Lease
	look := &client.LeaseLookup{
		ID: l.ID, IssueTime: l.IssueTime.Std(), ExpireTime: describe.Time(l.ExpireTime), LastRenewal: describe.Time(l.LastRenewal),
		TTL: int64(f.TTL / time.Second), Renewable: f.Renewable, Path: l.Path(), Status: f.EffectiveStatus.String(),
		NamespacePath: f.NamespacePath, Role: l.Role, Labels: l.Labels(), Requester: describe.Requester(f.From),
		MaxExpireTime: describe.Time(f.Bound.End), LimitedBy: string(f.Bound.Limit), TokenMaxExpireTime: describe.Time(f.TokenBound),
	}
	look.LastRenewalTime, look.Username = look.LastRenewal, l.ExternalName()

	if f.TokenEnd != 0 {
		look.TokenExpireTime, look.TokenTTL = describe.Time(f.TokenEnd), int64(f.TokenEnd.Sub(now)/time.Second)
	}

	// A token that could be renewed has no TokenEnd, but takes the lease with it all the same unless somebody does renew it.
	if f.End != 0 && f.End != l.ExpireTime && f.End != f.TokenEnd {
		look.EndTime = describe.Time(f.End)
	}

	// A lease that has ended also shows how its revocation is going, and what holds it up.
	if e := l.Ending; e != nil {
		look.Cause, look.Attempts, look.RevokeError = string(e.Cause), e.Attempts, e.Error
		look.NextAttempt = describe.Time(e.NextAttempt)
		look.StillValid = e.StillValid
		look.Throttled = f.Throttled
		if f.Mount != nil {
			look.Frozen, look.TargetDown = describe.Frozen(f.Mount, now), describe.Down(f.Mount.DownAt(l.Connection))
		}
	}
	return look
}

// warnAboutRestoreHold appends to the warnings of a lookup that no credential is destroyed, if the cluster is on hold.
func warnAboutRestoreHold(state *fsm.State, warnings []string) []string {
	const held = ": nothing is destroyed until an operator releases the hold"

	var hold *fsm.RestoreHold
	state.Read(func(v *fsm.View) { hold = v.RestoreHold() })

	switch {
	case hold.IsRecovery():
		return append(warnings, "the cluster was recovered"+held)
	case hold != nil:
		return append(warnings, "a snapshot was restored"+held)
	}
	return warnings
}
