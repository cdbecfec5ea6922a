package webhook

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of an inventory.
const (
	MaxInventory = 1_000_000 // names of one role
	MaxName      = 256       // bytes of one name
	itemBytes    = 160       // bytes that one item is expected to take in a response; the size of a page follows from it
)

// rolesPath is the path of the roles in the API, which also names the parts of an inventory. In the store, roles have another prefix.
const rolesPath = "roles/"

// inventoryQuery is the body of an inventory call.
type inventoryQuery struct {
	Action string         `json:"action"`
	Role   string         `json:"role"`
	Params map[string]any `json:"params"`
	Mark   string         `json:"mark"`  // the cluster's mark: only names that begin with it and a dash are wanted
	After  string         `json:"after"` // the name after which the page begins; empty for the first page
	Limit  int            `json:"limit"` // the most names that the page should have
}

// page is the response to an inventory call.
type page struct {
	items []backend.Item // the items whose names begin with the mark
	last  string         // the last name on the page; the query's After if the page is empty
	count int            // the number of names on the page, including those without the mark
	more  bool           // the service has another page
}

// Inventory asks the services of all roles in turn, or that of the role in r.Part, for the objects that they created for this cluster.
// It returns an error unless it has listed them all.
func (b *Backend) Inventory(ctx context.Context, r *backend.InventoryRequest, fn func(backend.Item) error) error {
	cfg, err := loadConfig(r.Store)
	if err != nil {
		return err
	}

	parts := []backend.InventoryPart{{Role: strings.TrimPrefix(r.Part, rolesPath)}}
	if r.Part == "" {
		if parts, err = inventoryParts(r.Store); err != nil {
			return err
		}
	}

	seen := map[string]bool{}
	for _, part := range parts {
		role, err := listableRole(r.Store, part.Role)
		if err != nil {
			return err
		}
		if role == nil {
			continue
		}
		if err := b.inventoryOf(ctx, cfg, r.Mark, part.Role, role, seen, fn); err != nil {
			return err
		}
	}
	return nil
}

// inventoryParts returns a part for each role, including deleted ones that may still have leases.
func inventoryParts(store backend.Store) (parts []backend.InventoryPart, err error) {
	names, err := everyRole(store)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		r, err := listableRole(store, name)
		if err != nil {
			return nil, err
		}
		if r != nil {
			parts = append(parts, backend.InventoryPart{Path: rolesPath + name, Role: name, Server: r.InventoryURL})
		}
	}
	return parts, nil
}

// listableRole returns a role, which may be a deleted one, for an inventory. It returns nil if there is none, as when the record of a
// deleted role has just expired. A role without an inventory_url is an error of code Unsupported, because its objects would seem to be
// gone.
func listableRole(store backend.Store, name string) (*role, error) {
	r, err := latestRole(store, name)
	if err == nil && r != nil && r.InventoryURL == "" {
		return nil, lease.Errorf(lease.Unsupported, "inventory_url: role %q has none, so the mount's credentials cannot be "+
			"listed: set one on every role. For a deleted role that may have leases, create it with one and delete it again", name)
	}
	return r, err
}

// everyRole returns the names of all roles, including deleted ones.
func everyRole(store backend.Store) ([]string, error) {
	var names []string
	for _, prefix := range []string{roles.Prefix, deletedRoles.Prefix} {
		keys, err := store.List(prefix)
		if err != nil {
			return nil, fmt.Errorf("list roles: %w", err)
		}
		names = append(names, keys...)
	}

	// A role that was deleted and created again is under both prefixes.
	slices.Sort(names)
	return slices.Compact(names), nil
}

