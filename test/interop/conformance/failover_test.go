//go:build integration

package conformance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// load is a number of clients on all nodes that make calls while leaders are killed. Each client has its own leases, so the order
// of the calls on a lease is known.
type load struct {
	t      testing.TB
	path   string
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex     // guards the fields below
	records []*record      // each is changed only by its client
	acked   map[string]int // calls, by kind
	unknown int            // calls of unknown outcome
}

// briefClient has a short time-out, as real clients do. The outcome of a call that times out is unknown.
var briefClient = &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// startLoad starts nodes with the default timeouts, and three clients for each.
func startLoad(t testing.TB) *load {
	useDefaultTimeouts(t)
	ctx, cancel := context.WithCancel(t.Context())
	l := &load{t: t, path: mount(t, "lease", nil), cancel: cancel, acked: make(map[string]int)}
	t.Cleanup(l.stop)
	for w := range 9 {
		l.wg.Go(func() { l.write(ctx, w) })
	}
	return l
}

func (l *load) stop() {
	l.cancel()
	l.wg.Wait()
}

// write is one client. It always calls the same node, like a client behind a load balancer.
func (l *load) write(ctx context.Context, w int) {
	chance := rand.New(rand.NewPCG(uint64(w), 33))
	node := w%3 + 1
	var mine []*record
	for ctx.Err() == nil {
		switch n := chance.IntN(10); {
		case n < 4 || len(mine) < 5:
			if r := l.issue(node, chance); r != nil {
				mine = append(mine, r)
			}
		case n < 6:
			l.renew(node, mine[chance.IntN(len(mine))], chance)
		case n < 8:
			l.look(node, mine[chance.IntN(len(mine))])
		default:
			i := chance.IntN(len(mine))
			l.revoke(node, mine[i])
			mine = append(mine[:i], mine[i+1:]...)
		}
	}
}

// ask makes a call. known is false if the outcome is unknown.
func (l *load) ask(node int, kind, path string, body map[string]any) (r *reply, known bool) {
	req := request{node: node, method: "PUT", path: "/v1/" + path, body: body}
	r, err := req.by(briefClient)
	if err != nil || r.status >= 500 {
		l.mu.Lock()
		l.unknown++
		l.mu.Unlock()
		// A killed node refuses connections at once. A short pause keeps these refusals from dominating the counts.
		time.Sleep(20 * time.Millisecond)
		return r, false
	}
	if r.status < 300 {
		l.mu.Lock()
		l.acked[kind]++
		l.mu.Unlock()
	}
	return r, true
}

// issue issues a lease. One in four is short and expires by itself.
func (l *load) issue(node int, chance *rand.Rand) *record {
	rec, kind := &record{ttl: time.Hour}, "issue"
	if chance.IntN(4) == 0 {
		rec, kind = &record{ttl: time.Duration(1+chance.IntN(3)) * time.Second, short: true}, "short issue"
	}
	r, known := l.ask(node, kind, l.path+"/"+strconv.Itoa(chance.IntN(8)), map[string]any{"ttl": rec.ttl.String()})
	if !known || r.status != 200 {
		return nil
	}
	rec.id = fmt.Sprint(r.get("lease_id"))
	l.mu.Lock()
	l.records = append(l.records, rec)
	l.mu.Unlock()
	if rec.short {
		return nil // so that no other call uses it
	}
	return rec
}

func (l *load) renew(node int, rec *record, chance *rand.Rand) {
	ttl := time.Duration(3600+chance.IntN(36000)) * time.Second
	r, known := l.ask(node, "renew", "sys/leases/renew", map[string]any{"lease_id": rec.id, "increment": ttl.String()})
	switch {
	case !known:
		rec.maybe = append(rec.maybe, ttl)
	case r.status == 200:
		rec.ttl = ttl
	default:
		l.t.Errorf("a live lease did not renew: %d %s", r.status, r.body)
	}
}

func (l *load) revoke(node int, rec *record) {
	r, known := l.ask(node, "revoke", "sys/leases/revoke", map[string]any{"lease_id": rec.id})
	rec.revoking, rec.revoked = true, known && r.status < 300
}

