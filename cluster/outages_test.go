package cluster_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// cachedFile is a disk.File that can lose what was not synced.
type cachedFile struct {
	mu             sync.Mutex // guards the fields below
	cached, synced []byte
}

func (f *cachedFile) Load() ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cached, nil
}

func (f *cachedFile) Save(text []byte, sync bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cached = bytes.Clone(text)
	if sync {
		f.synced = f.cached
	}
	return nil
}

func (f *cachedFile) cutPower() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cached = f.synced
}

// fullOutage is an outage of all nodes, and what goes wrong in it. Nodes are named by their ID; the empty one is none.
type fullOutage struct {
	uptime time.Duration // how long the cluster ran before the outage
	quiet  bool          // nothing was written during the uptime
	end    string        // how the processes end: stop, kill or power cut
	length time.Duration

	wrong     string // its clock changes by wrongBy during the outage
	wrongBy   time.Duration
	corrected bool   // that change makes the clock right
	forgot    string // it has lost its clock reading
	away      string // it does not return in time for the cold start
	early     string // it returns before the others, from a snapshot

	loss      string        // how the first leader is lost: kill, stop or isolate; empty: it stays
	lossAfter time.Duration // how long after its election that happens
}

const (
	clockDrift = 3 * time.Second // how far an ordinary hardware clock drifts in two days
	headStart  = 15 * time.Second
)

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func randomOutage(rng *rand.Rand) fullOutage {
	o := fullOutage{
		uptime: pick(rng, time.Second, time.Second, 130*time.Second),
		quiet:  pick(rng, false, true),
		end:    pick(rng, "stop", "kill", "power cut"),
		length: pick(rng, 20*time.Second, 30*time.Minute, 48*time.Hour, 15*24*time.Hour),
		wrong:  pick(rng, "", "", "n1", "n2", "n3"),
		forgot: pick(rng, "", "", "", "", "n1", "n2"),
		away:   pick(rng, "", "", "n3"),
		early:  pick(rng, "", "n1", "n2"),
		loss:   pick(rng, "", "kill", "stop", "isolate"),
	}
	o.wrongBy = pick(rng, clockDrift, time.Hour, -o.length-100*time.Second)
	o.corrected = pick(rng, false, true)
	o.lossAfter = time.Duration(rng.Int64N(int64(pick(rng, time.Millisecond, 20*time.Millisecond, 400*time.Millisecond, 3*time.Second))))
	return o
}

// counts reports whether the whole outage must count, by the rules in docs/internals/leases.md.
func (o fullOutage) counts() bool {
	if o.length > 14*24*time.Hour {
		return o.away == "" && o.forgot == "" && (o.wrong == "" || o.wrongBy == clockDrift)
	}
	troubled := map[string]bool{o.wrong: true, o.forgot: true, o.away: true}
	delete(troubled, "")
	return len(troubled) == 0 || (len(troubled) == 1 && (o.forgot == "" || o.forgot != o.wrong))
}

// play returns the cluster after the outage, and the log time before it. Only the wall clocks show the outage's length.
func (o fullOutage) play(t *testing.T) (*clustertest.Cluster, lease.Time) {
	var w wallClocks
	if o.corrected {
		w.set(-o.wrongBy, o.wrong)
	}
	files := map[string]*cachedFile{"n1": {}, "n2": {}, "n3": {}}
	c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		w.configure(cfg)
		cfg.Stores.Clock = files[cfg.NodeID]
	}})

	mustPut(t, c.WaitLeader(), "p", "kept")
	time.Sleep(o.uptime)
	if !o.quiet {
		mustPut(t, c.WaitLeader(), "p", "kept too")
	}
	c.WaitApplied()
	if o.early != "" {
		o.snapshotAndStop(t, c)
	}

	before := c.WaitLeader().Now()
	if o.end != "stop" {
		for _, id := range three {
			c.Network.Host(id).Kill()
		}
	}
	for _, id := range three {
		c.Stop(id)
		if o.end == "power cut" {
			files[id].cutPower()
		}
	}

	files[o.forgot] = new(cachedFile)
	w.set(o.length, three...)
	if !o.corrected {
		w.set(o.length+o.wrongBy, o.wrong)
	}

	if o.early != "" {
		c.Restart(o.early)
		time.Sleep(headStart)
		c.Node(o.early).Now() // as a scrape of its metrics does
	}
	o.restart(c)

	if o.loss != "" {
		first := firstLeader(c)
		time.Sleep(o.lossAfter)
		map[string]func(string){"kill": c.Kill, "stop": c.Stop, "isolate": c.Isolate}[o.loss](first)
		time.Sleep(2 * time.Second)
		c.Heal()
		o.restart(c)
		time.Sleep(2 * time.Second) // an isolated leader learns of its successor
	}

	return c, before
}

