//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// A wayIn is how a request reaches the cluster.
type wayIn struct {
	name     string
	follower bool
	item     bool   // the request is sent as an item of a batch
	oldName  bool   // by the path's older name
	ns       string // the namespace that is to serve the request
	// header and prefix name the namespace. If they name none, only the token does.
	header, prefix string
}

// waysIn begins with the plain call at the leader, which all others are compared with.
var waysIn = []wayIn{
	{name: "plain"},
	{name: "follower", follower: true},
	{name: "older name", oldName: true},
	{name: "older name at a follower", oldName: true, follower: true},
	{name: "item", item: true},
	{name: "item at a follower", item: true, follower: true},
	{name: "namespace by header", ns: seamHome, header: seamHome},
	{name: "namespace by path", ns: seamHome, prefix: seamHome},
	{name: "namespace by both, at a follower", ns: seamHome, header: "root/unit", prefix: "inner/", follower: true},
	{name: "namespace by token, at a follower", ns: seamHome, follower: true},
	{name: "item with namespace by header", ns: seamHome, header: seamHome, item: true},
	{name: "item with namespace by path", ns: seamHome, prefix: seamHome, item: true},
	{name: "item with namespace by both, at a follower", ns: seamHome, header: "unit", prefix: "inner/", item: true, follower: true},
	{name: "item with namespace by token", ns: seamHome, item: true},
}

// leadsTo reports whether a route can be reached this way.
func (w wayIn) leadsTo(r *seamRoute) bool {
	byToken := w.ns != "" && w.header+w.prefix == ""
	return (!w.item || r.item != "") && (!w.oldName || r.oldName != "") && (!byToken || r.OfSelf || r.OneLease)
}

// seamExceptions are the routes for which a rule does not hold, or cannot be observed here. A path may end in "*".
var seamExceptions = []struct{ rule, route, reason string }{
	{"rate limit", "* sys/quotas*", "an operator must be able to lift a limit"},
	{"rate limit", "GET sys/health", "exempt unless configured otherwise, as in Vault"},
	{"rate limit", "GET sys/seal-status", "exempt unless configured otherwise, as in Vault"},
	{"outcome", "GET sys/health", "its status tells a follower from the leader"},
	{"wrapping", "POST sys/wrapping/unwrap", "clients that wrap every answer could never unwrap one"},
	{"leader that is deposed", "POST sys/step-down", "raft refuses it, and this test has none"},
	{"leader that is deposed", "POST sys/storage/raft/autopilot/configuration", "raft refuses it, and this test has none"},
	// These reads are left out when other namespaces are searched for changes.
	{"shown", "GET sys/health", "has the time"},
	{"shown", "GET sys/leader", "has the index of the log"},
	{"shown", "GET sys/storage/raft/clock", "counts the leases of all namespaces"},
	{"shown", "GET sys/quotas/storage", "counts the bytes of all namespaces"},
	{"shown", "GET sys/metrics", "counts the requests of all namespaces"},
	{"shown", "GET sys/internal/state-hash", "covers all namespaces"},
	{"shown", "GET sys/storage/raft/snapshot", "covers all namespaces"},
	{"shown", "GET sys/internal/specs/openapi", "is large and constant"},
}

// excepts reports whether there is an exception for a route, and notes that it is in use.
func excepts(rule string, r *seamRoute, used map[int]bool) bool {
	for i, e := range seamExceptions {
		method, path, _ := strings.Cut(e.route, " ")
		prefix, wide := strings.CutSuffix(path, "*")
		if strings.HasPrefix(rule, e.rule) && (method == "*" || method == r.Method) &&
			(r.Pattern == path || (wide && strings.HasPrefix(r.Pattern, prefix))) {
			used[i] = true
			return true
		}
	}
	return false
}

