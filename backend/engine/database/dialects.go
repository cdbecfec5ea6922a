package database

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// registry has the kinds of databases of one engine, and what follows from them. It never changes.
type registry struct {
	kinds     []dialect.Kind
	byPlugin  map[string]dialect.Kind
	suggested string            // the plugin names that the error about an unknown one suggests
	all       []dialect.Dialect // each dialect once, in the order of kinds
	options   []dialect.Option  // the options of all dialects

	// These are the fields of a connection in a write and in a read, including the options.
	connectionFields, shownConnection *field.Table
}

// newRegistry returns the registry of some kinds. A kind takes over a plugin name that an earlier one has too. suggested is the text that
// names plugins in the error about an unknown one.
func newRegistry(kinds []dialect.Kind, suggested string) *registry {
	reg := &registry{kinds: kinds, byPlugin: map[string]dialect.Kind{}, suggested: suggested}
	for _, k := range kinds {
		reg.add(k)
	}
	reg.connectionFields, reg.shownConnection = reg.connectionTables()
	return reg
}

// add registers a kind under its plugin names.
func (reg *registry) add(k dialect.Kind) {
	for _, plugin := range k.Plugins {
		reg.byPlugin[plugin] = k
	}

	// A dialect can be added again under another name, and its options must not be listed twice.
	if slices.Contains(reg.all, k.Dialect) {
		return
	}
	reg.all = append(reg.all, k.Dialect)
	options, _ := k.Dialect.Options()
	reg.options = append(reg.options, options...)
}

// productsWith names the kinds of databases that have a trait, for the error about a setting that needs it.
func (reg *registry) productsWith(has func(dialect.Traits) bool) string {
	var products []string
	for _, k := range reg.kinds {
		if has(k.Dialect.Traits()) {
			products = append(products, k.Product)
		}
	}
	return strings.Join(products, " or ")
}

// nodeFiles implements backend.Spec.NodeFiles.
func (reg *registry) nodeFiles() (files []string) {
	for _, d := range reg.all {
		files = append(files, d.NodeFiles()...)
	}
	return files
}

// candidates returns the dialect of a role's connection, or all dialects if c is nil: a role may be written before its connection.
func (reg *registry) candidates(c *connection) []dialect.Dialect {
	if c == nil {
		return reg.all
	}
	return []dialect.Dialect{c.dialect()}
}
