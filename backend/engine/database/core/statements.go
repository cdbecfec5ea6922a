package core

import (
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Decoded returns statements without the JSON or base64 in which they may be stored.
func Decoded(texts []string) (plain []string) {
	for _, text := range texts {
		plain = append(plain, field.DecodeTexts(text)...)
	}
	return plain
}

// CheckComments returns an error if a comment would swallow one of the statements. d may be nil.
func CheckComments(d dialect.Dialect, p dialect.Purpose, texts []string) error {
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

// CheckStatements returns an error if a dialect finds the statements of a role unsafe.
func CheckStatements(d dialect.Dialect, role dialect.Role) error {
	if err := d.CheckStatements(role); err != nil {
		return lease.Unsafef("%s", err)
	}
	return nil
}
