package database

import (
	"maps"
	"slices"
)

// Plugins returns the values that plugin_name of a connection can have.
func Plugins() []string { return slices.Sorted(maps.Keys(dialects)) }
