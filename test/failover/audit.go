package failover

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/test/failover/history"
	"github.com/leasehold/leasehold/test/harness"
)

// Limits of an audit.
const (
	catchUp = harness.WaitLimit // for a node that has returned to catch up with the others (L9)
	// tidy is the wait for cleanups that take time by design. The open intents of a dead leader are cleaned up at most 30 s after their
	// deadline (L6).
	tidy     = intentDeadline + 30*time.Second
	auditors = 12 // the most lookups that run at the same time
)

// audit pauses the clients of leases, looks up the known leases, reads the nodes' state hashes, the list of leases and the target, and has
// the checker judge it all. The cluster must be healthy.
func (l *load) audit(ctx context.Context, t *target) error {
	l.gate.Lock()
	defer l.gate.Unlock()

	if _, _, err := l.settle(ctx, t); err != nil {
		return err
	}
	if err := l.lookUpAll(ctx, l.book.all()); err != nil {
		return err
	}
	hashes, err := l.hashes(ctx)
	if err != nil {
		return err
	}

	// A call that its client gave up during a partition may arrive only now. So the target is read before the list of leases, and
	// a lease whose credential is missing is looked up once more.
	held, listed, err := l.settle(ctx, t)
	if err != nil {
		return err
	}
	if err := l.lookUpAll(ctx, l.book.missing(held)); err != nil {
		return err
	}

	now := l.now()
	l.rec.add(history.Event{Verb: history.Audit, Call: now, Back: now, Hashes: hashes, Held: held, Listed: listed})
	return nil
}

// hashes waits until all nodes show the same index, and returns the index and state hash of each.
func (l *load) hashes(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()

	var last []string
	for ctx.Err() == nil {
		indexes := map[uint64]bool{}
		last = last[:0]

		// The nodes are asked in turn, so an entry may be applied in between. Hashes can be compared only if they are of the same index.
		for node := 1; node <= l.c.Size(); node++ {
			var got struct {
				Index uint64 `json:"applied_index"`
				Hash  string `json:"hash"`
			}
			a := l.send(ctx, node, http.MethodGet, "sys/internal/state-hash", "")
			if a.status != http.StatusOK || a.decode(&got) != nil || got.Hash == "" {
				break
			}
			indexes[got.Index] = true
			last = append(last, fmt.Sprintf("%d %s", got.Index, got.Hash))
		}

		if len(last) == l.c.Size() && len(indexes) == 1 {
			return last, nil
		}
		sleep.For(ctx, 30*time.Millisecond)
	}

	return nil, fmt.Errorf("the nodes do not reach one index within %s (L9): %v", catchUp, last)
}

// settle waits until every credential at the target belongs to a listed lease. It returns what the target holds (leases by
// external name) and the list of leases that was read afterwards. If that takes too long it returns what there is, and the
// checker reports the difference.
func (l *load) settle(ctx context.Context, t *target) (held map[string]string, listed []string, err error) {
	for end := time.Now().Add(tidy); ; sleep.For(ctx, 100*time.Millisecond) {
		held = t.held()
		if listed, err = l.leasesOf(ctx, "hooks/creds"); err != nil {
			return nil, nil, err
		}

		// A stray is a credential whose lease is not listed.
		there := map[string]bool{}
		for _, id := range listed {
			there[id] = true
		}
		strays := 0
		for _, id := range held {
			if !there[id] {
				strays++
			}
		}

		if strays == 0 || time.Now().After(end) || ctx.Err() != nil {
			return held, listed, ctx.Err()
		}
	}
}

// leasesOf lists the leases that are directly below a path, or one level further down.
func (l *load) leasesOf(ctx context.Context, path string) (ids []string, err error) {
	groups, err := l.level(ctx, path)
	for _, group := range groups {
		// A key that ends with a slash is a prefix; any other is a lease.
		if !strings.HasSuffix(group, "/") {
			ids = append(ids, path+"/"+group)
			continue
		}
		below, err := l.level(ctx, path+"/"+strings.TrimSuffix(group, "/"))
		if err != nil {
			return nil, err
		}
		for _, key := range below {
			ids = append(ids, path+"/"+group+key)
		}
	}
	return ids, err
}

// level returns the keys that are directly below a lease prefix.
func (l *load) level(ctx context.Context, path string) ([]string, error) {
	a := l.setUp(ctx, 1, http.MethodGet, "sys/leases/lookup/"+path+"?list=true", "")
	if keys, ok := keysOf(a); ok {
		return keys, nil
	}
	return nil, fmt.Errorf("list %s on a cluster that is well: %d %s (%v)", path, a.status, a.body, a.err)
}

// lookUpAll calls lookUp for each of the leases, several at a time. After an error it starts no further lookups.
func (l *load) lookUpAll(ctx context.Context, all []*entry) error {
	lookups, failed := errgroup.WithContext(context.Background())
	lookups.SetLimit(auditors)
	for i, e := range all {
		if failed.Err() != nil {
			break
		}
		lookups.Go(func() error { return l.lookUp(ctx, e, i) })
	}
	return lookups.Wait()
}

// lookUp looks a lease up on one node after the other, and removes it from the book if it is no longer active. first selects the node to
// begin with.
func (l *load) lookUp(ctx context.Context, e *entry, first int) error {
	seen := history.Status("")
	for n := range l.c.Size() {
		node := (first+n)%l.c.Size() + 1

		// A lookup is repeated until the response shows the status.
		harness.Poll(func() bool {
			seen = l.lookup(ctx, 0, node, e)
			return seen != "" || ctx.Err() != nil
		})
		if seen == "" {
			return fmt.Errorf("%s cannot be looked up at node %d of a cluster that is well", e.id, node)
		}

		// Once a lease is gone, the other nodes are not asked. A node whose state differs shows in the comparison of the hashes.
		if seen == history.Gone {
			break
		}
	}

	if seen != history.Active {
		l.book.forget(e)
	}
	return nil
}

// awaitCleanup waits until every lease of the webhook mount is either active or gone, and the target holds as many credentials as there are
// active leases. (L5)
func (l *load) awaitCleanup(ctx context.Context, t *target) error {
	ctx, cancel := context.WithTimeout(ctx, tidy+time.Minute)
	defer cancel()
	for {
		listed, err := l.leasesOf(ctx, "hooks/creds")
		if err != nil {
			return err
		}

		// A lease whose lookup fails counts as ending too, so it is looked at again in the next round.
		ending := 0
		for _, id := range listed {
			a := l.send(ctx, 1, http.MethodPut, "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))
			if a.status == http.StatusOK && a.contains(`"status":"active"`) {
				continue
			}
			ending++
		}

		if ending == 0 && len(t.held()) == len(listed) {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%d leases that ended are still there, %d are listed and the target holds %d (L5)",
				ending, len(listed), len(t.held()))
		}
		sleep.For(ctx, 200*time.Millisecond)
	}
}