// look looks a lease up and checks the result against its record.
func (l *load) look(node int, rec *record) {
	if r, known := l.ask(node, "lookup", "sys/leases/lookup", map[string]any{"lease_id": rec.id}); known {
		if err := check(rec, r); err != nil {
			l.t.Errorf("during the faults: %v", err)
		}
	}
}

// check judges the response to a lookup.
func check(rec *record, r *reply) error {
	s := seen{alive: r.status == 200 && r.get("data.status") == "active"}
	if s.alive {
		// A time that cannot be parsed leads to a wrong TTL.
		from, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(cmp.Or(r.get("data.last_renewal"), r.get("data.issue_time"))))
		end, _ := time.Parse(time.RFC3339Nano, fmt.Sprint(r.get("data.expire_time")))
		s.ttl = end.Sub(from)
	}
	if verdict := judge(*rec, s); verdict != "" {
		return fmt.Errorf("%s: %s; record %+v, answer %d %s", r.asked, verdict, *rec, r.status, r.body)
	}
	return nil
}

// awaitMore waits for 50 more acknowledged calls of each kind, and for some more of unknown outcome.
func (l *load) awaitMore(unknown int) {
	l.t.Helper()
	l.mu.Lock()
	before, unknown := maps.Clone(l.acked), l.unknown+unknown
	l.mu.Unlock()
	eventually(l.t, "the clients go on", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		lacking := func(kind string) bool { return l.acked[kind] < before[kind]+50 }
		return l.unknown >= unknown && !slices.ContainsFunc([]string{"issue", "short issue", "renew", "lookup", "revoke"}, lacking)
	})
}

// killLeader sends SIGKILL to the leader, waits until another node acknowledges a write, and starts the killed node again. It
// returns how long no write was possible.
func (l *load) killLeader() time.Duration {
	l.t.Helper()
	lead := leader(l.t)
	began := time.Now()
	script(l.t, "kill", strconv.Itoa(lead))
	awaitWrite(l.t, lead%3+1)
	gap := time.Since(began)
	l.awaitMore(10) // with one node down
	script(l.t, "start", strconv.Itoa(lead))
	waitAll(l.t)
	l.awaitMore(0)
	return gap
}

// TestFailoverUnderLoad kills the leader three times while clients on all nodes issue, renew, look up and revoke leases. No
// acknowledged call may be lost or undone, short leases expire, and in the end all nodes have the same state. (S1, S2, S5, S18)
func TestFailoverUnderLoad(t *testing.T) {
	l := startLoad(t)
	l.awaitMore(0)
	for range 3 {
		l.killLeader()
	}
	l.stop()
	t.Logf("%d leases; acknowledged %v; unknown %d", len(l.records), l.acked, l.unknown)
	inParallel(t, 12, len(l.records), func(i int) error { return audit(l.records[i], i%3+1) })
	if hashes := stateHashes(t); diverged(hashes) {
		t.Errorf("the nodes hold different states: %v", hashes)
	}
}

// BenchmarkFailoverUnderLoad measures the time from the kill of the leader to the next acknowledged write.
func BenchmarkFailoverUnderLoad(b *testing.B) {
	l := startLoad(b)
	l.awaitMore(0)
	var longest, sum time.Duration
	for b.Loop() {
		gap := l.killLeader()
		longest, sum = max(longest, gap), sum+gap
	}
	b.ReportMetric(float64(sum)/float64(b.N), "ns/op")
	b.ReportMetric(longest.Seconds(), "s-longest")
}

// audit checks a lease at a node after the faults. It waits until a short one is gone.
func audit(rec *record, node int) (err error) {
	q := request{node: node, method: "PUT", path: "/v1/sys/leases/lookup", body: map[string]any{"lease_id": rec.id}}
	done := harness.Poll(func() bool {
		var r *reply
		if r, err = q.acrossElections(); err != nil {
			return true
		}
		if r.status != 200 && r.status != 400 {
			err = fmt.Errorf("%s: got %d %s from a healed cluster", r.asked, r.status, r.body)
			return true
		}
		err = check(rec, r)
		return err != nil || !rec.short || r.status == 400
	})
	if !done {
		return fmt.Errorf("%s does not expire", rec.id)
	}
	return err
}
