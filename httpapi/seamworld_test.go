//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// seamHome is the namespace of the requests that name one. seamOthers are those that they must leave alone.
const seamHome = "unit/inner/"

var seamOthers = []string{"", "beside/"}

const allRights = `capabilities = ["create", "read", "update", "delete", "list", "patch", "sudo"]`

// seamWorld is a leader and a follower with one state, which has the same resources under the same names in each namespace.
// Subtests share it, so it cannot be in a bubble: no outcome may depend on a timeout.
type seamWorld struct {
	*rig
	follower *node // the node of the hasty follower
	// The hasty servers do not wait for a leader.
	patient, hasty seamNodes
	tenants        map[string]*seamTenant
	initial        []byte // a snapshot
	applied        uint64 // the index of that state
	count          int
	auditPath      string
	reads          []*seamRoute      // whose responses only change with their namespace
	untouched      map[string]string // what the other namespaces show at first
	untouchedCalls string            // their lastCalls at that time
}

type seamNodes struct{ leader, follower http.Handler }

// seamTenant has the resources of one namespace.
type seamTenant struct {
	path, id  string
	admin     string            // a token whose policy grants everything
	owner     string            // a token with the root policy
	leases    map[string]string // IDs by placeholder
	values    map[string]string // all placeholders; no other namespace has the same
	inventory string            // in the initial state
}

func (n *seamTenant) fill(text string) string {
	for name, value := range n.values {
		text = strings.ReplaceAll(text, name, value)
	}
	return text
}

// newSeamWorld populates seamHome, seamOthers and further namespaces.
func newSeamWorld(t testing.TB, further ...string) *seamWorld {
	w := &seamWorld{
		rig: newRigWith(t, lessortest.Options{
			Backends: []backend.Backend{approle.New(), kv.New(), lock.New(), jwt.New(jwt.Options{Dialer: dialtest.New(t)})},
		}),
	}
	for _, id := range []string{"n1", "n2"} {
		if _, err := w.Proposer.Propose(t.Context(), &command.PutNode{Id: id, FeatureLevel: feature.Current}); err != nil {
			t.Fatal(err)
		}
	}
	w.patient = w.startPatient()

	// A leader without a majority holds forwarded calls too, so the hasty follower needs the hasty leader.
	hastyLeader := w.start(w.node, time.Millisecond)
	w.follower = w.newFollower(w.State, hastyLeader.PeerHandler())
	w.hasty = seamNodes{hastyLeader.Handler(), w.start(w.follower, time.Millisecond).Handler()}

	w.auditPath = filepath.Join(t.TempDir(), "audit.log")
	w.tenants = make(map[string]*seamTenant)
	for _, path := range []string{"unit", "unit/inner", "beside"} {
		parent, name := path[:strings.LastIndex(path, "/")+1], path[strings.LastIndex(path, "/")+1:]
		w.must("", "POST", parent+"sys/namespaces/"+name, "")
	}
	for _, path := range slices.Concat([]string{seamHome}, seamOthers, further) {
		w.tenants[path] = w.populate(path)
	}
	for _, n := range w.tenants {
		n.inventory = w.inventoryOf(n.id)
	}
	var buf bytes.Buffer
	if err := w.State.Snapshot().Write(&buf); err != nil {
		t.Fatal(err)
	}
	w.initial = buf.Bytes()
	w.reset()
	return w
}

func (w *seamWorld) startPatient() seamNodes {
	leader := w.start(w.node, time.Minute)
	return seamNodes{leader.Handler(), w.start(w.newFollower(w.State, leader.PeerHandler()), time.Minute).Handler()}
}

// nodesFor returns the patient servers for a route. A server caches events by their numbers, which reset uses again, so a stream
// needs new ones.
func (w *seamWorld) nodesFor(r *seamRoute) seamNodes {
	if r.Pattern == "sys/leases/events" {
		return w.startPatient()
	}
	return w.patient
}

func (w *seamWorld) start(n *node, leaderTimeout time.Duration) *httpapi.Server {
	log := audit.New(audit.Config{Node: n.id, Now: time.Now, Log: slog.New(slog.DiscardHandler), Timeout: lessortest.Patience})
	s := newServer(n, func(cfg *httpapi.Config) {
		cfg.Audit = log
		cfg.ForwardHold = leaderTimeout
		cfg.Inspector = n
	})
	w.t.Cleanup(func() { s.Close(context.Background()); log.Close() })
	return s
}

