package core

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
)

// Registry has the kinds of databases of one engine, and what follows from them. It never changes.
type Registry struct {
	kinds     []dialect.Kind
	byPlugin  map[string]dialect.Kind
	suggested string            // the plugin names that the error about an unknown one suggests
	all       []dialect.Dialect // each dialect once, in the order of kinds
	options   []dialect.Option  // the options of all dialects

	// These are the fields of a connection in a write and in a read, including the options.
	ConnectionFields, ShownConnection *field.Table
}

// NewRegistry returns the registry of one or more kinds. A kind takes over a plugin name that an earlier one has too. suggested is the text
// that names plugins in the error about an unknown one.
func NewRegistry(kinds []dialect.Kind, suggested string) *Registry {
	reg := &Registry{kinds: kinds, byPlugin: map[string]dialect.Kind{}, suggested: suggested}
	for _, k := range kinds {
		reg.add(k)
	}
	reg.ConnectionFields, reg.ShownConnection = reg.connectionTables()
	return reg
}

// add registers a kind under its plugin names.
func (reg *Registry) add(k dialect.Kind) {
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

// ProductsWith names the kinds of databases that have a trait, for the error about a setting that needs it.
func (reg *Registry) ProductsWith(has func(dialect.Traits) bool) string {
	return reg.products(func(d dialect.Dialect) bool { return has(d.Traits()) })
}

// productsWithOption names the kinds of databases that have an option of their own.
func (reg *Registry) productsWithOption(name string) string {
	return reg.products(func(d dialect.Dialect) bool {
		options, _ := d.Options()
		return slices.ContainsFunc(options, func(o dialect.Option) bool { return o.Name == name })
	})
}

func (reg *Registry) products(matches func(dialect.Dialect) bool) string {
	var products []string
	for _, k := range reg.kinds {
		if matches(k.Dialect) {
			products = append(products, k.Product)
		}
	}
	return strings.Join(products, " or ")
}

// NodeFiles implements backend.Spec.NodeFiles.
func (reg *Registry) NodeFiles() (files []string) {
	for _, d := range reg.all {
		files = append(files, d.NodeFiles()...)
	}
	return files
}

// Candidates returns the dialect of a role's connection, or all dialects if c is nil: a role may be written before its connection.
func (reg *Registry) Candidates(c *Connection) []dialect.Dialect {
	if c == nil {
		return reg.all
	}
	return []dialect.Dialect{c.Dialect()}
}
