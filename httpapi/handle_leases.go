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
	"github.com/leasehold/leasehold/lessor/barrier"
)

var errNoLeaseID = lease.Errorf(lease.Invalid, "lease_id must be specified")

// oneLease returns an error if a call that acts on a single lease does not name one.
func (c *call) oneLease() error {
	// The authorizer has already read the ID into c.leaseID.
	c.reader().Has("lease_id")

	if c.leaseID == "" {
		return errNoLeaseID
	}
	return nil
}

// leaseHandlers serve the paths of leases.
type leaseHandlers struct {
	lessor     *lessor.Lessor
	barrier    *barrier.Barrier
	state      *fsm.State
	nodeID     string
	targets    targetStatus
	authorizer *authorizer

	vaultStatusCodes bool // see Config
}

func (h *leaseHandlers) routes() []route {
	// These routes also exist under their old paths, without "leases/".
	renamed := []route{
		{path: "sys/leases/renew", operation: write, where: onLeader, finish: finished, oneLease: "renew",
			input: renewFields, body: client.LeaseRequest{}, statuses: "200", serve: h.renewLease,
			output: new(client.LockRenewal), help: "Extends a lease: lease_id, increment (from now)."},
		{path: "sys/leases/renew/{lease_id}", operation: write, where: onLeader, finish: finished, oneLease: "renew",
			input: renewFields, body: client.LeaseRequest{}, statuses: "200", serve: h.renewLease,
			output: new(client.LockRenewal), help: "Extends the lease in the path: increment (from now)."},
		{path: "sys/leases/revoke", operation: write, where: onLeader, finish: finished, oneLease: "revoke",
			input: revokeFields, body: client.LeaseRequest{}, output: client.RevocationPreview{}, statuses: queuedOrPreview,
			serve: h.revokeLease, preview: oneLeaseID, slow: true, slowIfSync: true, vault204: true,
			help: "Revokes a lease: lease_id, sync (wait until its credential is destroyed)."},
		{path: "sys/leases/revoke/{lease_id}", operation: write, where: onLeader, finish: finished, oneLease: "revoke",
			input: revokeFields, body: client.LeaseRequest{}, output: client.RevocationPreview{}, statuses: queuedOrPreview,
			serve: h.revokeLease, preview: oneLeaseID, slow: true, slowIfSync: true, vault204: true,
			help: "Revokes the lease in the path: sync (wait until its credential is destroyed)."},
		{path: "sys/leases/revoke-prefix/{prefix}", operation: write, where: onLeader, finish: finished, access: sudo,
			input: prefixFields, body: client.LeaseRequest{}, output: client.RevocationPreview{}, statuses: queuedOrPreview,
			serve: h.revokePrefix, preview: capturedPrefix, slow: true, slowIfSync: true, vault204: true,
			help: "Revokes all leases below a prefix: sync (wait until their credentials are destroyed)."},
		{path: "sys/leases/revoke-force/{prefix}", operation: write, where: onLeader, finish: finished, access: sudo,
			input: prefixOnly, output: client.RevocationPreview{}, statuses: doneOrPreview, serve: h.revokeForce,
			preview: capturedPrefix, slow: true, help: "Revokes all leases below a prefix, even if their credentials cannot be destroyed."},
	}

	return slices.Concat([]route{
		{path: "sys/leases/lookup", operation: write, oneLease: "lookup",
			input: field.NewTable(leaseID), body: client.LeaseRequest{},
			output: client.LeaseLookup{}, form: apidoc.AtTop, serve: h.lookupLease, help: "Describes a lease: lease_id."},
		{path: "sys/leases/lookup", operation: list, access: sudo, input: leaseList, output: client.LeaseList{}, serve: h.listLeases,
			help: "Lists one level of lease IDs: after, limit, details."},
		{path: "sys/leases/lookup/{prefix}", operation: list, access: sudo, input: leaseList,
			output: client.LeaseList{}, serve: h.listLeases, help: "Lists one level of lease IDs below a prefix: after, limit, details."},
	}, renamed, []route{
		{path: "sys/leases/revoke-search", operation: write, where: onLeader, finish: finished, access: sudo,
			input: revokeSearchFields, statuses: queued, serve: h.revokeFound, slow: true, slowIfSync: true, queryOnWrite: true,
			help: "Revokes all leases that match a search: its criteria, sync (wait until the credentials are destroyed)."},
		{path: "sys/leases/tidy", operation: write, where: onLeader, statuses: "202w",
			serve: h.tidyLeases, help: "Revokes leases whose token no longer exists."},
	}, h.irrevocableRoutes(), h.searchRoutes(), h.statsRoutes(), h.jobRoutes(), oldPaths(renamed))
}