// reset returns to the initial state.
func (w *seamWorld) reset() {
	w.Proposer.Fault(nil)
	w.node.change(func(n *node) { n.leader, n.ready, n.alone, n.autopilot = "n1", true, false, fsm.Autopilot{} })
	w.follower.change(func(n *node) { n.leader, n.alone = "n1", false })
	if w.changed() {
		if err := w.State.Restore(bytes.NewReader(w.initial)); err != nil {
			w.t.Fatal(err)
		}
		w.applied = w.State.Applied()
		for _, h := range []http.Handler{w.patient.leader, w.patient.follower, w.hasty.leader, w.hasty.follower} {
			quickAsk(h, "GET", "sys/init", "", "") // the state's counters repeat, so each server must see it go back
		}
	}
}

func (w *seamWorld) changed() bool { return w.State.Applied() != w.applied }

// must makes a request with the root token.
func (w *seamWorld) must(ns, method, path, body string, edit ...func(*http.Request)) reply {
	w.t.Helper()
	got := quickAsk(w.patient.leader, method, ns+path, lessortest.RootToken, body, edit...)
	if got.status/100 != 2 {
		w.t.Fatalf("%s %s%s: got %d %s", method, ns, path, got.status, got.text)
	}
	return got
}

// holder returns a new token of a namespace with one policy.
func (w *seamWorld) holder(n *seamTenant, policy string, uses int) *tokens.Created {
	return w.NewToken(w.Root(),
		tokens.Request{Namespace: n.id, Policies: []string{policy}, NoDefaultPolicy: true, TTL: time.Hour, NumUses: uses})
}

func (w *seamWorld) populate(ns string) *seamTenant {
	n := &seamTenant{path: ns}
	w.State.Read(func(v *fsm.View) { n.id = v.NamespaceByPath(ns).ID })
	for path, kind := range map[string]string{
		"mounts/locks": "lease", "mounts/db": "fake", "mounts/secret": "kv", "auth/apps": "approle", "auth/sso": "jwt",
	} {
		w.must(ns, "POST", "sys/"+path, `{"type":"`+kind+`"}`)
	}

	w.must(ns, "POST", "sys/namespaces/team", "")
	w.must(ns, "POST", "secret/there", `{"a":1}`)
	w.must(ns, "POST", "auth/token/roles/app", `{"orphan":true}`)
	w.must(ns, "POST", "auth/apps/role/app", `{"token_ttl":"1h","bind_secret_id":false,"secret_id_bound_cidrs":"192.0.0.0/16"}`)
	for _, name := range []string{"admin", "app"} {
		w.must(ns, "PUT", "sys/policies/acl/"+name, policyBody(`path "*" { `+allRights+` }`))
	}
	w.must(ns, "PUT", "sys/policies/password/app", policyBody(`length = 4 rule "charset" { charset = "a" }`)) // it gives one password

	other := w.holder(n, "app", 0)
	n.admin = w.holder(n, "admin", 0).Bearer
	n.leases = map[string]string{
		"$lease":  w.must(ns, "POST", "locks/a", `{"ttl":"1h"}`).str("lease_id"),
		"$spare":  w.must(ns, "POST", "locks/b", `{"ttl":"1h"}`).str("lease_id"),
		"$target": w.must(ns, "GET", "db/creds/app", "").str("lease_id"), "$login": other.Lease.ID,
	}

	w.must(ns, "GET", "db/creds/gone", "")
	n.values = map[string]string{
		"$token": other.Bearer, "$accessor": other.Token.Accessor,
		"$job":      w.must(ns, "PUT", "sys/leases/revoke-prefix/db/creds/gone", "").header.Get("X-Leasehold-Job"),
		"$wrapping": w.must(ns, "GET", "secret/there", "", wrapFor("1h")).object("wrap_info")["token"].(string),
		"$role":     w.must(ns, "GET", "auth/apps/role/app/role-id", "").data()["role_id"].(string),
	}
	maps.Copy(n.values, n.leases)
	w.Settle()

	n.owner = w.holder(n, "root", 0).Bearer
	w.addUniqueNames(n)
	w.addPast(n)
	return n
}

