package telemetry

import (
	"strings"
	"sync"
)

// flatten converts a Vault name to the form that Prometheus uses.
func flatten(key []string) string {
	return strings.NewReplacer("-", "_", ".", "_", " ", "_", "/", "_", "=", "_").Replace(strings.Join(key, "_"))
}

// groups are the first words of some of Vault's gauges. In JSON they are followed by a dot.
var groups = []string{"core_", "expire_leases_", "expire_", "token_"}

// dotted returns the name of a registered series in the JSON form: a name with the registry's prefix gets dots, and others are unchanged.
func (r *Registry) dotted(name string) string {
	rest, vaults := strings.CutPrefix(name, r.prefix+"_")
	if !vaults {
		return name
	}

	// Only the underscores of a group become dots, because the rest may have its own: vault_expire_num_leases is vault.expire.num_leases.
	for _, g := range groups {
		if last, ok := strings.CutPrefix(rest, g); ok {
			return r.prefix + "." + strings.ReplaceAll(g, "_", ".") + last
		}
	}
	return r.prefix + "." + rest
}

// maxValues limits the number of values of one label.
const maxValues = 200

// Other is the label value that counts everything beyond the limit of a label.
const Other = "_other"

// Values limits the values of one label in a family of series: 200 at a time are shown unchanged. The zero value is ready
// to use. Safe for concurrent use.
type Values struct {
	mu   sync.Mutex      // guards seen
	seen map[string]bool // the set of values that are shown unchanged
}

// Bound returns the label value to use for value: value itself, or Other if it is new and the label already has the maximum number of
// values.
func (v *Values) Bound(value string) string {
	v.mu.Lock()
	defer v.mu.Unlock()

	switch {
	// Other itself does not count towards the limit.
	case v.seen[value], value == Other:
	case len(v.seen) >= maxValues:
		return Other
	case v.seen == nil:
		v.seen = map[string]bool{value: true}
	default:
		v.seen[value] = true
	}
	return value
}

// Retain makes room by forgetting the values that are not in current, and returns them so that their series can be deleted.
func (v *Values) Retain(current []string) (forgotten []string) {
	v.mu.Lock()
	defer v.mu.Unlock()

	kept := make(map[string]bool, len(v.seen))
	for _, value := range current {
		if v.seen[value] {
			kept[value] = true
		}
	}

	for value := range v.seen {
		if !kept[value] {
			forgotten = append(forgotten, value)
		}
	}
	v.seen = kept
	return forgotten
}