var (
	leaseID      = textField("lease_id", "The lease.")
	syncField    = flagField("sync", "Whether to wait until all credentials are destroyed.")
	leaseList    = field.NewTable(append(field.Paging.Fields(), flagField("details", "Whether to describe each lease."))...)
	renewFields  = field.NewTable(leaseID, increment)
	revokeFields = field.NewTable(leaseID, syncField, previewField)
	prefixFields = field.NewTable(inPath("prefix", "The prefix of the lease IDs."), syncField, previewField)
	prefixOnly   = field.NewTable(inPath("prefix", "The prefix of the lease IDs."), previewField)
)

// lookupLease serves sys/leases/lookup.
func (h *leaseHandlers) lookupLease(c *call) (response, error) {
	if err := c.oneLease(); err != nil {
		return response{}, err
	}

	found, err := h.lessor.Lookup(c.ns.id, c.leaseID, c.basis.now)
	if err != nil {
		return response{}, err
	}
	lookup := describeLease(found, c.basis.now)

	// A lookup shows the data that is stored with a lease only to the token that owns it.
	isOwner := found.Lease.Owner == c.caller.token.Hash
	if isOwner && found.Lease.Kind != lease.OfToken && len(found.Lease.Data) > 0 {
		if err := c.beforeDecoding(len(found.Lease.Data)); err != nil {
			return response{}, err
		}
		lookup.Data, err = h.barrier.OpenData(found.Lease)
		if err != nil {
			return response{}, err
		}
	}

	warnings := append(found.Lease.TokenWarnings(c.basis.now, found.TokenEnd), c.reader().Warnings()...)
	resp := response{
		data:      lookup,
		topLevel:  true,
		renewable: found.Renewable,
		warnings:  warnAboutRestoreHold(h.state, warnings),
		mountType: systemType,
	}

	// The response has a token_ttl only if the lease's token ends before the lease does.
	if found.TokenEnd != 0 {
		resp.tokenTTL = &lookup.TokenTTL
	}
	return resp, nil
}

// listLeases serves sys/leases/lookup/:prefix with the verb LIST.
func (h *leaseHandlers) listLeases(c *call) (response, error) {
	in := c.reader()
	after := in.String("after")
	limit := in.Limit()
	details := in.Bool("details", false)
	if details && (limit == 0 || limit > maxDetails) {
		in.Failf("limit: details are returned for at most %d keys at a time: lower limit, and page with 'after'", maxDetails)
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}

	keys, more, err := h.lessor.List(c.ns.id, c.captured, after, limit)
	if err != nil {
		return response{}, err
	}
	if len(keys) == 0 {
		c.tellNoneFound(after == "")
		return response{}, errNoData
	}

	page := client.LeaseList{KeyList: client.KeyList{Keys: keys}}
	if details {
		page.KeyInfo = h.keyInfo(c, keys)
	}

	warnings := in.Warnings()
	if more {
		page.Next = keys[len(keys)-1]

		// A caller who has asked for more than one response can hold must learn that the list was cut.
		if limit == 0 || limit > lessor.MaxListKeys {
			warnings = append(warnings, "only the first "+strconv.Itoa(len(keys))+" keys are listed: page with 'after' and 'limit'")
		}
	}
	return response{data: page, warnings: warnings, mountType: systemType}, nil
}