// addUniqueNames gives a tenant one of each named resource under a name that no other has.
func (w *seamWorld) addUniqueNames(n *seamTenant) {
	name := "only-in-" + strings.ReplaceAll(n.path, "/", "-") + "x"
	n.values["$unique"] = name
	w.must(n.path, "POST", "sys/mounts/"+name, `{"type":"lease"}`)
	w.must(n.path, "POST", name+"/a", `{"ttl":"1h"}`)
	w.must(n.path, "POST", "sys/auth/"+name, `{"type":"approle"}`)
	w.must(n.path, "POST", "auth/token/roles/"+name, `{"allowed_policies":"admin"}`)
	w.must(n.path, "PUT", "sys/policies/acl/"+name, policyBody(`path "*" { `+allRights+` }`))
	w.must(n.path, "PUT", "sys/policies/password/"+name, policyBody(`length = 4 rule "charset" { charset = "a" }`))

	w.State.Read(func(v *fsm.View) { n.values["$mount-accessor"] = v.MountOf(n.id, name).Accessor })
	n.values["$display"] = w.NewToken(w.Root(), tokens.Request{Namespace: n.id, DisplayName: "shown-" + name[len("only-"):], TTL: time.Hour}).
		Token.DisplayName
	w.must(n.path, "POST", "auth/"+name+"/role/app",
		`{"role_id":"known","token_ttl":"1h","bind_secret_id":false,"secret_id_bound_cidrs":"192.0.0.0/16"}`)
	w.must(n.path, "POST", "auth/"+name+"/login", `{"role_id":"known"}`)

	n.values["$child"] = "child-of-" + strings.ReplaceAll(n.path, "/", "-") + "x"
	w.must(n.path, "POST", "sys/namespaces/"+n.values["$child"], "")

	n.values["$held"] = "mutex/held-in-" + strings.ReplaceAll(n.path, "/", "-") + "x"
	w.must(n.path, "POST", "sys/mounts/mutex", `{"type":"lock"}`)
	w.must(n.path, "POST", n.values["$held"], `{"ttl":"1h"}`)
}

// addPast gives a tenant a lease in the history, with its events, and a job that is kept open by an irrevocable lease.
func (w *seamWorld) addPast(n *seamTenant) {
	n.values["$ended"] = w.must(n.path, "POST", "locks/ended", `{"ttl":"1h"}`).str("lease_id")
	w.must(n.path, "POST", "sys/leases/renew/"+n.values["$ended"], "")
	w.must(n.path, "POST", "sys/leases/revoke/"+n.values["$ended"], "")

	w.must(n.path, "POST", "sys/mounts/stuck", `{"type":"fake"}`)
	w.must(n.path, "POST", "sys/mounts/stuck/tune", `{"revoke_attempts":1}`)
	n.values["$irrevocable"] = w.must(n.path, "GET", "stuck/creds/app", "").str("lease_id")
	w.State.Read(func(v *fsm.View) {
		w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: v.Lease(n.values["$irrevocable"]).ExternalName()})
	})
	n.values["$open-job"] = w.must(n.path, "PUT", "sys/leases/revoke-prefix/stuck/creds", "").header.Get("X-Leasehold-Job")
	w.Settle()
}

// ended returns the placeholders of a tenant's leases that are no longer active.
func (w *seamWorld) ended(n *seamTenant) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(n.leases)) {
		if found, err := w.Lessor.Lookup(n.id, n.leases[name], w.Clock.Now()); err != nil || found.EffectiveStatus != lease.Active {
			names = append(names, name)
		}
	}
	return names
}

