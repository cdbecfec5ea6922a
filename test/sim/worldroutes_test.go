package sim

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// excusedRoutes are the writing routes that no operation calls, by the reason. Each is a regular expression for "METHOD path".
var excusedRoutes = map[string][]string{
	"it changes nothing": {
		`POST /auth/token/(lookup.*|tidy)`, `POST /sys/(audit-hash/.*|capabilities.*|leases/(preview|tidy)|wrapping/lookup)`,
	},
	"it is another spelling of a generated route, and httpapi tests that all spellings act alike": {
		`POST /sys/(renew|revoke).*`, `POST /sys/leases/(renew|revoke)/{lease_id}`, `.* /sys/policy/{name}`,
		`POST /{mount_path}/creds/{name}`,
	},
	"TestSimulation generates it, under the same faults of the cluster": {
		`POST /sys/leases/(batch|jobs/{id})`, `POST /sys/storage/raft/remove-peer`,
	},
	"it only decides who gets a token, or for how long; what a token may do and what ends with it is generated": {
		`.* /auth/{mount_path}/.*`, `.* /sys/auth/.*`, `.* /auth/token/(create-orphan|create/.*|renew.*|revoke-orphan|roles/.*)`,
		`POST /sys/(generate-root|wrapping/(wrap|rewrap|unwrap))`,
	},
	"it can only refuse requests, and reaches no target": {`.* /sys/quotas/.*`},
	"it stores data that reaches no target": {
		`.* /{mount_path}/(data|delete|destroy|metadata|undelete)/{path}`, `DELETE /{mount_path}/{path}`,
		`PATCH /sys/namespaces/{path}`, `POST /sys/leases/history/config`, `DELETE /sys/audit/{path}`,
	},
	"the models accept every password":                  {`.* /sys/policies/password/{name}`},
	"nothing can end an STS credential before its time": {`POST /{mount_path}/sts/{name}`},
	"simulated nodes have no gossip, and the faults change the members and the clocks directly": {
		`POST /sys/storage/raft/(gossip-keyring/.*|join|join-token|autopilot/configuration|clock)`,
	},
}

// writingRoutes returns the routes of the OpenAPI document that are no reads, as "METHOD path". PUT counts as POST.
func writingRoutes(t *testing.T) (routes []string) {
	text, err := os.ReadFile("../../docs/openapi.json")
	var document struct{ Paths map[string]map[string]any }
	if err == nil {
		err = json.Unmarshal(text, &document)
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, methods := range document.Paths {
		for _, method := range []string{"post", "delete", "patch"} {
			if methods[method] != nil {
				routes = append(routes, strings.ToUpper(method)+" "+path)
			}
		}
	}
	slices.Sort(routes)
	return routes
}

var parameter = regexp.MustCompile(`\{\w+\}`)

// routeOf returns the route that serves a request: of those that match, the one with the most fixed text.
func routeOf(request string, routes []string) (best string) {
	request = strings.Replace(request, "PUT ", "POST ", 1)
	for _, route := range routes {
		pattern := strings.NewReplacer("{mount_path}", "("+homePath+"|"+otherPath+"|"+locksPath+")", "{name}", "[^/]+").Replace(route)
		matches := regexp.MustCompile("^" + parameter.ReplaceAllString(pattern, ".+") + "$").MatchString(request)
		if matches && len(parameter.ReplaceAllString(route, "")) > len(parameter.ReplaceAllString(best, "")) {
			best = route
		}
	}
	return best
}

// planOfEverything has each operation several times, and no fault.
func planOfEverything(seed uint64, kinds ...string) plan {
	p, rng := plan{Seed: seed, Kinds: kinds, Statics: true, Audit: true, SlowTimers: true}, rand.New(rand.NewPCG(seed, 4))
	for _, o := range operations() {
		for range 4 {
			p.Steps = append(p.Steps, planStep{between(rng, 0, busyTime), o.name, rng.Uint64()})
		}
	}
	return p
}

// A new route must join the simulation, or say why it need not.
func TestEveryWritingRouteIsGeneratedOrExcused(t *testing.T) {
	routes, called := writingRoutes(t), make(map[string]bool)
	for seed, kinds := range [][]string{{"redis", "redis"}, {"postgres", "mysql"}, {"rabbitmq", "webhook"}, {"aws"}, {"rabbitmq"}} {
		report := runPlan(planOfEverything(uint64(seed), kinds...))
		if report.Story != "" {
			t.Errorf("every operation at %v:\n%s", kinds, report.Story)
		}
		for _, request := range report.Routes {
			called[routeOf(request, routes)] = true
		}
	}
	excused := make(map[string]bool)
	for _, patterns := range excusedRoutes {
		for _, pattern := range patterns {
			matches := regexp.MustCompile("^" + pattern + "$").MatchString
			if !slices.ContainsFunc(routes, matches) {
				t.Errorf("%s is excused, and is no route", pattern)
			}
			for _, route := range routes {
				excused[route] = excused[route] || matches(route)
			}
		}
	}
	for _, route := range routes {
		if !called[route] && !excused[route] {
			t.Errorf("no operation succeeds at %s: add one, or a reason to excusedRoutes", route)
		}
	}
}
