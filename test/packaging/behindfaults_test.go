//go:build system && release

package packaging

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// nodeFault is a way to lose a node.
type nodeFault struct {
	name   string
	strike func(c *cluster, i int) (heal func())
}

var nodeFaults = []nodeFault{
	{"killed", func(c *cluster, i int) func() {
		c.kill(i)
		return func() { c.start(i) }
	}},
	{"frozen", func(c *cluster, i int) func() {
		c.signal(i, syscall.SIGSTOP)
		return func() { c.signal(i, syscall.SIGCONT) }
	}},
	{"cut off", func(c *cluster, i int) func() {
		heal, err := c.net.CutOff(i + 1)
		if err != nil {
			c.t.Fatal(err)
		}
		return func() {
			if _, err := c.nodes[i].direct.Auth().Token().LookupSelf(); err == nil {
				c.t.Errorf("node %d serves although it should be cut off", i+1)
			}
			if err := heal(); err != nil {
				c.t.Fatal(err)
			}
		}
	}},
}

// playFault strikes the leader and a follower in turns. Except in the short series, a round that misses its aim is played again; what
// it lost still counts.
func (s series) playFault(t *testing.T, f nodeFault, lost *row) {
	c, balancers := s.start(t)
	for hits, misses := 0, 0; hits < s.rounds; {
		offset := []int{0, 1, 0, 2}[hits%4]
		// Leases are renewed just before half of the TTL, and locks after each third. An HTTP balancer chooses a node for each renewal, so
		// they meet the victim only until it has noticed the fault.
		due := []time.Duration{s.ttl * 45 / 100, s.ttl * 6 / 10}[hits/2%2]
		if s.short {
			due = s.ttl / 3
		}
		if s.faultRound(c, balancers, f, offset, due, lost) || s.short {
			hits++
		} else if misses++; misses > s.rounds+2 {
			t.Fatalf("%d rounds have missed the holders' node", misses)
		}
	}
}

// faultRound strikes the node at an offset from the leader for longer than the TTL, just before new holders renew. It reports whether
// that node still had its role, and holders depended on it behind each balancer.
func (s series) faultRound(c *cluster, balancers []balancer, f nodeFault, offset int, due time.Duration, lost *row) (hit bool) {
	t, victim := c.t, (c.leader()+offset)%3
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, b := range balancers {
		if b.admin != "" {
			b.awaitStatus(t, "nodes", victim, "UP", 3)
		}
	}
	begin, holders := time.Now(), make([][]holder, len(balancers))
	for i, b := range balancers {
		holders[i] = s.startHolders(ctx, c, b, victim)
	}
	time.Sleep(time.Until(begin.Add(due)))

	leads := c.leader() == victim
	var met []func() bool
	for i, b := range balancers {
		met = append(met, watchVictim(c, b, victim, len(holders[i])))
	}
	what := fmt.Sprintf("%s (leader: %t) %s at %s", nodeID(victim), leads, f.name, time.Now().Format("15:04:05.000"))
	heal := f.strike(c, victim)
	time.Sleep(s.ttl + time.Second)
	narrate(t, "%s", what)
	hit = leads == (offset == 0)
	for _, met := range met {
		hit = met() && hit
	}
	heal()
	c.awaitHealthy()
	for i, b := range balancers {
		for _, h := range holders[i] {
			lost.note(t, b, what+": "+h.kind, errors.Join(c.lookUp(h.leaseID), h.end()))
		}
	}
	return hit
}

// watchVictim is called just before a fault. At its end, met reports whether the holders, the balancer's only clients, ran into it.
func watchVictim(c *cluster, b balancer, victim, holders int) (met func() bool) {
	if b.kind == "tcp" {
		connected := b.count(c.t, victim, "scur")
		return func() bool {
			narrate(c.t, "  tcp: %d holders had %d connections to it", holders, connected)
			return connected >= holders
		}
	}
	before := b.tried(c, victim)
	return func() bool {
		tried := b.tried(c, victim) - before
		narrate(c.t, "  %s tried it %d times", b.kind, tried)
		return tried > 0
	}
}

// holder keeps one lock or lease.
type holder struct {
	kind, leaseID string
	end           func() (lost error)
}

// startHolders starts as many holders of each kind as there are nodes, for a round robin to spread. Behind TCP, all connect to victim.
func (s series) startHolders(ctx context.Context, c *cluster, b balancer, victim int) []holder {
	if b.kind == "tcp" {
		b.ask(c.t, "shutdown sessions server nodes/"+nodeID(victim)) // idle ones of earlier rounds, which must not be counted
		b.setOthers(c.t, victim, "drain")
		defer b.setOthers(c.t, victim, "ready")
	}
	var holders []holder
	for _, kind := range holderKinds {
		for range c.nodes {
			path := kind.mount + "/" + rand.Text()
			end := kind.start(ctx, c.t, b, path, s.ttl)
			holders = append(holders, holder{kind: kind.name, leaseID: c.leaseAt(path), end: end})
		}
	}
	return holders
}

// leaseAt waits for the one lease of a path, and returns its ID.
func (c *cluster) leaseAt(path string) string {
	var keys []any
	harness.Eventually(c.t, "one lease of "+path, func() bool {
		if list, err := c.nodes[0].direct.Logical().List("sys/leases/lookup/" + path); err == nil && list != nil {
			keys, _ = list.Data["keys"].([]any)
		}
		return len(keys) == 1
	})
	return fmt.Sprintf("%s/%s", path, keys[0])
}

// lookUp returns an error unless the cluster has a lease as active.
func (c *cluster) lookUp(id string) (result error) {
	harness.AcrossElections(harness.EvenIfDone, func() string {
		lease, err := c.nodes[c.leader()].direct.Sys().Lookup(id)
		if result = err; err != nil {
			return err.Error()
		}
		if status := lease.Data["status"]; status != "active" {
			result = fmt.Errorf("%s is %v", id, status)
		}
		return ""
	})
	return result
}