// inventoryOf asks the service of one role, page by page. It leaves out the names in seen, which were already reported: two roles
// may use one service that does not distinguish them.
func (b *Backend) inventoryOf(
	ctx context.Context, cfg *config, mark, name string, r *role, seen map[string]bool, fn func(backend.Item) error,
) error {
	// An item that turns out to be an orphan has no lease. It carries this data instead, which Destroy needs.
	k := newLeaseData(*r, r.Params, r.Dev)
	internal, err := k.encode()
	if err != nil {
		return err
	}

	// The pages are sized so that a response is expected to fit into max_answer.
	ask := inventoryQuery{
		Action: inventory, Role: name, Params: k.params(), Mark: mark, Limit: max(cfg.maxAnswer()/itemBytes, 1),
	}
	for total := 0; ; {
		p, err := b.ask(ctx, cfg, k, r.InventoryURL, ask)
		if err != nil {
			return err
		}

		// The limit keeps a service from sending pages for ever.
		if total += p.count; total > b.maxNames {
			return misunderstood(inventory, fmt.Errorf("is one of more than %d names", b.maxNames), k)
		}

		for _, item := range p.items {
			if seen[item.ExternalName] {
				continue
			}
			seen[item.ExternalName] = true
			item.Internal, item.Role = internal, name
			if err := fn(item); err != nil {
				return err
			}
		}

		if !p.more {
			return nil
		}
		ask.After = p.last
	}
}

// ask makes the call for one page.
func (b *Backend) ask(ctx context.Context, cfg *config, k *leaseData, url string, ask inventoryQuery) (*page, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	resp, err := b.send(ctx, cfg, k, url, inventory, ask, nil)
	if err != nil {
		return nil, noResponseError(inventory, err, k)
	}
	defer resp.release()

	if class := resp.class(); class != accepted {
		return nil, resp.fault(inventory, class, k)
	}

	p, err := resp.page(ask)
	if err != nil {
		return nil, misunderstood(inventory, err, k)
	}
	return p, nil
}

// page reads the response to an inventory call: {"items": [{"external_name": "…", "created": "…"}], "more": true}. The names must be in
// ascending order of their bytes, and continue after the previous page. So no page can repeat another, and no object is missed that exists
// for the whole time. Unknown fields are errors: if names were missed, their objects would seem to be gone.
func (resp *response) page(ask inventoryQuery) (*page, error) {
	obj, err := resp.object()
	if err != nil {
		return nil, err
	}

	p := new(page)
	for key, value := range obj {
		ok := true
		switch key {
		case "items": // read below
		case "more":
			p.more, ok = value.(bool)
		default:
			return nil, fmt.Errorf("has the field %q, which is not one of items, more", field.CleanText(key))
		}
		if !ok {
			return nil, fmt.Errorf("has a field %s that is neither true nor false", key)
		}
	}

	list, ok := obj["items"].([]any)
	if !ok {
		return nil, errors.New("has no list of items")
	}

	// Names without the cluster's mark are left out, but they still count, and the next page begins after them.
	p.last, p.count = ask.After, len(list)
	for _, value := range list {
		item, err := readItem(value, p.last)
		if err != nil {
			return nil, err
		}
		p.last = item.ExternalName
		if strings.HasPrefix(item.ExternalName, ask.Mark+"-") {
			p.items = append(p.items, item)
		}
	}

	// The next query would be the same as this one, so the inventory would never end.
	if p.more && len(list) == 0 {
		return nil, errors.New("says that there is more, but is empty")
	}
	return p, nil
}

// readItem reads one item of a page. Its name must sort after the previous name, which is after. Unknown fields of an item are ignored.
func readItem(value any, after string) (backend.Item, error) {
	var item backend.Item
	obj, ok := value.(map[string]any)
	if !ok {
		return item, errors.New("has an item that is not a JSON object")
	}

	name, ok := obj["external_name"].(string)
	switch {
	case !ok || name == "":
		return item, errors.New("has an item without an external_name")
	case len(name) > MaxName || field.CheckText(name) != nil:
		return item, fmt.Errorf("has an external_name that is longer than %d bytes or is not plain text", MaxName)
	case name <= after:
		return item, errors.New("has names that are not in ascending order")
	}
	item.ExternalName = name

	if created := obj["created"]; created != nil {
		// A value that is not a string leaves the text empty, which does not parse.
		text, _ := created.(string)
		at, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return item, errors.New("has a created that is not an RFC 3339 time")
		}
		item.Created = at
	}
	return item, nil
}
