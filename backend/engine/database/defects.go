package database

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/static"
)

// This file finds the stored objects that would now be refused, for `operator diagnose`. What cannot be read fails wherever it is used, and
// is not reported here.

// findDefects is Spec.FindDefects.
func (b *Backend) findDefects(store backend.Store) []backend.Defect {
	return slices.Concat(
		b.dialects.ConnectionDefects(store),
		dynamic.Defects(b.dialects, store),
		static.Defects(b.dialects, store),
		b.textDefects(store),
	)
}

// textDefects reports the objects for which a write would refuse the texts of the statements.
func (b *Backend) textDefects(store backend.Store) (found []backend.Defect) {
	report := func(path string, err error) {
		if err != nil {
			found = append(found, backend.Defect{Path: path, What: "has statements that would now be refused", Remedy: err.Error()})
		}
	}

	// What cannot be read, or has no connection, fails wherever it is used, and is not reported here.
	dialects := map[string]dialect.Dialect{}
	names, _ := core.Connections.Names(store)
	for _, name := range names {
		if c, _, err := b.dialects.Usable(store, name); err == nil {
			dialects[name] = c.Dialect()
			report(core.Connections.Prefix+name, core.CheckComments(c.Dialect(), dialect.ForRootRotation, c.Rotation))
		}
	}

	dynamic.ReportTexts(store, dialects, report)
	static.ReportTexts(store, dialects, report)
	return found
}
