package database

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file is about statements as they were written, before a dialect has parsed them.

// decoded returns statements without the JSON or base64 in which they may be stored.
func decoded(texts []string) (plain []string) {
	for _, text := range texts {
		plain = append(plain, field.DecodeTexts(text)...)
	}
	return plain
}

// checkComments returns an error if a comment would swallow one of the statements. d may be nil.
func checkComments(d dialect.Dialect, p dialect.Purpose, texts []string) error {
	if d == nil {
		return nil
	}

	for _, text := range texts {
		if err := d.CheckComments(text); err != nil {
			return lease.Unsafef("%s: %s", p.Field(), err)
		}
	}
	return nil
}

// textDefects reports the objects whose statements are refused by checkComments or role.validate.
func (b *Backend) textDefects(store backend.Store) (found []backend.Defect) {
	report := func(path string, err error) {
		if err != nil {
			found = append(found, backend.Defect{Path: path, What: "has statements that would now be refused", Remedy: err.Error()})
		}
	}

	// What cannot be read, or has no connection, fails wherever it is used, and is not reported here.
	dialects := map[string]dialect.Dialect{}
	names, _ := connections.Names(store)
	for _, name := range names {
		if c, _, err := b.dialects.usable(store, name); err == nil {
			dialects[name] = c.dialect()
			report(connections.Prefix+name, checkComments(c.dialect(), dialect.ForRootRotation, c.Rotation))
		}
	}

	names, _ = roles.Names(store)
	for _, name := range names {
		if r, _ := roles.Get(store, name); r != nil && dialects[r.Connection] != nil {
			_, err := r.validate([]dialect.Dialect{dialects[r.Connection]})
			report(roles.Prefix+name, err)
		}
	}

	names, _ = staticRoles.Names(store)
	for _, name := range names {
		if r, _ := staticRoles.Get(store, name); r != nil {
			report(staticRoles.Prefix+name, checkComments(dialects[r.Connection], dialect.ForStatic, r.Statements))
		}
	}
	return found
}
