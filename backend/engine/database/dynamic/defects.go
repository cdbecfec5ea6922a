package dynamic

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Defects reports the roles whose statements a write would refuse.
func Defects(reg *core.Registry, store backend.Store) (found []backend.Defect) {
	names, _ := Roles.Names(store)
	for _, name := range names {
		r, _ := Roles.Get(store, name)
		if r == nil {
			continue
		}

		// The connection may not exist, and then c is nil.
		c, _, _ := reg.Usable(store, r.Connection)
		account := ""
		if c != nil {
			account = c.User()
		}

		if err := r.checkStatements(account, reg.Candidates(c)); err != nil {
			found = append(found, backend.Defect{Path: Roles.Prefix + name, What: core.UnsafeStatements, Remedy: err.Error()})
		}
	}
	return found
}

// ReportTexts calls report for each role, with the error for which a write would refuse the texts of its statements, or nil. dialects
// has those of the usable connections, by name.
func ReportTexts(store backend.Store, dialects map[string]dialect.Dialect, report func(path string, err error)) {
	names, _ := Roles.Names(store)
	for _, name := range names {
		if r, _ := Roles.Get(store, name); r != nil && dialects[r.Connection] != nil {
			_, err := r.validate([]dialect.Dialect{dialects[r.Connection]})
			report(Roles.Prefix+name, err)
		}
	}
}
