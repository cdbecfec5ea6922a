//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// TestT4_NothingIsFoundFromAnotherNamespace is generated from the table of routes. It puts each kind of name into each place of a request
// that takes a text. Where a namespace's own name makes a difference, that of another namespace must not: the response is the one for a
// name that never existed, and the other namespace stays as it is.
func TestT4_NothingIsFoundFromAnotherNamespace(t *testing.T) {
	w := newSeamWorld(t, "unit/")
	probes := w.findProbes()

	// Without this, the test would pass if the requests were wrong in some other way.
	for kind := range w.tenants[seamHome].values {
		if !slices.ContainsFunc(probes, func(p probe) bool { return p.kind == kind }) {
			t.Errorf("no request finds %s in its own namespace", kind)
		}
	}

	visits := w.visits()
	stride := testsize.Pick(11, 1) // with -short, the visits take turns
	trials := 0
	for i, p := range probes {
		for k, v := range visits {
			if (i+k)%stride != 0 {
				continue
			}
			for _, way := range waysTo(p.route, v.home.path) {
				trials++
				w.tryForeign(p, way, v)
			}
		}
	}
	t.Logf("%d places that find a name, %d trials", len(probes), trials)
}

// TestT29_NoResponseShowsAnotherNamespace makes the plain call of every route in every namespace, the root one included.
func TestT29_NoResponseShowsAnotherNamespace(t *testing.T) {
	w := newSeamWorld(t, "unit/")
	for _, r := range w.routes() {
		for _, home := range w.tenants {
			if r.RootOnly {
				continue
			}
			got := w.trial(r, wayIn{ns: home.path, header: home.path}).send(home.admin)
			if shown := w.foreignValueIn(got.text, home); shown != "" {
				t.Errorf("%s %s in %q shows %s: %.600s", r.Method, r.Pattern, home.path, shown, got.text)
			}
		}
	}
}

// foreignValueIn describes a name of another namespace that a text contains; "" if there is none.
func (w *seamWorld) foreignValueIn(text string, home *seamTenant) string {
	for _, other := range w.tenants {
		for kind, value := range other.values {
			if strings.HasSuffix(kind, "job") { // a small number
				value = `"id":"` + value + `"`
			}
			if _, isLease := other.leases[kind]; isLease { // a list shows only the last segment
				value = value[strings.LastIndexByte(value, '/')+1:]
			}
			if other != home && strings.Contains(text, value) {
				return fmt.Sprintf("%s of %q", kind, other.path)
			}
		}
	}
	return ""
}

// probe is a request with one kind of name in one place.
type probe struct {
	route *seamRoute // has the placeholder $name there
	place string
	kind  string // a placeholder of seamTenant.values
}

// findProbes returns the probes whose response tells a namespace's own name from one that never existed.
func (w *seamWorld) findProbes() (probes []probe) {
	home := w.tenants[seamHome]
	way := wayIn{ns: seamHome, header: seamHome}

	for _, r := range w.routes() {
		if r.RootOnly {
			continue
		}

		places := placesOf(r)
		for _, place := range slices.Sorted(maps.Keys(places)) {
			for _, kind := range slices.Sorted(maps.Keys(home.values)) {
				// A job's ID is a small number, which is also a valid duration or a part of any response.
				if strings.HasSuffix(kind, "job") && !strings.Contains(r.Pattern, "jobs/") && !strings.Contains(r.Pattern, "status/") {
					continue
				}

				p := probe{places[place], place, kind}
				name := home.values[kind]
				if w.ask(p, way, home.admin, name) != w.ask(p, way, home.admin, neverIssued(name)) {
					probes = append(probes, p)
				}
			}
		}
	}
	return probes
}

// placesOf returns a route's request with $name in each place that takes a text.
func placesOf(r *seamRoute) map[string]*seamRoute {
	places := make(map[string]*seamRoute)
	add := func(place, path string) *seamRoute {
		changed := *r
		changed.path = path
		changed.params = maps.Clone(r.params)
		places[place] = &changed
		return &changed
	}

	if before, rest, found := strings.Cut(r.Pattern, "{"); found {
		_, after, _ := strings.Cut(rest, "}")
		add("the path", before+"$name"+after)
		if r.Pattern == "sys/mounts/{path}/tune" || r.Pattern == "sys/internal/ui/mounts/{path}" { // they serve auth methods too
			add("the path below auth/", before+"auth/$name"+after)
		}
	}
	if r.class != 0 {
		below, isAuth := strings.CutPrefix(r.path, "auth/")
		_, inMount, _ := strings.Cut(below, "/")
		if isAuth {
			add("the mount", "auth/$name/"+inMount)
		} else {
			add("the mount", "$name/"+inMount)
		}
	}
	if r.Pattern == "sys/mounts" {
		add("the namespace", "$name/"+r.path)
	}

	if r.class == backend.Login {
		add("role_id", r.path).params["role_id"] = "$name"
	}
	for _, f := range r.Fields {
		if f.Kind == field.Text || f.Kind == field.Strings {
			add(f.Name, r.path).params[f.Name] = "$name"
		}
	}

	// The responses to these depend on the very characters: they are a position in a list, and a document.
	delete(places, "after")
	delete(places, "policy")
	delete(places, "rules")
	return places
}

