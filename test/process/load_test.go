package process

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"
)

// load is a number of clients that write about a hundred times a second, each to its own node. After a failed write they retry once, at
// the next node.
type load struct {
	c    *cluster
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	acked    []string   // IDs of leases
	repeated int
	failed   []string
	slowest  time.Duration
}

// startLoad mounts an engine and starts clients that issue leases.
func (c *cluster) startLoad(clients int) *load {
	c.t.Helper()
	c.mount("load")
	ctx, stop := context.WithCancel(c.t.Context())
	l := &load{c: c, stop: stop}
	for i := range clients {
		l.wg.Go(func() { l.client(ctx, i) })
	}
	eventually(c.t, "50 leases are issued", func() bool { return l.count() >= 50 })
	return l
}

func (l *load) client(ctx context.Context, i int) {
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(10 * time.Millisecond): // otherwise the clients alone would keep the processors busy
		}
		node := (i+n)%len(l.c.Nodes) + 1
		// The key makes the retry safe if the first call did have its effect.
		key := func(r *http.Request) { r.Header.Set("Idempotency-Key", fmt.Sprintf("load-%d-%d", i, n)) }
		begin := time.Now()
		write := func(node int) reply { return l.c.send(node, "POST", "load/x", `{"ttl":"1h"}`, key) }
		r := write(node)
		again := r.status != http.StatusOK
		if again {
			r = write(node%len(l.c.Nodes) + 1)
		}
		l.note(r, again, time.Since(begin))
	}
}

func (l *load) note(r reply, again bool, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowest = max(l.slowest, took)
	if again {
		l.repeated++
	}
	if r.status == http.StatusOK {
		l.acked = append(l.acked, r.field("lease_id"))
	} else {
		l.failed = append(l.failed, r.String())
	}
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// awaitMore waits until the clients have several more leases.
func (l *load) awaitMore(t testing.TB) {
	t.Helper()
	l.await(t, 20)
}

// await waits until the clients have so many more leases.
func (l *load) await(t testing.TB, leases int) {
	t.Helper()
	at := l.count()
	eventually(t, "writes go on", func() bool { return l.count() >= at+leases })
}

// end stops the clients and checks that every acknowledged lease exists on every node.
func (l *load) end(t testing.TB) {
	t.Helper()
	l.stop()
	l.wg.Wait()
	t.Logf("%d leases acknowledged, %d writes repeated, the slowest took %v", len(l.acked), l.repeated, l.slowest)
	l.c.awaitSameState(l.c.others()...)
	for i, id := range l.acked {
		node := i%len(l.c.Nodes) + 1
		if r := l.c.lookup(node, id); r.status != 200 {
			t.Fatalf("an acknowledged lease is lost: node %d says %v of %s", node, r, id)
		}
	}
}
