package httpapi

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/quotas"
)

// quotaHandlers serve the paths for quotas.
type quotaHandlers struct {
	state *fsm.State
	rules *quotas.Rules
}

const (
	leaseQuotaPath = "sys/quotas/lease-count"
	rateQuotaPath  = "sys/quotas/rate-limit"
)

func (h *quotaHandlers) routes() []route {
	return []route{
		{path: "sys/quotas/config", operation: read, output: client.QuotaConfig{},
			serve: h.readConfig, help: "Reads the settings of all quotas."},
		{path: "sys/quotas/config", operation: write, where: onLeader, input: quotaConfigFields, body: client.QuotaConfigInput{},
			serve: h.writeConfig, help: "Changes the settings of all quotas. Omitted settings stay the same."},
		{path: "sys/quotas/usage", operation: read, input: field.NewTable(pageLimit), output: client.QuotaUsage{}, serve: h.usage,
			help: "Lists the lease quotas with their usage and their largest users, fullest first."},
		{path: leaseQuotaPath, operation: list, input: field.Paging, output: client.KeyList{},
			serve: h.listQuotas(fsm.LeaseCount), help: "Lists the names of the lease quotas."},
		{path: leaseQuotaPath + "/{path}", operation: read, input: field.NewTable(quotaName),
			output: client.LeaseQuota{}, serve: h.readLeaseQuota, help: "Reads a lease quota with the current number of leases."},
		{path: leaseQuotaPath + "/{path}", operation: write, where: onLeader,
			input: leaseQuotaFields, body: client.LeaseQuota{}, serve: h.writeLeaseQuota,
			help: "Writes a lease quota: max_leases, path, role, inheritable, include_secrets. Omitted fields stay the same."},
		{path: leaseQuotaPath + "/{path}", operation: remove, where: onLeader,
			input: field.NewTable(quotaName), serve: h.removeQuota(fsm.LeaseCount), help: "Deletes a lease quota."},
	}
}

var (
	// quotaName and quotaScope are the fields that lease quotas and rate limits have in common.
	quotaName  = inPath("name", "The name of the quota.")
	quotaScope = []field.Field{quotaName,
		pathField("path", "The scope: empty for the whole cluster, else a namespace, a mount or a path below it."),
		loginRoleField("role", "Limits the logins with this role; path is then the auth method."),
		flagField("inheritable", "Whether it also applies to child namespaces."),
	}
	leaseQuotaFields = field.NewTable(append(quotaScope[:len(quotaScope):len(quotaScope)],
		numberField("max_leases", "The maximum number of leases at the same time."),
		flagField("include_secrets", "For a role: whether to also count and limit the leases of its logins."),
		ignored("type"), ignored("counter"))...)
	quotaConfigFields = field.NewTable(
		flagField("enable_rate_limit_audit_logging", "Whether the audit log contains requests that a rate limit refused."),
		flagField("enable_rate_limit_response_headers", "Whether responses contain the number of remaining requests."),
		field.Field{Name: "rate_limit_exempt_paths", Kind: field.Strings, Help: "Paths without a rate limit, in any namespace."},
		field.Field{
			Name: "absolute_rate_limit_exempt_paths", Kind: field.Strings, Help: "The same paths, including the path of the namespace.",
		},
		numberField("warn_at", "The usage, in percent, at which a lease quota starts to warn."))
)

// mayChangeQuota reports whether a token's policies allow it to write the lease quota with this name.
func (a *authorizer) mayChangeQuota(t *lease.Token, quota string) bool {
	// The paths of quotas exist in the root namespace only.
	if t.Namespace != "" {
		return false
	}

	acl, cancel := a.aclOf(t)
	defer cancel()
	return acl.Root() || acl.Check(policy.Request{Path: leaseQuotaPath + "/" + quota, Capability: policy.Update}).Allowed
}

// listQuotas returns the handler that lists the names of the quotas of one kind.
func (h *quotaHandlers) listQuotas(kind fsm.QuotaKind) func(*call) (response, error) {
	return func(c *call) (response, error) {
		var names []string
		h.state.Read(func(v *fsm.View) {
			v.Quotas(kind, func(q *fsm.Quota) bool {
				names = append(names, q.Name)
				return true
			})
		})
		return c.listed(names)
	}
}

