//go:build manual

package neighbours

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/client"
)

const (
	keptLeases = 200
	keptTTL    = 20 * time.Second
	// callTimeout is the time after which a call of the quiet team has failed.
	callTimeout = 30 * time.Second
)

// quietTeam keeps leases with package client, and makes the calls of an ordinary team at all nodes.
type quietTeam struct {
	*cluster
	admin *admin
	nodes []*client.Client // one for each node, without retries, so that every failure is seen

	kept    map[string]*client.Renewer // by lease ID
	cancel  context.CancelFunc         // stops new calls
	running sync.WaitGroup

	kinds    []string
	calls    atomic.Int64
	timings  *timings
	failures *tally // by the kind of call
}

// task is a call that the quiet team repeats.
type task struct {
	kind  string
	every time.Duration
	do    func(context.Context, *client.Client) error
}

// startQuietTeam sets the team up, and returns when each of its tasks has worked at each node.
func startQuietTeam(c *cluster) *quietTeam {
	q := &quietTeam{cluster: c, admin: c.addTeam("quiet"), kept: map[string]*client.Renewer{}, timings: newTimings(), failures: newTally()}
	for _, address := range c.Nodes {
		config := client.Config{Address: address, Namespace: "quiet", Token: q.admin.token, MaxRetries: client.NoRetries}
		q.nodes = append(q.nodes, c.newClient(config))
	}

	// The team stays far below its rate limit, but needs a window for it at each node.
	c.operator.write("sys/quotas/rate-limit/quiet", fields{"path": "quiet/", "rate": 1000, "inheritable": true})

	q.admin.mount("workers", "lease")
	tasks := append(q.leaseTasks(), q.dataTasks()...)
	tasks = append(tasks, q.loginTasks()...)
	for _, t := range tasks {
		q.try(t)
	}

	q.keepLeases()

	ctx, cancel := context.WithCancel(c.b.Context())
	q.cancel = cancel
	c.b.Cleanup(q.running.Wait)
	for _, t := range tasks {
		q.kinds = append(q.kinds, t.kind)
		q.running.Go(func() { q.repeat(ctx, t) })
	}
	return q
}

// try ends the scenario unless a task works at each node, so that later failures are not those of the set-up.
func (q *quietTeam) try(t task) {
	ctx, cancel := context.WithTimeout(q.b.Context(), callTimeout)
	defer cancel()

	for _, node := range q.nodes {
		if err := t.do(ctx, node); err != nil {
			q.b.Fatalf("%s, without any load: %v", t.kind, err)
		}
	}
}

// keepLeases takes the leases, and has a client with the default settings at each node renew a third of them.
func (q *quietTeam) keepLeases() {
	var holders []*client.Client
	for _, address := range q.Nodes {
		holders = append(holders, q.newClient(client.Config{Address: address, Namespace: "quiet", Token: q.admin.token}))
	}

	for i := range keptLeases {
		holder := holders[i%len(holders)]
		secret, err := holder.Issue(q.b.Context(), "workers/kept", client.IssueRequest{TTL: keptTTL.String()})
		if err != nil {
			q.b.Fatal(err)
		}

		q.kept[secret.LeaseID], err = holder.KeepRenewed(q.b.Context(), secret, client.RenewerConfig{
			Increment: keptTTL,
			OnError:   func(err error) { q.failures.add("renewal by package client", err.Error()) },
		})
		if err != nil {
			q.b.Fatal(err)
		}
	}
}

// repeat starts a task at one node after the other. It does not wait for earlier calls, because a stall would then be measured only once.
func (q *quietTeam) repeat(ctx context.Context, t task) {
	// Tasks with the same interval must not always run together.
	next := time.After(rand.N(t.every))

	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-next:
			next = time.After(t.every)
			q.running.Go(func() { q.call(t, q.nodes[i%len(q.nodes)]) })
		}
	}
}

func (q *quietTeam) call(t task, node *client.Client) {
	ctx, cancel := context.WithTimeout(q.b.Context(), callTimeout)
	defer cancel()

	began := time.Now()
	err := t.do(ctx, node)

	q.calls.Add(1)
	q.timings.add(t.kind, time.Since(began))
	if err != nil {
		q.failures.add(t.kind, err.Error())
	}
}

// stop waits for the calls in progress, and returns how many of the kept leases were given up by their renewer or have ended.
func (q *quietTeam) stop() (lost int) {
	q.cancel()
	q.running.Wait()

	// A node may have been killed. If none can list the leases, all are lost.
	anyNode := q.newClient(client.Config{Address: strings.Join(q.Nodes, ","), Namespace: "quiet", Token: q.admin.token})
	search, options := client.Search{Prefix: "workers/kept"}, client.SearchOptions{Status: client.StatusActive}

	active := map[string]bool{}
	for found, err := range anyNode.AllLeases(q.b.Context(), search, options) {
		if err != nil {
			q.failures.add("last search", err.Error())
			break
		}
		active[found.ID] = true
	}

	for id, renewer := range q.kept {
		select {
		case <-renewer.Done():
			lost++
		default:
			if !active[id] {
				lost++
			}
		}
		renewer.Stop()
	}
	return lost
}

func (q *quietTeam) log() {
	for _, kind := range q.kinds {
		median, longest := q.timings.percentile(kind, 50), q.timings.percentile(kind, 100)
		q.b.Logf("the quiet team, %s: median %s, at most %s", kind, milliseconds(median), milliseconds(longest))
	}
	q.failures.log(q.b, "FAILED CALLS of the quiet team")
}