// maxDetails is the maximum number of leases in a list with details.
const maxDetails = 500

// keyInfo returns details of the keys of a list that are leases, by key. A lease that has been removed in the meantime is omitted.
func (h *leaseHandlers) keyInfo(c *call, keys []string) map[string]client.LeaseInfo {
	info := make(map[string]client.LeaseInfo, len(keys))
	for _, key := range keys {
		// A key that ends in a slash is a directory.
		if strings.HasSuffix(key, "/") {
			continue
		}

		id := key
		if c.captured != "" {
			id = strings.TrimSuffix(c.captured, "/") + "/" + key
		}
		found, err := h.lessor.Lookup(c.ns.id, id, c.basis.now)
		if err != nil {
			continue
		}

		l := describeLease(found, c.basis.now)
		info[key] = client.LeaseInfo{Status: l.Status, IssueTime: l.IssueTime,
			ExpireTime: l.ExpireTime, TTL: l.TTL, Renewable: l.Renewable, Requester: l.Requester}
	}
	return info
}

// renewLease serves sys/leases/renew, with the ID in body or path.
func (h *leaseHandlers) renewLease(c *call) (response, error) {
	if err := c.oneLease(); err != nil {
		return response{}, err
	}
	in := c.reader()
	increment := in.Duration("increment")
	if err := in.Err(); err != nil {
		return response{}, err
	}

	// An item of a batch joins the commands that are proposed together, if it can, and gets its result later.
	if together := c.together(); together != nil {
		then := func(le *lease.Lease, warnings []string, err error) { c.joined(h.renewed(c, le, warnings, err)) }
		joined, err := together.Renew(c.ctx, c.ns.id, c.leaseID, increment, then)
		if joined {
			return response{}, cmp.Or(err, errJoined)
		}
	}

	le, warnings, err := h.lessor.Renew(c.ctx, c.earlier(), c.ns.id, c.leaseID, increment)
	return h.renewed(c, le, warnings, err)
}

// renewed returns the response with a renewed lease.
func (h *leaseHandlers) renewed(c *call, le *lease.Lease, warnings []string, err error) (response, error) {
	if err != nil {
		return response{}, err
	}

	// The TTL counts from the renewal, not from now.
	ttl := le.Remaining(max(le.LastRenewal, le.IssueTime))
	resp := response{
		leaseID:       le.ID,
		renewable:     le.Renewable,
		leaseDuration: seconds(ttl),
		tokenTTL:      tokenTTLOf(h.state, le, le.LastRenewal, warnings),
		warnings:      append(warnings, c.reader().Warnings()...),
		mountType:     systemType,
	}

	// The holder of a lock needs its TTL more exactly than in whole seconds.
	if le.IsLock() {
		resp.data = client.LockRenewal{TTLMS: ttl.Milliseconds()}
	}
	return resp, nil
}

// revokeLease serves sys/leases/revoke, with the ID in body or path.
func (h *leaseHandlers) revokeLease(c *call) (response, error) {
	if err := c.oneLease(); err != nil {
		return response{}, err
	}
	in := c.reader()
	sync := in.Bool("sync", false)
	if err := in.Err(); err != nil {
		return response{}, err
	}

	c.tellOutlasting(h.lessor.OutlastingLease(c.ns.id, c.leaseID))

	// An item of a batch that does not wait for its target joins the commands that are proposed together.
	if together := c.together(); together != nil && !sync {
		// A joined revocation does not report whether the lease existed. But an ID of another namespace cannot exist in this one.
		home, _ := lease.NamespaceOfID(c.leaseID)
		c.tellNoneFound(home != c.ns.id)

		then := func(job uint64, err error) { c.joined(c.revoked(job, false, err)) }
		together.Revoke(c.ctx, c.caller.token.Hash, c.ns.id, c.leaseID, then)
		return response{}, errJoined
	}

	r, err := h.lessor.RevokeLease(c.ctx, c.earlier(), c.caller.token.Hash, c.ns.id, c.leaseID, sync)
	if strings.HasPrefix(c.leaseID, authPrefix) {
		c.tellCriteria(lessor.Criteria{Prefix: c.leaseID})
	}
	c.tellRevoked(r, err)
	return c.revoked(r.Job, sync, err)
}