// These make the requests for routes valid: what stands for the braces of a path, and values of parameters. Both go by name, unless
// the route, or a beginning of it, has an entry. A route that is refused for want of more is compared all the same.
var (
	seamNames  = map[string]string{"lease_id": "$lease", "prefix": "locks/a", "path": "locks", "name": "app", "id": "$job"}
	seamValues = map[string]any{"lease_id": "$lease", "token": "$token", "accessor": "$accessor", "paths": "locks/a", "prefix": "locks/a",
		"policy": `path "x" { capabilities = ["read"] }`, "from": "locks", "to": "moved"}
	seamSamples = map[string]struct {
		name   string
		params map[string]any
	}{
		"POST sys/mounts/{path}":            {"new", map[string]any{"type": "lease"}},
		"POST sys/auth/{path}":              {"new", map[string]any{"type": "approle"}},
		"POST sys/policies/password/{name}": {params: map[string]any{"policy": `length = 5 rule "charset" { charset = "b" }`}},
		"sys/auth/":                         {name: "apps"},
		"sys/quotas/storage/":               {name: "unit"},
		"sys/namespaces/":                   {name: "team"},
		"sys/leases/history/{path}":         {name: "$lease"},
		"sys/wrapping/":                     {params: map[string]any{"token": "$wrapping"}},
		"POST sys/leases/batch":             {params: map[string]any{"items": []any{}}},
		"POST sys/mounts/{path}/freeze":     {"db", map[string]any{"reason": "a test"}},
		"POST sys/audit/{path}":             {params: map[string]any{"type": "file", "options": map[string]any{"file_path": "discard"}}},
		"GET sys/leases/events":             {params: map[string]any{"since": "24h", "types": "all"}},
		"POST sys/leases/reconcile":         {params: map[string]any{"mount": "db"}},
		"POST sys/leases/retry":             {params: map[string]any{"mount": "db"}},
		"POST sys/leases/revoke-search":     {params: map[string]any{"mount": "locks", "prefix": "locks/a"}},
		"GET sys/leases/count":              {params: map[string]any{"type": "irrevocable"}},
		"GET sys/leases":                    {params: map[string]any{"type": "irrevocable"}},
	}
	// seamGuesses are tried for one parameter after the other, if a write is refused without them.
	seamGuesses = map[field.Kind]any{field.Duration: "7m", field.Int: 7, field.Bool: true}
)

// seamVariants has further parameters for the routes that choose by them where they look.
var seamVariants = map[string][]map[string]any{
	"GET sys/leases/stats":  {{"by": "role"}, {"by": "mount"}, {"by": "auth"}, {"by": "display_name"}, {"by": "label:team"}},
	"POST sys/leases/retry": {{"lease_id": "$irrevocable"}},
	"GET sys/leases/search": {{"status": "irrevocable"}, {"role": "app"}, {"auth": "token"}},
}

// seamMountRoutes has requests for each class of paths below a mount.
var seamMountRoutes = []seamRoute{
	{class: backend.Query, Row: httpapi.Row{Method: "GET"}, path: "secret/there"},
	{class: backend.Query, Row: httpapi.Row{Method: "LIST"}, path: "auth/apps/role"},
	{class: backend.Query, Row: httpapi.Row{Method: "SCAN"}, path: "auth/apps/role"},
	{class: backend.Change, Row: httpapi.Row{Method: "POST"}, path: "auth/apps/role/app", params: map[string]any{"token_ttl": "2h"}},
	{class: backend.Change, Row: httpapi.Row{Method: "DELETE"}, path: "secret/there"},
	{class: backend.Issue, Row: httpapi.Row{Method: "POST"}, path: "locks/c", params: map[string]any{"ttl": "1h"}, item: "issue"},
	{class: backend.Issue, Row: httpapi.Row{Method: "POST"}, path: "db/creds/app", params: map[string]any{"ttl": "1h"}, item: "issue"},
	{class: backend.Issue, Row: httpapi.Row{Method: "GET"}, path: "db/creds/app", item: "issue"},
	{class: backend.Login, Row: httpapi.Row{Method: "POST"}, path: "auth/apps/login", params: map[string]any{"role_id": "$role"}},
	{class: backend.Open, Row: httpapi.Row{Method: "POST"}, path: "auth/sso/oidc/auth_url", params: map[string]any{"role": "app"}},
}