// snapshotAndStop leaves the early node with the shortest log, so that another one leads the cold start.
func (o fullOutage) snapshotAndStop(t *testing.T, c *clustertest.Cluster) {
	_, body, err := c.Node(o.early).Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	body.Close()
	c.Stop(o.early)
	mustPut(t, c.WaitLeader(), "p", "kept by two")
	c.WaitApplied()
}

func (o fullOutage) restart(c *clustertest.Cluster) {
	for _, id := range three {
		if id != o.away && c.Node(id) == nil {
			c.Restart(id)
		}
	}
}

// firstLeader returns right after an election, before the leader is ready.
func firstLeader(c *clustertest.Cluster) string {
	for {
		for _, n := range c.Nodes() {
			if n.IsLeader() {
				return n.ID()
			}
		}
		time.Sleep(200 * time.Microsecond)
	}
}

func (o fullOutage) check(t *testing.T) {
	const skew = 2 * time.Second
	c, before := o.play(t)
	now := c.WaitLeader().Now()
	recorded := o.end != "power cut" && (o.forgot == "" || o.away == "") // a majority has its last reading
	switch ahead := now.Sub(lease.At(time.Now().Add(o.length))); {
	case ahead > skew:
		t.Errorf("%+v: log time is %v ahead, so leases end early", o, ahead)
	case ahead < -skew && o.counts():
		t.Errorf("%+v: log time is %v behind, so leases end late", o, -ahead)
	case recorded && before.Sub(now) > skew:
		t.Errorf("%+v: log time went back by %v", o, before.Sub(now))
	}
	o.checkSuccessors(t, c, skew)
}

// checkSuccessors lets every node lead. A jump of log time would end the leases early that were issued since the cold start.
func (o fullOutage) checkSuccessors(t *testing.T, c *clustertest.Cluster, skew time.Duration) {
	before, begun := c.WaitLeader().Now(), time.Now()
	if o.away != "" {
		c.Restart(o.away)
	}
	for _, id := range three {
		for c.WaitLeader().ID() != id {
			c.WaitApplied()
			_ = c.Node(id).Stand() // it may lose, and then stands again
			time.Sleep(time.Second)
		}
		if jump := c.WaitLeader().Now().Sub(before) - time.Since(begun); jump.Abs() > skew {
			t.Errorf("%+v: log time jumped by %v when %s was elected", o, jump, id)
		}
	}
}

// TestS11_Outages: after an outage of all nodes with at most one wrong clock, log time is never ahead, is behind only where the
// rules allow it, and does not jump later.
func TestS11_Outages(t *testing.T) {
	t.Parallel()
	const short, weekend, long = 20 * time.Second, 60 * time.Hour, 15 * 24 * time.Hour
	outages := map[string]fullOutage{
		"a clock of a quiet cluster goes back": {
			uptime: 130 * time.Second, quiet: true, end: "kill", length: short, wrong: "n3", wrongBy: -100 * time.Second,
		},
		"a node is late after a weekend": {
			uptime: time.Second, end: "power cut", length: weekend, away: "n3",
		},
		"a clock drifts in 15 days": {
			uptime: time.Second, end: "stop", length: long, wrong: "n3", wrongBy: clockDrift,
		},
		"the only reading is of a wrong clock": {
			uptime: time.Second, end: "kill", length: short, wrong: "n1", wrongBy: time.Hour, corrected: true, forgot: "n2", away: "n3",
		},
		"a node starts first, and the outage is not confirmed": {
			uptime: time.Second, end: "stop", length: long, early: "n1", away: "n3",
		},
		"a power cut loses the readings that were not synced": {
			uptime: 130 * time.Second, end: "power cut", length: short,
		},
	}

	rng := rand.New(rand.NewPCG(uint64(testseed.Get(t)), 0))
	for i := range 40 {
		outages[fmt.Sprint(i)] = randomOutage(rng)
	}

	for name, o := range outages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, o.check)
		})
	}
}

// TestAQuietClusterIsBackAtOnceWithTwoNodes: the time since the last entry is no downtime, for which the leader would wait for the
// third node.
func TestAQuietClusterIsBackAtOnceWithTwoNodes(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c, _ := fullOutage{uptime: 90 * time.Second, quiet: true, end: "kill", length: 2 * time.Second, away: "n3"}.play(t)
		begun := time.Now()
		c.WaitLeader()
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("the cluster was back after %v", took)
		}
	})
}