// revokePrefix serves sys/leases/revoke-prefix.
func (h *leaseHandlers) revokePrefix(c *call) (response, error) {
	in := c.reader()
	sync := in.Bool("sync", false)
	if err := in.Err(); err != nil {
		return response{}, err
	}

	c.tellOutlasting(h.lessor.Outlasting(c.ns.id, lessor.Criteria{Prefix: c.captured}))
	r, err := h.lessor.RevokePrefix(c.ctx, c.ns.id, c.captured, lessor.PrefixOptions{Sync: sync, Earlier: c.earlier()})
	c.tellCriteria(lessor.Criteria{Prefix: c.captured})
	c.tellRevoked(r, err)
	return c.revoked(r.Job, sync, err)
}

// revokeForce serves sys/leases/revoke-force, which always waits.
func (h *leaseHandlers) revokeForce(c *call) (response, error) {
	c.tellOutlasting(h.lessor.Outlasting(c.ns.id, lessor.Criteria{Prefix: c.captured}))
	r, err := h.lessor.RevokePrefix(c.ctx, c.ns.id, c.captured, lessor.PrefixOptions{Force: true, Earlier: c.earlier()})
	c.tellCriteria(lessor.Criteria{Prefix: c.captured})
	c.tellRevoked(r, err)
	return c.revoked(r.Job, true, err)
}

// tellRevoked adds the number of revoked leases to the response. The status cannot show that there were none, because Vault's
// clients expect success.
func (c *call) tellRevoked(r lessor.Revoked, err error) {
	if err == nil || r.Leases != 0 {
		c.w.Header()[client.RevokedHeader] = []string{strconv.Itoa(r.Leases)}
	}
	c.tellNoneFound(err == nil && r.Leases == 0)
}

// tellNoneRevoked adds to the response that no lease was revoked. It is for revocations that know their number of leases only if it is 0.
func (c *call) tellNoneRevoked() { c.tellRevoked(lessor.Revoked{}, nil) }

// revoked returns the response to a revocation: 204 if the call has waited for its job, otherwise 202.
func (c *call) revoked(job uint64, waited bool, err error) (response, error) {
	if err != nil {
		// The job goes on after a wait that has failed, so the error names it too.
		if job != 0 {
			c.w.Header()[client.JobHeader] = []string{strconv.FormatUint(job, 10)}
		}
		return response{}, err
	}

	c.tellWaited(waited)
	resp := accepted(job)
	if waited {
		resp.status = http.StatusNoContent
	}
	return resp, nil
}

// useVaultStatus changes a revocation's 202 to 204 if the node is configured so, Vault has the route, and the parameter sync is absent.
func (h *leaseHandlers) useVaultStatus(c *call, resp *response) {
	if !h.vaultStatusCodes || !c.route.vault204 {
		return
	}
	if resp.status == http.StatusAccepted && c.params["sync"] == nil {
		resp.status = http.StatusNoContent
	}
}

// tidyStarted is Vault's text, unchanged because scripts may look for it.
const tidyStarted = "Tidy operation successfully started. Any information from the operation will be printed to the server logs."

// tidyLeases serves sys/leases/tidy.
func (h *leaseHandlers) tidyLeases(c *call) (response, error) {
	job, _, err := h.lessor.Tidy(c.ctx, c.ns.id)
	if err != nil {
		return response{}, err
	}

	resp := accepted(job)
	resp.enveloped = true
	resp.mountType = systemType
	resp.warnings = append([]string{tidyStarted}, c.reader().Warnings()...)
	return resp, nil
}