// routes returns all routes. One with an older name is there once.
func (w *seamWorld) routes() (all []*seamRoute) {
	rows := httpapi.Rows()
	for _, row := range rows {
		if row.Canonical == "" || !slices.ContainsFunc(rows, func(other httpapi.Row) bool { return renames(other, row) }) {
			all = append(all, w.sample(row, rows))
		}
	}

	for _, r := range all {
		for _, params := range seamVariants[r.Method+" "+r.Pattern] {
			variant := *r
			variant.params = params
			all = append(all, &variant)
		}
	}

	for class, row := range httpapi.MountRows() {
		before := len(all)
		for _, r := range seamMountRoutes {
			if r.class == class {
				row.Method, row.Pattern = r.Method, r.path
				r.Row, r.params = row, maps.Collect(maps.All(r.params))
				all = append(all, &r)
			}
		}
		if len(all) == before {
			w.t.Errorf("seamMountRoutes has no request for the class %v", class)
		}
	}

	served := 0
	for _, r := range all {
		if got := w.tryPlain(r); got.status/100 == 2 {
			served++
		} else {
			w.t.Logf("%s %s is only seen refused: %d %q", r.Method, r.Pattern, got.status, got.errors())
		}
	}
	if served < len(all)*3/4 {
		w.t.Errorf("only %d of %d requests are served", served, len(all))
	}
	return all
}

// renames reports whether a row is the present name of an old one.
func renames(row, old httpapi.Row) bool {
	base, _, named := strings.Cut(row.Pattern, "/{")
	return old.Canonical == base && old.Method == row.Method && strings.Contains(old.Pattern, "{") == named
}

func (w *seamWorld) tryPlain(r *seamRoute) reply {
	x := w.trial(r, waysIn[0])
	return x.send(x.home.admin)
}

// sample makes up a request for a row.
func (w *seamWorld) sample(row httpapi.Row, rows []httpapi.Row) *seamRoute {
	r := &seamRoute{Row: row, path: row.Pattern, params: make(map[string]any)}
	for _, old := range rows {
		if renames(row, old) {
			r.oldName, _, _ = strings.Cut(old.Pattern, "/{")
		}
	}
	for operation, path := range httpapi.ItemPaths {
		if path == row.Pattern && row.Method == "POST" {
			r.item = operation
		}
	}

	given, found := seamSamples[row.Method+" "+row.Pattern]
	for key, sample := range seamSamples {
		if !found && (key == row.Pattern || (strings.HasSuffix(key, "/") && strings.HasPrefix(row.Pattern, key))) {
			given = sample
		}
	}

	before, rest, named := strings.Cut(row.Pattern, "{")
	name, after, _ := strings.Cut(rest, "}")
	if named {
		r.path = before + cmp.Or(given.name, seamNames[name], "x") + after
	}

	for _, f := range row.Fields {
		if value := seamValues[f.Name]; value != nil && given.params == nil && !f.InPath && f.Name != name {
			r.params[f.Name] = value
		}
	}
	maps.Copy(r.params, given.params)

	for _, f := range row.Fields {
		if guess := seamGuesses[f.Kind]; guess != nil && row.Leader && !row.Open && w.tryPlain(r).status == http.StatusBadRequest {
			r.params[f.Name] = guess
			if w.tryPlain(r).status == http.StatusBadRequest {
				delete(r.params, f.Name)
			}
		}
	}
	return r
}

// shown returns what all reads of the table show in the namespaces beside seamHome and above it.
func (w *seamWorld) shown() map[string]string {
	responses := make(map[string]string)
	for _, ns := range seamOthers {
		for _, r := range w.reads {
			x := &seamTrial{seamWorld: w, route: r, way: wayIn{prefix: ns},
				home: w.tenants[ns], nodes: w.nodesFor(r), params: r.params, addr: "192.0.2.1:1"}
			resp, _, _ := strings.Cut(content(x.send(lessortest.RootToken)), `,"bytes":`) // the use of the history is that of all
			responses[fmt.Sprintf("%s %s%s %v", r.Method, ns, r.Pattern, r.params)] = resp
		}
	}
	return responses
}

// streamPosition matches the lines with which a stream of events tells its position among those of all namespaces.
var streamPosition = regexp.MustCompile(`(?m)^id: .*\n+`)

// content returns a response without its ID.
func content(got reply) string {
	text := strings.Replace(got.text, got.header.Get("X-Leasehold-Request-Id"), "", 1)
	if got.header.Get("Content-Type") == "text/event-stream" {
		text = streamPosition.ReplaceAllString(text, "")
	}
	return fmt.Sprint(got.status, " ", text)
}