// neverIssued returns a name of the same form that nothing has. A lease keeps its path, and the suffix of its namespace.
func neverIssued(name string) string {
	if strings.Trim(name, "0123456789") == "" {
		return "424242"
	}
	at := strings.LastIndexByte(name, '/') + 1 + len("lhs.")
	other := "q"
	if name[at] == 'q' {
		other = "r"
	}
	return name[:at] + other + name[at+1:]
}

// visit is a caller who names, in one namespace, the things of another.
type visit struct {
	home, other *seamTenant
	who, token  string
	tokenNS     string // the path of the token's namespace
}

func (w *seamWorld) visits() (all []visit) {
	for _, path := range slices.Sorted(maps.Keys(w.tenants)) {
		home := w.tenants[path]
		parent := w.tenants[path[:strings.LastIndex(strings.TrimSuffix(path, "/"), "/")+1]]
		for _, otherPath := range slices.Sorted(maps.Keys(w.tenants)) {
			if other := w.tenants[otherPath]; other != home {
				all = append(all,
					visit{home, other, "its administrator", home.admin, home.path},
					visit{home, other, "its root", home.owner, home.path},
					visit{home, other, "its parent's administrator", parent.admin, parent.path},
					visit{home, other, "the cluster's administrator", w.tenants[""].admin, ""},
					visit{home, other, "the root token", lessortest.RootToken, ""})
			}
		}
	}
	return all
}

// waysTo returns the ways in that spell a request differently.
func waysTo(r *seamRoute, ns string) []wayIn {
	ways := []wayIn{
		{name: "plain", ns: ns, header: ns},
		{name: "older name", ns: ns, header: ns, oldName: true},
		{name: "item", ns: ns, header: ns, item: true},
	}
	return slices.DeleteFunc(ways, func(way wayIn) bool { return !way.leadsTo(r) })
}

// isSubject reports whether the probe's name is the lease or token that its request is about, which leads to its namespace.
func (p probe) isSubject() bool {
	ofOne := regexp.MustCompile(`^auth/token/(lookup|renew|revoke)|^sys/leases/(lookup$|renew|revoke$|revoke/|retry|history/)`)
	return ofOne.MatchString(p.route.Pattern) && slices.Contains([]string{"the path", "lease_id", "token", "accessor"}, p.place)
}

// reachesOther reports whether a subject in the other namespace makes a difference by design. It does if that namespace is below. And the
// revocation of a token is refused, in place of missing it, if the caller could make it there.
func (v visit) reachesOther(p probe) bool {
	couldRevoke := strings.HasPrefix(p.route.Pattern, "auth/token/revoke") && strings.HasPrefix(v.other.path, v.tokenNS)
	return couldRevoke || strings.HasPrefix(v.other.path, v.home.path)
}

func (w *seamWorld) tryForeign(p probe, way wayIn, v visit) {
	if p.route.Pattern == "sys/leases/revoke-search" && p.kind == "$accessor" && strings.HasPrefix(v.home.path, v.other.path) {
		return // a token of a namespace above may have leases here
	}

	if p.isSubject() && v.reachesOther(p) {
		return
	}

	name := v.other.values[p.kind]
	what := fmt.Sprintf("%s %s (%s) in %q by %s, with %s of %q as %s",
		p.route.Method, p.route.Pattern, way.name, v.home.path, v.who, p.kind, v.other.path, p.place)

	never := w.ask(p, way, v.token, neverIssued(name))
	if got := w.ask(p, way, v.token, name); got != never {
		w.t.Errorf("%s:\ngot  %.600s\nwant %.600s", what, got, never)
	}

	if w.changed() {
		w.Settle()
		if w.inventoryOf(v.other.id) != v.other.inventory {
			w.t.Errorf("%s: it has changed that namespace", what)
		}
	}
}

// drawn matches what is new in each response: IDs, tokens and accessors.
var drawn = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9A-Za-z_-]{24,}|"id":"[0-9A-Za-z]{6}"`)

// ask sends a probe from the initial state, and returns the response without the name and without what was drawn for it.
func (w *seamWorld) ask(p probe, way wayIn, token, name string) string {
	x := w.trial(p.route, way)
	x.name = name
	got := x.send(token)

	// Some names are stored in lower case.
	text := strings.NewReplacer(name, "NAME", strings.ToLower(name), "NAME").Replace(content(got))
	if strings.Trim(name, "0123456789") == "" { // a job's number may be a part of others
		text = regexp.MustCompile(`\b`+name+`\b`).ReplaceAllString(content(got), "NAME")
	}
	return fmt.Sprintln(drawn.ReplaceAllString(text, "ID"), got.header[client.JobHeader] != nil,
		got.header[client.UnchangedHeader], got.header[client.RevokedHeader])
}
