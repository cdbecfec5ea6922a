package httpapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// A parameter that is dropped may have been meant to hold a call back, and scripts show no warning. So a call that changes or issues
// something is refused if it has one. That follows from the tables of fields, so that no handler has to think of it.

// fields returns the table of a call's parameters; nil if it takes none.
func (c *call) fields() *field.Table {
	fields, _ := (*reading)(c).table()
	return fields
}

// refusesExtras reports whether a call is refused if one of its parameters would have no effect.
func (c *call) refusesExtras() bool {
	changes := c.op.SendsData() || c.op == route.OpDelete || c.route.Class == backend.Issue
	return changes && !c.route.IgnoresExtras
}

// refuseExtras refuses a change with a parameter that its handler would not see.
func (c *call) refuseExtras() error {
	// A call that an earlier attempt has carried out must get its result. An engine that accepts a path without having a route for it does
	// so to explain the mistake.
	if !c.refusesExtras() || c.committed() || (c.mount != nil && !c.engines.HasRoute(c.mount, c.op.Backend(), c.pathInMount)) {
		return nil
	}

	fields := c.fields()
	if unknown := fields.Unknown(c.params); len(unknown) > 0 {
		refusal := unknown.Refusal()
		if paths := c.pathsThatStore(unknown[0].Name); len(paths) > 0 {
			refusal.Hint = unknown[0].Name + " belongs to " + hints.SomeNames(paths)
		}
		return refusal
	}

	if c.item == nil && c.r.Header.Get(client.TypedBlanksHeader) == "true" {
		if err := fields.RefuseTypedBlanks(c.params); err != nil {
			return err
		}
	}
	return cmp.Or(c.refuseOtherName(), c.refuseIgnoredQuery(fields))
}

// refuseOtherName refuses a write to a mount whose body names another object than its path. Outside of mounts, reads return the name, so it
// passes: an object can then be copied by writing what was read.
func (c *call) refuseOtherName() error {
	if c.mount == nil {
		return nil
	}

	fields, inPath := (*reading)(c).table()
	for name, value := range c.params {
		f := fields.Find(name)
		if text, _ := value.(string); f != nil && f.InPath && text != "" && !strings.EqualFold(strings.Trim(text, "/"), inPath) {
			return lease.Invalidf("nothing was done: %s is %q, but the path names %q: correct the path, or leave %[1]s out",
				name, field.ShownName(text), inPath)
		}
	}
	return nil
}

// refuseIgnoredQuery refuses a write with a parameter in a query that it does not read.
func (c *call) refuseIgnoredQuery(fields *field.Table) error {
	if len(c.query) == 0 {
		return nil
	}

	sent := formParams(c.query)
	if refusal := fields.Unknown(sent).Refusal(); refusal != nil {
		return refusal
	}

	for _, name := range slices.Sorted(maps.Keys(sent)) {
		// A revocation goes on without its sync: see addSync.
		isSync := name == "sync" && fields.Find(name) != nil
		harmless := fields.Ignores(name, sent[name]) && !field.IsCondition(name, sent[name])
		if !isSync && !harmless && !c.usesQuery(fields, name, sent[name]) {
			return lease.Invalidf("nothing was done: %q is in the query, but a write takes its parameters from the body",
				field.ShownName(name))
		}
	}
	return nil
}

// pathsThatStore returns the paths of the call's mount whose writes store a parameter of this name.
func (c *call) pathsThatStore(name string) (paths []string) {
	if c.mount == nil {
		return nil
	}

	for _, r := range c.engines.Routes(c.mount) {
		if f := r.Input.Find(name); f != nil && !f.InPath && r.Operation == backend.Write && r.Class == backend.Change {
			paths = append(paths, c.mount.Path+r.Path)
		}
	}
	return paths
}

// warnOfExtras adds Vault's warning about unknown parameters to the response of a call that has ignored them, such as a read or a login.
func (c *call) warnOfExtras(resp *response) {
	if len(c.params) == 0 || c.refusesExtras() || !resp.hasBody() {
		return
	}
	if fields := c.fields(); fields != nil {
		resp.Warnings = slices.Concat(resp.Warnings, fields.Unknown(c.params).Warnings())
	}
}
