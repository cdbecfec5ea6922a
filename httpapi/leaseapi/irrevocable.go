package leaseapi

import (
	"fmt"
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

var (
	countedType       = param.Text("type", "The type of leases: irrevocable.")
	includeChildren   = param.Flag("include_child_namespaces", "Whether to include child namespaces.")
	irrevocableFields = field.NewTable(countedType, includeChildren,
		param.Text("limit", "The maximum number of leases to return; none: all."))
	irrevocableQuery = []string{"type string", "limit string", "include_child_namespaces boolean"}
)

// irrevocableScope checks the parameter type, and returns the namespaces that the call covers. Only irrevocable leases can be counted and
// listed by type; any other type gets route.ErrNoData.
func irrevocableScope(c route.Call) (*route.Scope, error) {
	in := c.Reader()
	kind := in.String("type")
	children := in.Bool("include_child_namespaces", false)
	if err := in.Err(); err != nil {
		return nil, err
	}

	switch {
	case !strings.EqualFold(kind, client.StatusIrrevocable):
		return nil, route.ErrNoData
	case children:
		return c.Scope(nil)
	}

	// c.Scope would advise -all-namespaces, which no command for these routes has.
	return &route.Scope{Namespaces: []*fsm.Namespace{{ID: c.Namespace().ID}}}, nil
}

// warnIfLeftOut returns a warning if a scope lacks namespaces. Vault's clients show neither the field nor the header that say so.
func warnIfLeftOut(covered *route.Scope) []string {
	if !covered.NamespacesLeftOut {
		return nil
	}
	return []string{client.SomeLeftOut + ": the token may not make this call there"}
}

// countLeases serves sys/leases/count.
func (h *leaseHandlers) countLeases(c route.Call) (route.Response, error) {
	covered, err := irrevocableScope(c)
	if err != nil {
		return route.Response{}, err
	}

	total, counts := h.lessor.CountIrrevocable(covered.IDs())
	notes := &route.Notes{NoneFound: total == 0}

	count := client.LeaseCount{LeaseCount: total, TotalCount: total, Counts: counts, Scope: covered.Scope}
	return route.Response{Data: count, Warnings: warnIfLeftOut(covered), MountType: route.SystemType, Notes: notes}, nil
}

// defaultIrrevocable is the default limit for a list of irrevocable leases.
const defaultIrrevocable = 10_000

// listCut is the warning for a list that was cut at its limit. It begins with Vault's text. The rest of that text is replaced, because it
// names a parameter that does not exist.
const listCut = "Command halted because many irrevocable leases were found. " +
	"Only the first %d of %d are listed: set limit=none to list them all."

// listIrrevocable serves sys/leases.
func (h *leaseHandlers) listIrrevocable(c route.Call) (route.Response, error) {
	limit, err := irrevocableLimit(c.Reader().String("limit"))
	if err != nil {
		return route.Response{}, err
	}
	covered, err := irrevocableScope(c)
	if err != nil {
		return route.Response{}, err
	}

	found, total := h.lessor.Irrevocable(covered.IDs(), limit)
	notes := &route.Notes{NoneFound: total == 0}

	page := client.IrrevocableList{
		LeaseCount: len(found), TotalCount: total, Leases: make([]client.IrrevocableLease, 0, len(found)), Scope: covered.Scope,
	}
	paths := make(map[string]string)
	for _, l := range found {
		// The path takes a read of the state and a check of the policies, so it is looked up once for each namespace.
		if _, known := paths[l.Namespace]; !known {
			paths[l.Namespace] = h.pipeline.ShownNamespace(c, l.Namespace)
		}

		page.Leases = append(page.Leases, client.IrrevocableLease{
			LeaseID: l.LeaseID, MountID: l.Accessor, Namespace: paths[l.Namespace],
			Error: l.Error, Reason: l.Reason, Requester: describe.Requester(l.From), Username: l.Username,
		})
	}
	page.Mounts = h.mountHealth(c, found)

	warnings := warnIfLeftOut(covered)
	if len(found) < total {
		warnings = append(warnings, fmt.Sprintf(listCut, len(found), total))
	}
	return route.Response{Data: page, Warnings: warnings, MountType: route.SystemType, Notes: notes}, nil
}

// irrevocableLimit parses the limit of a list. For "none" it returns 0, which means no limit.
func irrevocableLimit(text string) (int, error) {
	if text == "" {
		return defaultIrrevocable, nil
	}
	if strings.EqualFold(text, "none") {
		return 0, nil
	}

	limit, err := strconv.Atoi(text)
	if err != nil || limit <= 0 {
		return 0, lease.Errorf(lease.Invalid, "limit must be 'none' or a positive integer")
	}
	return limit, nil
}

// mountHealth describes those mounts of the listed leases that are frozen or whose targets do not respond, by accessor.
func (h *leaseHandlers) mountHealth(c route.Call, list []lessor.IrrevocableLease) map[string]client.MountHealth {
	mounts := make(map[string]*lease.Mount)
	h.state.Read(func(v *fsm.View) {
		for _, l := range list {
			if _, asked := mounts[l.Accessor]; !asked {
				mounts[l.Accessor] = v.MountByAccessor(l.Accessor)
			}
		}
	})

	health := make(map[string]client.MountHealth)
	for accessor, m := range mounts {
		if m != nil && (m.IsFrozen(c.Now()) || m.Down != nil) {
			health[accessor] = describe.MountHealth(m, h.pipeline.ShownNamespace(c, m.Namespace), c.Now())
		}
	}
	return health
}