// removeQuota returns the handler that deletes a quota of one kind.
func (h *quotaHandlers) removeQuota(kind fsm.QuotaKind) func(*call) (response, error) {
	return func(c *call) (response, error) {
		exists := func(v *fsm.View) bool { return v.Quota(kind, c.captured) != nil }
		return c.remove(h.state, exists, func() error { return h.rules.Delete(c.ctx, kind, c.captured) })
	}
}

// describeLeaseQuota returns a quota as responses show it. used is the number of leases that it counts.
func describeLeaseQuota(v *fsm.View, q *fsm.Quota, used int) client.LeaseQuota {
	return client.LeaseQuota{Type: "lease-count", Name: q.Name, Path: quotas.Path(v, q), Role: q.Role, Inheritable: q.Inheritable,
		MaxLeases: q.MaxLeases, IncludeSecrets: q.IncludeSecrets, Counter: used}
}

// readLeaseQuota serves sys/quotas/lease-count/:name.
func (h *quotaHandlers) readLeaseQuota(c *call) (response, error) {
	var found *client.LeaseQuota
	h.state.Read(func(v *fsm.View) {
		if q := v.Quota(fsm.LeaseCount, c.captured); q != nil {
			shown := describeLeaseQuota(v, q, v.QuotaUse(q, c.basis.now))
			found = &shown
		}
	})
	if found == nil {
		return response{}, errNoData
	}
	return response{data: found, mountType: systemType}, nil
}

// writeLeaseQuota serves sys/quotas/lease-count/:name with POST. As in Vault, it requires the limit. Other fields that are left out stay
// as they are: without its path, a quota would be one for the whole cluster.
func (h *quotaHandlers) writeLeaseQuota(c *call) (response, error) {
	in := c.reader()
	err := h.rules.Write(c.ctx, fsm.LeaseCount, c.captured, func(q *fsm.Quota, path *string) error {
		readQuotaScope(in, q, path)
		q.MaxLeases = in.Int("max_leases", 0)

		// A quota without a role does not keep a stored include_secrets, so that a write can remove the role without also sending this
		// field.
		if in.Raw("include_secrets") != nil || q.Role == "" {
			q.IncludeSecrets = in.Bool("include_secrets", false)
		}

		switch {
		case q.MaxLeases <= 0:
			in.Failf("'max_leases' is invalid")
		case q.IncludeSecrets && q.Role == "":
			in.Failf("'include_secrets' is for quotas with a role: all others count secrets anyway")
		}
		return in.Err()
	})
	if err != nil {
		return response{}, err
	}
	return noContentOrWarnings(append(h.alreadyFull(c), in.Warnings()...)), nil
}

// readQuotaScope applies the fields that say what a quota is for, if they were sent. Null changes nothing.
func readQuotaScope(in *field.Reader, q *fsm.Quota, path *string) {
	if in.Raw("path") != nil {
		*path = in.String("path")
	}
	if in.Raw("role") != nil {
		q.Role = in.String("role")
	}
	if in.Raw("inheritable") != nil {
		q.Inheritable = in.Bool("inheritable", false)
	}
}

// alreadyFull returns a warning if the lease quota that was just written has reached its limit.
func (h *quotaHandlers) alreadyFull(c *call) (warnings []string) {
	h.state.Read(func(v *fsm.View) {
		if q := v.Quota(fsm.LeaseCount, c.captured); q != nil {
			if used := v.QuotaUse(q, c.basis.now); used >= q.MaxLeases {
				warnings = []string{
					"there are " + strconv.Itoa(used) + " leases already: " +
						"none is revoked, and new ones are refused until enough have ended",
				}
			}
		}
	})
	return warnings
}

// readConfig serves sys/quotas/config.
func (h *quotaHandlers) readConfig(*call) (response, error) {
	var conf fsm.QuotaConfig
	h.state.Read(func(v *fsm.View) { conf = v.QuotaConfig() })
	return response{data: client.QuotaConfig{AuditRefusals: conf.AuditRefusals, ResponseHeaders: conf.ResponseHeaders,
		ExemptPaths: notNil(conf.ExemptPaths), AbsoluteExemptPaths: notNil(conf.AbsoluteExemptPaths),
		WarnAt: conf.WarnAt}, mountType: systemType}, nil
}

