//go:build integration

package sim

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// excusedRoutes are the writing routes that no operation calls, by the reason. Each is a regular expression for "METHOD path".
var excusedRoutes = map[string][]string{
	"it changes nothing": {
		`POST /auth/token/(lookup-.*|tidy)`, `POST /sys/(audit-hash/.*|capabilities.*)`,
	},
	"it is another spelling of a generated route, and httpapi tests that all spellings act alike": {
		`POST /sys/(renew|revoke).*`, `POST /sys/leases/(renew|revoke)/{lease_id}`, `.* /sys/policy/{name}`,
	},
	"TestSimulation generates it, under the same faults of the cluster": {
		`POST /sys/storage/raft/remove-peer`,
	},
	"it only decides who gets a token, or for how long; what a token may do and what ends with it is generated": {
		`.* /auth/{mount_path}/.*`, `POST /sys/generate-root`,
	},
	"the fault \"all disks lost\" calls it":              {`POST /sys/storage/raft/snapshot-recover`},
	"it can only refuse requests, and reaches no target": {`.* /sys/quotas/(config|rate-limit/.*|storage/.*)`},
	"it stores data that reaches no target": {
		`PATCH /{mount_path}/metadata/{path}`,
		`PATCH /sys/namespaces/{path}`, `POST /sys/leases/history/config`, `DELETE /sys/audit/{path}`,
	},
	"the models accept every password": {`DELETE /sys/policies/password/{name}`},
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

// mountPaths are the paths at which operations mount engines.
var mountPaths = []string{homePath, otherPath, locksPath, kvPath}

var parameter = regexp.MustCompile(`\{\w+\}`)

// routeOf returns the route that serves a request: of those that match, the one with the most fixed text.
func routeOf(request string, routes []string) (best string) {
	request = strings.Replace(request, "PUT ", "POST ", 1)
	for _, route := range routes {
		pattern := strings.NewReplacer("{mount_path}", "("+strings.Join(mountPaths, "|")+")", "{name}", "[^/]+").Replace(route)
		matches := regexp.MustCompile("^" + parameter.ReplaceAllString(pattern, ".+") + "$").MatchString(request)
		if matches && len(parameter.ReplaceAllString(route, "")) > len(parameter.ReplaceAllString(best, "")) {
			best = route
		}
	}
	return best
}

// planOfEverything has each operation but the exercises several times, and no fault.
func planOfEverything(seed uint64, kinds ...string) plan {
	p, rngOf := plan{Seed: seed, Kinds: kinds, Statics: true, Audit: true, SlowTimers: true, Offsite: seed%2 == 1}, generators(seed)
	for _, o := range operations() {
		rng := rngOf(o.name)
		if slices.ContainsFunc(exerciseOperations, func(e operation) bool { return e.name == o.name }) {
			continue
		}
		for range 4 {
			p.Steps = append(p.Steps, planStep{between(rng, 0, busyTime), o.name, rng.Uint64()})
		}
	}
	return p
}

// planOfExercises has the exercises that leave the others alone. In a plan of everything, restores would stop most of them.
func planOfExercises(seed uint64) plan {
	p, rngOf := plan{Seed: seed, Kinds: []string{"postgres"}, SlowTimers: true}, generators(seed)
	for _, o := range exerciseOperations {
		if o.name != inspectHold {
			p.add(rngOf(o.name), o.name, 2, "")
		}
	}
	return p
}

// routePlans limits the plans that are run to reach all routes. Only a route that no operation calls makes the test run them all.
const routePlans = 150

// judgedPlans is the number of first plans that always run, and must break no rule. How many follow depends on the routes.
const judgedPlans = 6

// A new route must join the simulation, or say why it need not.
func TestEveryWritingRouteIsGeneratedOrExcused(t *testing.T) {
	routes := writingRoutes(t)
	missing, excuses := slices.Clone(routes), make(map[string][]string) // the routes of each pattern that have not been called
	for _, patterns := range excusedRoutes {
		for _, pattern := range patterns {
			matches := regexp.MustCompile("^" + pattern + "$").MatchString
			if !slices.ContainsFunc(routes, matches) {
				t.Errorf("%s is excused, and is no route", pattern)
				continue
			}
			excuses[pattern] = slices.DeleteFunc(slices.Clone(routes), func(route string) bool { return !matches(route) })
			missing = slices.DeleteFunc(missing, matches)
		}
	}

	kinds := [][]string{{"redis", "redis"}, {"postgres", "mysql"}, {"rabbitmq", "webhook"}, {"aws"}}
	// Whether a call succeeds depends on the steps before it, so some routes take several plans.
	for seed := 0; seed < judgedPlans || (len(missing) > 0 && seed < routePlans); seed++ {
		p := planOfEverything(uint64(seed), kinds[seed%len(kinds)]...)
		if seed >= len(kinds) && seed%3 != 0 {
			p = planOfExercises(uint64(seed))
		}

		report := runPlan(p)
		if seed < judgedPlans && report.Story != "" {
			t.Fatalf("plan %d of every operation, at %v:\n%s", seed, p.Kinds, report.Story)
		}
		if len(report.Routes) == 0 {
			t.Fatalf("plan %d, at %v, reached no route:\n%s", seed, p.Kinds, report.Story)
		}
		if len(report.Violations) > 0 {
			t.Logf("plan %d, at %v: %s", seed, p.Kinds, report.Violations[0])
		}

		called := make(map[string]bool)
		for _, request := range report.Routes {
			called[routeOf(request, routes)] = true
		}
		isCalled := func(route string) bool { return called[route] }
		missing = slices.DeleteFunc(missing, isCalled)
		for pattern := range excuses {
			excuses[pattern] = slices.DeleteFunc(excuses[pattern], isCalled)
		}
		t.Logf("after plan %d, these routes are missing: %q", seed, missing)
	}

	for _, route := range missing {
		t.Errorf("no operation succeeds at %s in %d plans: add one, or a reason to excusedRoutes", route, routePlans)
	}
	for pattern, uncalled := range excuses {
		if len(uncalled) == 0 {
			t.Errorf("%s is excused, but all its routes are generated: remove it from excusedRoutes", pattern)
		}
	}
}
