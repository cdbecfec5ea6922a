package static

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Defects reports the static roles whose statements a write would refuse.
func Defects(reg *core.Registry, store backend.Store) (found []backend.Defect) {
	names, _ := staticRoles.Names(store)
	for _, name := range names {
		r, _ := staticRoles.Get(store, name)
		if r == nil {
			continue
		}
		c, _, err := reg.Usable(store, r.Connection)
		if err != nil {
			continue
		}

		if err := r.checkStatements(c); err != nil {
			found = append(found, backend.Defect{Path: staticRoles.Prefix + name, What: core.UnsafeStatements, Remedy: err.Error()})
		}
	}
	return found
}

// ReportTexts calls report for each static role, with the error for which a write would refuse the texts of its statements, or nil.
// dialects has those of the usable connections, by name.
func ReportTexts(store backend.Store, dialects map[string]dialect.Dialect, report func(path string, err error)) {
	names, _ := staticRoles.Names(store)
	for _, name := range names {
		if r, _ := staticRoles.Get(store, name); r != nil {
			report(staticRoles.Prefix+name, core.CheckComments(dialects[r.Connection], dialect.ForStatic, r.Statements))
		}
	}
}