// notNil returns an empty list for nil, which JSON would encode as null.
func notNil(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

// writeConfig serves sys/quotas/config with POST. Unlike in Vault, settings that are left out stay as they are.
func (h *quotaHandlers) writeConfig(c *call) (response, error) {
	in, change := c.reader(), new(command.SetQuotaConfig)
	change.AuditRefusals = changedFlag(in, "enable_rate_limit_audit_logging")
	change.ResponseHeaders = changedFlag(in, "enable_rate_limit_response_headers")
	change.ExemptPaths = changedPaths(in, "rate_limit_exempt_paths")
	change.AbsoluteExemptPaths = changedPaths(in, "absolute_rate_limit_exempt_paths")

	// The state refuses a value outside 1 to 100. It is clamped here only so that the conversion cannot turn an invalid value into a valid
	// one.
	if in.Raw("warn_at") != nil {
		at := uint32(max(0, min(in.Int("warn_at", 0), 1000)))
		change.WarnAt = &at
	}

	if err := in.Err(); err != nil {
		return response{}, err
	}
	return noContentOrWarnings(in.Warnings()), h.rules.Configure(c.ctx, change)
}

// changedFlag reads a boolean setting to change; nil if the parameter is absent or null.
func changedFlag(in *field.Reader, name string) *bool {
	if in.Raw(name) == nil {
		return nil
	}
	v := in.Bool(name, false)
	return &v
}

// changedPaths reads a list of paths to change; nil if the parameter is absent or null.
func changedPaths(in *field.Reader, name string) *command.Paths {
	if in.Raw(name) == nil {
		return nil
	}
	return &command.Paths{Paths: in.Strings(name)}
}

// These limit the response of sys/quotas/usage.
const (
	usageQuotas = 100 // the most quotas that are listed
	usageUsers  = 5   // the most users, and the most logins, that are listed for each
)

// usage serves sys/quotas/usage.
func (h *quotaHandlers) usage(c *call) (response, error) {
	in := c.reader()
	limit := in.Int("limit", 0)
	if err := in.Err(); err != nil {
		return response{}, err
	}
	if limit <= 0 || limit > usageQuotas {
		limit = usageQuotas
	}

	// All quotas are counted first. Only the fullest are kept, and searched for their largest users.
	out := client.QuotaUsage{Quotas: []client.QuotaUse{}}
	h.state.QuotaUses(c.basis.now, func(v *fsm.View, q *fsm.Quota, used int) {
		out.Quotas = append(out.Quotas, client.QuotaUse{LeaseQuota: describeLeaseQuota(v, q, used), Users: []client.QuotaUser{},
			Logins: []client.QuotaUser{}, UsedRatio: float64(used) / float64(q.MaxLeases)})
	})
	slices.SortStableFunc(out.Quotas, func(a, b client.QuotaUse) int { return cmp.Compare(b.UsedRatio, a.UsedRatio) })
	if n := len(out.Quotas); n > limit {
		out.Quotas, out.LeftOut = out.Quotas[:limit], n-limit
	}

	// Each quota gets a read of its own, so that nobody waits long for the state.
	for i := range out.Quotas {
		use := &out.Quotas[i]
		h.state.Read(func(v *fsm.View) {
			// The quota may have been deleted since it was counted.
			q := v.Quota(fsm.LeaseCount, use.Name)
			if q == nil {
				return
			}

			var users []fsm.QuotaUser
			users, use.Estimated = v.QuotaUsers(q, c.basis.now, usageUsers)
			logins, _ := v.QuotaLogins(q, c.basis.now, usageUsers)
			use.Users, use.Logins = describeQuotaUsers(v, users), describeQuotaUsers(v, logins)
		})
	}

	return response{data: out, warnings: in.Warnings(), mountType: systemType}, nil
}

// describeQuotaUsers returns the largest users of a quota as responses show them, with the paths of their namespaces.
func describeQuotaUsers(v *fsm.View, users []fsm.QuotaUser) []client.QuotaUser {
	list := make([]client.QuotaUser, len(users))
	for i, u := range users {
		list[i] = client.QuotaUser{DisplayName: u.DisplayName, Auth: u.Auth, AuthRole: u.Role, Leases: u.Leases}
		if ns := v.Namespace(u.Namespace); ns != nil {
			list[i].Namespace = ns.Path
		}
	}
	return list
}
