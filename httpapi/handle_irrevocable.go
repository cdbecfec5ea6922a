package httpapi

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

func (h *leaseHandlers) irrevocableRoutes() []route {
	return []route{
		{path: "sys/leases/count", operation: read, large: true,
			input: field.NewTable(countedType, includeChildren), query: irrevocableQuery, output: client.LeaseCount{},
			serve: h.countLeases, bodyOnRead: true, help: "Counts leases by mount: type=irrevocable, include_child_namespaces."},
		{path: "sys/leases", operation: read, access: sudo, large: true,
			input: irrevocableFields, query: irrevocableQuery, output: client.IrrevocableList{}, serve: h.listIrrevocable, bodyOnRead: true,
			help: "Lists leases that could not be revoked: type=irrevocable, limit, include_child_namespaces."},
	}
}

var (
	countedType       = textField("type", "The type of leases: irrevocable.")
	includeChildren   = flagField("include_child_namespaces", "Whether to include child namespaces.")
	irrevocableFields = field.NewTable(countedType, includeChildren,
		textField("limit", "The maximum number of leases to return; none: all."))
	irrevocableQuery = []string{"type string", "limit string", "include_child_namespaces boolean"}
)

// readIrrevocableType checks the parameter type, and returns whether child namespaces are included. Only irrevocable leases can be counted
// and listed by type; any other type gets errNoData.
func readIrrevocableType(in *field.Reader) (children bool, err error) {
	kind := in.String("type")
	children = in.Bool("include_child_namespaces", false)
	if err := in.Err(); err != nil {
		return false, err
	}

	if !strings.EqualFold(kind, client.StatusIrrevocable) {
		return false, errNoData
	}
	return children, nil
}

// countLeases serves sys/leases/count.
func (h *leaseHandlers) countLeases(c *call) (response, error) {
	children, err := readIrrevocableType(c.reader())
	if err != nil {
		return response{}, err
	}

	total, counts := h.lessor.CountIrrevocable(c.ns.id, children)
	c.tellNoneFound(total == 0 && !children)

	// The counts are encoded as an empty object, not as null.
	if counts == nil {
		counts = map[string]int{}
	}
	return response{data: client.LeaseCount{LeaseCount: total, TotalCount: total, Counts: counts},
		warnings: c.reader().Warnings(), mountType: systemType}, nil
}

// defaultIrrevocable is the default limit for a list of irrevocable leases.
const defaultIrrevocable = 10_000

// listCut is the warning for a list that was cut at its limit. It begins with Vault's text. The rest of that text is replaced, because it
// names a parameter that does not exist.
const listCut = "Command halted because many irrevocable leases were found. " +
	"Only the first %d of %d are listed: set limit=none to list them all."

// listIrrevocable serves sys/leases.
func (h *leaseHandlers) listIrrevocable(c *call) (response, error) {
	limit, err := irrevocableLimit(c.reader().String("limit"))
	if err != nil {
		return response{}, err
	}
	children, err := readIrrevocableType(c.reader())
	if err != nil {
		return response{}, err
	}

	found, total := h.lessor.Irrevocable(c.ns.id, children, limit)
	c.tellNoneFound(total == 0 && !children)

	page := client.IrrevocableList{LeaseCount: len(found), TotalCount: total, Leases: make([]client.IrrevocableLease, 0, len(found))}
	paths := make(map[string]string)
	for _, l := range found {
		// The path takes a read of the state and a check of the policies, so it is looked up once for each namespace.
		if _, known := paths[l.Namespace]; !known {
			paths[l.Namespace] = h.namespaceOfMount(c, l.Namespace)
		}

		page.Leases = append(page.Leases, client.IrrevocableLease{
			LeaseID: l.LeaseID, MountID: l.Accessor, Namespace: paths[l.Namespace],
			Error: l.Error, Reason: l.Reason, Requester: describeRequester(l.From),
		})
	}
	page.Mounts = h.mountHealth(c, found)

	warnings := c.reader().Warnings()
	if len(found) < total {
		warnings = append(warnings, fmt.Sprintf(listCut, len(found), total))
	}
	return response{data: page, warnings: warnings, mountType: systemType}, nil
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
func (h *leaseHandlers) mountHealth(c *call, list []lessor.IrrevocableLease) map[string]client.MountHealth {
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
		if m != nil && (m.IsFrozen(c.basis.now) || m.Down != nil) {
			health[accessor] = h.describeHealth(c, m)
		}
	}
	return health
}

// describeHealth says why the credentials of a mount, which may be in a namespace below the call's, are not being destroyed.
func (h *leaseHandlers) describeHealth(c *call, m *lease.Mount) client.MountHealth {
	return client.MountHealth{
		Path:       m.Path,
		Namespace:  h.namespaceOfMount(c, m.Namespace),
		Frozen:     describeFrozen(m, c.basis.now),
		TargetDown: describeDown(m.Down),
	}
}
