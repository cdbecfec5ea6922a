package clusterapi

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/lessor/quotas"
)

// quotaHandlers serve the paths for quotas.
type quotaHandlers struct {
	state *fsm.State
	rules *quotas.Rules
}

var (
	// quotaName and quotaScope are the fields that lease quotas and rate limits have in common.
	quotaName  = param.InPath("name", "The name of the quota.")
	quotaScope = []field.Field{quotaName,
		param.Path("path", "The scope: empty for the whole cluster, else a namespace, a mount or a path below it.").
			Restricting(field.Restricts("the quota is now one for the whole cluster")),
		param.LoginRole("role", "Limits the logins with this role; path is then the auth method.").
			Restricting(field.Restricts("all roles now share the quota")),
		param.Flag("inheritable", "Whether it also applies to child namespaces. Default for a namespace: true."),
	}
	leaseQuotaFields = field.NewTable(append(quotaScope[:len(quotaScope):len(quotaScope)],
		param.Number("max_leases", "The maximum number of leases at the same time."),
		param.Flag("include_secrets", "For a role: whether to also count and limit the leases of its logins."),
	)...).Harmless("type", "counter")
	quotaConfigFields = field.NewTable(
		param.Flag("enable_rate_limit_audit_logging", "Whether the audit log contains requests that a rate limit refused."),
		param.Flag("enable_rate_limit_response_headers", "Whether responses contain the number of remaining requests."),
		field.Field{Name: "rate_limit_exempt_paths", Kind: field.Strings, Help: "Paths without a rate limit, in any namespace."},
		field.Field{
			Name: "absolute_rate_limit_exempt_paths", Kind: field.Strings, Help: "The same paths, including the path of the namespace.",
		},
		param.Number("warn_at", "The usage, in percent, at which a lease quota starts to warn."))
)

// checkQuota is the column Check for lease quotas and rate limits.
func checkQuota(_, name string, _ *field.Reader) error { return quotas.CheckName(name) }

// listQuotas returns the handler that lists the names of the quotas of one kind.
func (h *quotaHandlers) listQuotas(kind fsm.QuotaKind) func(route.Call) (route.Response, error) {
	return func(c route.Call) (route.Response, error) {
		var names []string
		h.state.Read(func(v *fsm.View) {
			v.Quotas(kind, func(q *fsm.Quota) bool {
				names = append(names, q.Name)
				return true
			})
		})
		return route.Listed(c, names)
	}
}

// removeQuota returns the handler that deletes a quota of one kind.
func (h *quotaHandlers) removeQuota(kind fsm.QuotaKind) func(route.Call) (route.Response, error) {
	return func(c route.Call) (route.Response, error) {
		exists := func(v *fsm.View) bool { return v.Quota(kind, c.Captured()) != nil }
		return route.Remove(h.state, exists, func() error { return h.rules.Delete(c.Context(), kind, c.Captured()) })
	}
}

// describeLeaseQuota returns a quota as responses show it. used is the number of leases that it counts.
func describeLeaseQuota(v *fsm.View, q *fsm.Quota, used int) client.LeaseQuota {
	return client.LeaseQuota{Type: "lease-count", Name: q.Name, Path: quotas.Path(v, q), Role: q.Role, Inheritable: new(q.Inheritable),
		MaxLeases: q.MaxLeases, IncludeSecrets: q.IncludeSecrets, Counter: used}
}

// readLeaseQuota serves sys/quotas/lease-count/:name.
func (h *quotaHandlers) readLeaseQuota(c route.Call) (route.Response, error) {
	var found *client.LeaseQuota
	h.state.Read(func(v *fsm.View) {
		if q := v.Quota(fsm.LeaseCount, c.Captured()); q != nil {
			shown := describeLeaseQuota(v, q, v.QuotaUse(q, c.Now()))
			found = &shown
		}
	})
	if found == nil {
		return route.Response{}, route.ErrNoData
	}
	return route.Response{Data: found, MountType: route.SystemType}, nil
}