// TestT5_EveryRouteByEveryWayInObeysEveryRule is generated from the table of routes. Each rule is tried from the same state. What it
// observes must be what it expects, and the same as for the plain call at the leader.
func TestT5_EveryRouteByEveryWayInObeysEveryRule(t *testing.T) {
	w := newSeamWorld(t)
	routes, used, trials := w.routes(), make(map[int]bool), 0
	for _, r := range routes {
		if (r.Method == "GET" || r.Method == "LIST") && r.item == "" && !excepts("shown", r, used) {
			w.reads = append(w.reads, r)
		}
	}

	stride := testsize.Pick(len(waysIn), 1) // with -short, the ways other than the plain one take turns
	for n, r := range routes {
		rules := slices.DeleteFunc(slices.Clone(seamRules), func(rule seamRule) bool { return excepts(rule.name, r, used) })
		t.Run(r.Method+" "+r.Pattern, func(t *testing.T) {
			w.t = t
			for k, rule := range rules {
				var plain string
				for i, way := range waysIn {
					if !way.leadsTo(r) || (r.RootOnly && way.ns != "" && rule.name != "namespace") {
						continue
					}
					if i > 0 && (n+k+i)%stride != 0 {
						continue
					}

					trials++
					got, want := rule.try(w.trial(r, way))
					if i == 0 {
						plain = got
					}
					if want == "" {
						want = plain
					}
					if got != want {
						t.Errorf("%s, %s: got %s, want %s", rule.name, way.name, got, want)
					}
				}
			}
		})
	}

	t.Logf("%d routes, %d trials", len(routes), trials)
	for i, e := range seamExceptions {
		if !used[i] {
			t.Errorf("the exception %v has no route", e)
		}
		if e.reason == "" {
			t.Errorf("the exception %v has no reason", e)
		}
	}
}

// seamRoute is a route with a request for it.
type seamRoute struct {
	httpapi.Row
	class   backend.Class // the class of the route, if its path is below a mount
	item    string        // its operation in a batch; "" if there is none
	oldName string
	// params has placeholders such as $lease for what differs between namespaces, and so has path.
	path   string
	params map[string]any
}

// seamTrial is one route by one way in, from the initial state.
type seamTrial struct {
	*seamWorld
	route  *seamRoute
	way    wayIn
	home   *seamTenant
	nodes  seamNodes
	addr   string
	params map[string]any
	name   string // stands for the placeholder $name
	// mangle changes the text of the parameters; nil for none.
	mangle func(string) string
}

func (w *seamWorld) trial(r *seamRoute, way wayIn) *seamTrial {
	w.reset()
	w.count++
	x := &seamTrial{seamWorld: w, route: r, way: way, home: w.tenants[way.ns], nodes: w.nodesFor(r), params: maps.Clone(r.params)}
	x.addr = fmt.Sprintf("192.0.%d.%d:1", w.count/250%250, 1+w.count%250) // so that failures are not counted for one address
	return x
}

// fill replaces the placeholders in a text.
func (x *seamTrial) fill(text string) string {
	return x.home.fill(strings.ReplaceAll(text, "$name", x.name))
}

// path returns the path of the plain call.
func (x *seamTrial) path() string { return x.fill(x.route.path) }

// sentPath returns the path that this way in uses, without the namespace.
func (x *seamTrial) sentPath() string {
	if !x.way.oldName {
		return x.path()
	}
	current, _, _ := strings.Cut(x.route.Pattern, "/{")
	return x.route.oldName + strings.TrimPrefix(x.path(), current)
}

// send makes the request, and returns its response. For an item that is its result, unless the whole batch is refused.
func (x *seamTrial) send(token string, edit ...func(*http.Request)) reply {
	method, path, body := x.route.Method, x.sentPath(), ""
	params := maps.Clone(x.params)
	if x.way.item {
		params["operation"] = x.route.item
		if x.route.item == "issue" {
			params["path"] = path
		}
		method, path = "POST", "sys/leases/batch"
	}

	if method == "POST" || method == "PATCH" {
		text, _ := json.Marshal(params)
		body = x.fill(string(text))
		if x.mangle != nil {
			body = x.mangle(body)
		}
	} else if len(params) > 0 {
		query := url.Values{}
		for name, value := range params {
			query.Set(name, x.fill(fmt.Sprint(value)))
		}
		path += "?" + query.Encode()
	}
	if x.way.item {
		body = `{"items":[` + body + `]}`
	}

	node := x.nodes.leader
	if x.way.follower {
		node = x.nodes.follower
	}
	if x.route.Leader {
		defer x.LeadWithoutInterruption()() // for requests that wait until credentials are destroyed
	}
	got := quickAsk(node, method, x.way.prefix+path, token, body, append(edit, from(x.addr), inNamespace(x.way.header))...)
	if x.way.item && got.status == http.StatusOK {
		got.body = got.data()["results"].([]any)[0].(map[string]any)
		got.status = int(got.body["status"].(float64))
	}
	return got
}

func overQuota(got reply) bool {
	return got.status == http.StatusTooManyRequests && strings.Contains(got.text, "quota exceeded")
}

// verdict says whether access control has refused a request.
func verdict(got reply) string {
	if isDenied(got) || (slices.Contains(got.errors(), badWrapping) && got.status == http.StatusBadRequest) {
		return "refused"
	}
	return "admitted"
}
