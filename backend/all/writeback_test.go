//go:build !race

package all_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// Tools repeat their writes, write back what they have read, and send an empty value for a setting that was removed.

// eachValue calls check for every field and every value that it takes, with an object to which params were just written.
func eachValue(t *testing.T, check func(t *testing.T, p prepared, f field.Field, params map[string]any)) {
	list, issuer := objects(t)

	for _, o := range list {
		for _, f := range o.fields {
			t.Run(fmt.Sprintf("%s %s %s", o.engine.Type, o.path, f.Name), func(t *testing.T) {
				for _, needs := range o.needs {
					for _, value := range values(f, issuer, o.needs) {
						if p := o.prepare(t); p.roundTrip(t, needs, f, value) {
							params := maps.Clone(needs)
							params[f.Name] = value
							p.now = p.now.Add(time.Minute)
							check(t, p, f, params)
							if testing.Short() {
								break
							}
						}
					}
				}
			})
		}
	}
}

// read returns the data of a read, as a client has it.
func (p prepared) read(t *testing.T) map[string]any {
	resp, err := p.handle(t, backend.Read, p.path, nil)
	if err != nil || resp == nil {
		t.Fatalf("reading it: got %v, %v; want a response", resp, err)
	}
	return asJSON(t, resp.Data).(map[string]any)
}

// flattened returns a read with its connection_details at the top level, where a write takes them.
func flattened(data map[string]any) map[string]any {
	flat := maps.Clone(data)
	if details, ok := flat["connection_details"].(map[string]any); ok {
		maps.Copy(flat, details)
		delete(flat, "connection_details")
	}
	return flat
}

// stored returns each field of each stored value, secrets included, by key and name.
func (p prepared) stored(t *testing.T) map[string]any {
	keys, err := p.store.List("")
	if err != nil {
		t.Fatal(err)
	}

	fields := map[string]any{}
	for _, key := range keys {
		data, _, _ := p.store.Get(key)
		object, err := field.ParseObject(data)
		if err != nil {
			fields[key] = string(data)
		}
		for name, value := range object {
			fields[key+" "+name] = value
		}
	}
	return fields
}

func differences(before, after map[string]any) (names []string) {
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !reflect.DeepEqual(before[name], after[name]) {
			names = append(names, name)
		}
	}
	return names
}

// storedAnew are the stored fields that may change although no setting does, with the reason.
var storedAnew = map[string]string{
	"sent":         "it only records how values were written",
	"sent_idle":    "the same",
	"written":      "the same",
	"max_open":     "a read shows the default, which is then stored",
	"timeout":      "the same",
	"max_answer":   "the same",
	"display_name": "the same; it is the role's name",
	"revision":     "each write of a static role has a new one",
}

// wantUnchanged writes params, and checks that neither a read nor the store shows a change.
func (p prepared) wantUnchanged(t *testing.T, what string, params map[string]any) {
	read, stored := p.read(t), p.stored(t)
	if _, err := p.handle(t, backend.Write, p.path, params); err != nil {
		t.Fatalf("%s is refused: %v", what, err)
	}

	if changed := differences(flattened(read), flattened(p.read(t))); changed != nil {
		t.Fatalf("%s changes %q of the read", what, changed)
	}
	for _, name := range differences(stored, p.stored(t)) {
		// The read of a single property of an AppRole has it under both its names, and the role remembers that the older one was used.
		_, last, _ := strings.Cut(name, " ")
		isProperty := p.path == "role/a/policies" || p.path == "role/a/period"
		if storedAnew[last] == "" && !isProperty {
			t.Errorf("%s changes the stored %s from %v to %v", what, name, stored[name], p.stored(t)[name])
		}
	}
}

func TestARepeatedWriteChangesNothing(t *testing.T) {
	eachValue(t, func(t *testing.T, p prepared, _ field.Field, params map[string]any) {
		p.wantUnchanged(t, "the same write", params)
	})
}

func TestWritingBackAReadChangesNothing(t *testing.T) {
	eachValue(t, func(t *testing.T, p prepared, _ field.Field, params map[string]any) {
		// As in Vault, a write replaces the whole config of a JWT method. So it needs again what no read returns.
		withSecrets := func(data map[string]any) map[string]any {
			for _, name := range []string{"oidc_client_secret", "skip_jwks_validation"} {
				if value, sent := params[name]; sent {
					data[name] = value
				}
			}
			return data
		}
		p.wantUnchanged(t, "the read", withSecrets(p.read(t)))
		p.wantUnchanged(t, "the flattened read", withSecrets(flattened(p.read(t))))
	})
}

func TestAnEmptyValueClearsAField(t *testing.T) {
	empty := map[field.Kind]any{
		field.Text: "", field.Bool: false, field.Int: 0, field.Duration: 0, field.Leeway: 0,
		field.Strings: []any{}, field.Set: []any{}, field.Texts: []any{}, field.Map: map[string]any{}, field.Object: map[string]any{},
	}

	eachValue(t, func(t *testing.T, p prepared, f field.Field, params map[string]any) {
		params[f.Name] = asJSON(t, empty[f.Kind])
		if _, err := p.handle(t, backend.Write, p.path, params); err != nil {
			return // the object needs the field
		}

		// What is left must be what a new object gets that is written without a value.
		fresh := p.prepare(t)
		if _, err := fresh.handle(t, backend.Write, p.path, params); err != nil {
			return // it needs the field when it is created, as a static role needs its account, which never changes
		}
		got, want := flattened(p.read(t))[f.Name], flattened(fresh.read(t))[f.Name]
		if !reflect.DeepEqual(got, want) {
			t.Errorf("it is still %.60v, want %.60v", got, want)
		}
	})
}
