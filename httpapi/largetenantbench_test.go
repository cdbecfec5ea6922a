//go:build locktime && !race

package httpapi_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// These are the sizes of the large tenant.
const (
	tenantMounts = 1000
	tenantRoles  = 10_000
	tenantLeases = 100_000
	policyBytes  = 255 << 10
)

// longestRead is how long a read has held the lock of any state since it was last reset, in nanoseconds.
var longestRead atomic.Int64

func init() {
	fsm.AroundRead = func(read func()) {
		begin := time.Now()
		read()

		took := int64(time.Since(begin))
		for longest := longestRead.Load(); took > longest && !longestRead.CompareAndSwap(longest, took); {
			longest = longestRead.Load()
		}
	}
}

// BenchmarkALargeTenant measures what the calls of a namespace with the most of everything cost its neighbours. It makes each call of
// the route table that a tenant can make five times, from the same state, and takes the median of how long it has held the state's lock
// for reading at once. Then one client repeats the worst calls while another namespace renews a lease. The node has no raft and no network.
//
//	go test -tags=locktime -run=NONE -bench=ALargeTenant -benchtime=1x -v ./httpapi
func BenchmarkALargeTenant(b *testing.B) {
	w := newSeamWorld(b)
	routes := slices.DeleteFunc(w.routes(), func(r *seamRoute) bool { return r.RootOnly })
	token := w.enlarge(w.tenants[seamHome])

	var costs []routeCost
	for _, r := range append(routes, widestRequests()...) {
		costs = append(costs, w.costOf(r, token))
	}

	slices.SortFunc(costs, func(a, b routeCost) int { return cmp.Compare(b.lock, a.lock) })
	for _, c := range costs[:8] {
		b.Logf("lock %-12v call %-12v %s", c.lock, c.call, c)
	}
	b.ReportMetric(milliseconds(costs[0].lock), "ms/lock")

	// A call can also hurt by the processor time that it takes outside the lock.
	slowest := slices.MaxFunc(costs, func(a, b routeCost) int { return cmp.Compare(a.call, b.call) })
	var renewal time.Duration
	for _, c := range []routeCost{costs[0], slowest} {
		took := w.slowestRenewalBeside(c.route, token)
		b.Logf("a neighbour's slowest renewal takes %v beside %s, which takes %v", took, c, c.call)
		renewal = max(renewal, took)
	}
	b.ReportMetric(milliseconds(renewal), "ms/renewal")
	b.ReportMetric(float64(len(costs)), "calls")
	b.ReportMetric(0, "ns/op")
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// enlarge fills a tenant, makes that the initial state, and returns the token that has its leases and its largest policy.
func (w *seamWorld) enlarge(n *seamTenant) string {
	w.reset()
	for i := range tenantMounts {
		w.must(n.path, "POST", fmt.Sprint("sys/mounts/m/", i), `{"type":"lease"}`)
	}
	for i := range tenantRoles {
		w.must(n.path, "POST", fmt.Sprint("auth/apps/role/r", i), `{"token_ttl":"1h"}`)
	}

	w.must(n.path, "PUT", "sys/policies/acl/largest", policyBody(costliestPolicy()))
	holder := w.NewToken(w.Root(), tokens.Request{Namespace: n.id, Policies: []string{"admin", "largest"}, TTL: time.Hour})

	var mount *lease.Mount
	w.State.Read(func(v *fsm.View) { mount = v.MountOf(n.id, "db") })
	for i := range tenantLeases {
		w.Issue(mount, fmt.Sprint("creds/r", i%tenantRoles), holder.Token, map[string]any{"ttl": "1h"})
	}
	n.values["$holder"] = holder.Token.Accessor

	var snapshot bytes.Buffer
	if err := w.State.Snapshot().Write(&snapshot); err != nil {
		w.t.Fatal(err)
	}
	w.initial = snapshot.Bytes()
	w.applied = w.State.Applied()
	return holder.Bearer
}

// fillPolicy adds rules to a policy until it has the largest size.
func fillPolicy(text string, rule func(i int) string) string {
	var policy strings.Builder
	policy.WriteString(text)
	for i := 0; policy.Len()+len(rule(i)) < policyBytes; i++ {
		policy.WriteString(rule(i))
	}
	return policy.String()
}

// costliestPolicy has long patterns of wildcards, all of which must be tried to find out that a deny rule overrules them.
func costliestPolicy() string {
	return fillPolicy(`path "m/*" { capabilities = ["deny"] }`+"\n", func(i int) string {
		return fmt.Sprintf(`path "%s%d*" { capabilities = ["read"] }`+"\n", strings.Repeat("+/", 1000), i)
	})
}

// widestRequests ask for as much as a call can, where the samples of the route table ask for little.
func widestRequests() (requests []*seamRoute) {
	add := func(method, path string, params map[string]any) {
		row := httpapi.Row{Method: method, Pattern: path}
		requests = append(requests, &seamRoute{Row: row, path: path, params: params})
	}
	ruleForEachMount := fillPolicy("", func(i int) string {
		return fmt.Sprintf(`path "m/%d/a%d" { capabilities = ["update"] }`+"\n", i%tenantMounts, i)
	})

	add("GET", "mistyped/path", nil)
	add("GET", "auth/mistyped/path", nil)
	add("POST", "sys/policies/acl/new", map[string]any{"policy": ruleForEachMount})
	add("POST", "sys/policies/acl/costly", map[string]any{"policy": costliestPolicy()})
	add("GET", "sys/leases/own", map[string]any{"limit": 10_000})
	add("GET", "sys/leases/search", map[string]any{"format": "csv", "limit": 100_000})
	add("GET", "sys/leases/search", map[string]any{"sort": "-expire_time", "limit": 10_000})
	add("GET", "sys/leases/search", map[string]any{"accessor": "$holder", "status": "ended"})
	add("GET", "sys/leases/search", map[string]any{"role": "None", "display_name": "None"})
	add("GET", "sys/leases/preview", map[string]any{"accessor": "$holder"})
	add("GET", "sys/leases/preview", map[string]any{"mount": "db"})
	add("GET", "sys/leases/preview", map[string]any{"display_name": "nobody"})
	add("GET", "sys/leases/stats", map[string]any{"mounts": true})
	add("GET", "sys/leases/stats", map[string]any{"prefix": "db/creds", "limit": 10_000})
	add("GET", "sys/leases/stats", map[string]any{"by": "role", "limit": 10_000})
	add("LIST", "sys/leases/lookup/db/creds", nil)
	return requests
}

// routeCost has the medians of five calls.
type routeCost struct {
	route      *seamRoute
	lock, call time.Duration
}

func (c routeCost) String() string {
	return fmt.Sprint(c.route.Method, " ", c.route.Pattern, " ", slices.Sorted(maps.Keys(c.route.params)))
}

// inTenant prepares a call from the initial state. Nothing does the leader's duties meanwhile, so all reads are the call's own.
func (w *seamWorld) inTenant(r *seamRoute) *seamTrial {
	alone := *r
	alone.Leader = r.Pattern == "sys/leases/revoke-force/{prefix}" || r.Method == "DELETE" // these wait for those duties
	return w.trial(&alone, wayIn{ns: seamHome, header: seamHome})
}

func (w *seamWorld) costOf(r *seamRoute, token string) routeCost {
	var locks, calls []time.Duration
	for range 5 {
		trial := w.inTenant(r)
		longestRead.Store(0)

		begin := time.Now()
		trial.send(token)
		calls = append(calls, time.Since(begin))
		locks = append(locks, time.Duration(longestRead.Load()))
	}

	slices.Sort(locks)
	slices.Sort(calls)
	return routeCost{route: r, lock: locks[2], call: calls[2]}
}

// slowestRenewalBeside repeats a call for five seconds, and meanwhile renews a lease of another namespace every millisecond.
func (w *seamWorld) slowestRenewalBeside(r *seamRoute, token string) (slowest time.Duration) {
	trial := w.inTenant(r)
	neighbour := w.tenants["beside/"]
	done := make(chan struct{})

	var client sync.WaitGroup
	defer client.Wait()
	client.Go(func() {
		defer close(done)
		for end := time.Now().Add(5 * time.Second); time.Now().Before(end); {
			trial.send(token)
		}
	})

	for {
		begin := time.Now()
		got := quickAsk(w.patient.leader, "PUT", neighbour.path+"sys/leases/renew/"+neighbour.leases["$lease"], lessortest.RootToken, "")
		slowest = max(slowest, time.Since(begin))
		if got.status != 200 {
			w.t.Fatalf("the neighbour's renewal: got %d %s", got.status, got.text)
		}

		select {
		case <-done:
			return slowest
		case <-time.After(time.Millisecond):
		}
	}
}