// writeLeaseQuota serves sys/quotas/lease-count/:name with POST. As in Vault, it requires the limit. Other fields that are left out stay
// as they are: without its path, a quota would be one for the whole cluster.
func (h *quotaHandlers) writeLeaseQuota(c route.Call) (route.Response, error) {
	in := c.Reader()
	err := h.rules.Write(c.Context(), fsm.LeaseCount, c.Captured(), func(q *fsm.Quota, scope *quotas.Scope) error {
		readQuotaScope(in, q, scope)
		q.MaxLeases = in.Int("max_leases", 0)

		// A quota without a role does not keep a stored include_secrets, so that a write can remove the role without also sending this
		// field.
		if chosen(in, "include_secrets") || q.Role == "" {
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
		return route.Response{}, err
	}
	return route.NoContentOrWarnings(h.alreadyFull(c)), nil
}

// readQuotaScope applies the fields that say what a quota is for, if they were sent. Null changes nothing.
func readQuotaScope(in *field.Reader, q *fsm.Quota, scope *quotas.Scope) {
	if in.Raw("path") != nil {
		scope.Path = in.String("path")
	}
	if in.Raw("role") != nil {
		q.Role = in.String("role")
	}
	if chosen(in, "inheritable") {
		scope.Inheritable = new(in.Bool("inheritable", false))
	}
}

// chosen reports whether a flag was sent with a value. A blank would read as false, and let a team leave its quota.
func chosen(in *field.Reader, name string) bool { return in.Raw(name) != nil && in.Raw(name) != "" }

// alreadyFull returns a warning if the lease quota that was just written has reached its limit.
func (h *quotaHandlers) alreadyFull(c route.Call) (warnings []string) {
	h.state.Read(func(v *fsm.View) {
		if q := v.Quota(fsm.LeaseCount, c.Captured()); q != nil {
			if used := v.QuotaUse(q, c.Now()); used >= q.MaxLeases {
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
func (h *quotaHandlers) readConfig(route.Call) (route.Response, error) {
	var conf fsm.QuotaConfig
	h.state.Read(func(v *fsm.View) { conf = v.QuotaConfig() })
	return route.Response{Data: client.QuotaConfig{AuditRefusals: conf.AuditRefusals, ResponseHeaders: conf.ResponseHeaders,
		ExemptPaths: describe.List(conf.ExemptPaths), AbsoluteExemptPaths: describe.List(conf.AbsoluteExemptPaths),
		WarnAt: conf.WarnAt}, MountType: route.SystemType}, nil
}

// writeConfig serves sys/quotas/config with POST. Unlike in Vault, settings that are left out stay as they are.
func (h *quotaHandlers) writeConfig(c route.Call) (route.Response, error) {
	in, change := c.Reader(), new(command.SetQuotaConfig)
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
		return route.Response{}, err
	}
	return route.NoContent, h.rules.Configure(c.Context(), change)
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
func (h *quotaHandlers) usage(c route.Call) (route.Response, error) {
	in := c.Reader()
	limit := in.Int("limit", 0)
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	if limit <= 0 || limit > usageQuotas {
		limit = usageQuotas
	}

	// All quotas are counted first. Only the fullest are kept, and searched for their largest users.
	out := client.QuotaUsage{Quotas: []client.QuotaUse{}}
	h.state.QuotaUses(c.Now(), func(v *fsm.View, q *fsm.Quota, used int) {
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
			users, use.Estimated = v.QuotaUsers(q, c.Now(), usageUsers)
			logins, _ := v.QuotaLogins(q, c.Now(), usageUsers)
			use.Users, use.Logins = describeQuotaUsers(v, users), describeQuotaUsers(v, logins)
		})
	}

	return route.Response{Data: out, MountType: route.SystemType}, nil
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
