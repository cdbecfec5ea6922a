package importer

import (
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/httpapi"
)

// fates are the ways in which an object can fail to arrive as it is.
var fates = []struct {
	status  Status
	result  Result
	applied bool
}{
	{Unsupported, "", false}, {Withheld, "", false}, {Failed, "", false}, {Differs, "", false}, {"a status of the future", "", false},
	{NeedsSecret, "", true}, {New, Skipped, true}, {New, Refused, true}, {Differs, Kept, true}, {Differs, Refused, true},
}

// checkGaps gives an item each fate, and checks that a rule for any of the paths then loses something.
func checkGaps(t *testing.T, p *Plan, item *Item, paths ...string) {
	t.Helper()
	item.Status, p.applied = New, false
	if p.gapsOf(item) != nil {
		t.Errorf("%s %s: got a gap although it arrives", item.Kind, item.Path)
	}
	for _, fate := range fates {
		item.Status, item.Result, p.applied = fate.status, fate.result, fate.applied
		for _, path := range append(paths, item.Path) {
			acl := policyIn(t, "", path, `capabilities = ["read"]`)
			p.findGaps(&namespace{policies: map[string]*aclPolicy{"": acl}}, p.gapsOf(item))
			if len(acl.lacks) == 0 {
				t.Errorf("%s %s, %+v: got no gap at %s", item.Kind, item.Path, fate, path)
			}
		}
	}
}

func TestWhatDoesNotArriveLeavesAGap(t *testing.T) {
	p := &Plan{options: Options{API: API{Engines: all.Specs(), Paths: httpapi.Paths(), Lists: httpapi.Lists}}}
	mountOfType := func(name string) (m *mount, paths []string) {
		m = &mount{location: location{path: "m/", item: &Item{Status: Same, old: values{"type": name}}}}
		if name == "kv-v2" {
			m.item.old = values{"type": "kv", "options": map[string]any{"version": "2"}}
		}
		if !p.resolve(m, false, nil) && !p.resolve(m, true, nil) {
			t.Fatalf("there is no mount of type %s", name)
		}

		m.item.Status = Same
		if name == "token" {
			return m, []string{"m/create/x", "m/roles/x"}
		}
		for _, route := range m.spec.Routes() {
			paths = append(paths, m.path+routeParameter().ReplaceAllString(route.Path, "x"))
		}
		return m, paths
	}

	for i := range kinds {
		k := &kinds[i]
		for _, mountType := range strings.Fields(k.in) {
			m, paths := mountOfType(mountType)
			checkGaps(t, p, p.newItem(&m.location, k.name, k.path, k.stage), paths...) // settings, or a list that cannot be read
			if k.listed() {
				item := p.newItem(&m.location, k.name, k.path+"x", k.stage)
				item.kind, item.name = k, "x"
				unaffected := func(path string) bool { return k.byName && !strings.Contains(path+"/", "/x/") }
				checkGaps(t, p, item, slices.DeleteFunc(paths, unaffected)...)
			}
		}
	}

	for _, mountType := range []string{"kv", "kv-v2"} {
		m, paths := mountOfType(mountType)
		checkGaps(t, p, p.newItem(&m.location, "kv tree", "", valueStage), paths...)
	}

	for _, k := range slices.Concat(quotas, guardKinds, []kind{policies, passwordPolicies, roleGoverning, namespaces}) {
		checkGaps(t, p, p.newItem(&location{}, k.name, k.path+"x", k.stage), k.path+"x/below")
	}
	checkGaps(t, p, &Item{Kind: "engine", Path: "m/", contains: "m/"}, "m/any/path")
}
