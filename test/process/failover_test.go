//go:build integration

package process

import (
	"fmt"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestGracefulStop sends SIGTERM to the leader under load. It hands over its leadership before it ends, and clients that retry a
// failed write once notice nothing.
func TestGracefulStop(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	l := c.startLoad(4)
	for range 2 {
		c.restartLeader(l)
	}
	l.end(t)
	if len(l.failed) > 0 {
		t.Errorf("writes that failed twice: got %d, want none; the first: %s", len(l.failed), l.failed[0])
	}
	for _, node := range c.others() {
		for _, missed := range []string{"leadership was not handed over", "the leader's process has exited"} {
			if strings.Contains(c.log(node), missed) {
				t.Errorf("node %d logs %q, want a handover", node, missed)
			}
		}
	}
}

// BenchmarkGracefulStop measures the slowest write, with its retry, while leaders are stopped.
func BenchmarkGracefulStop(b *testing.B) {
	c := startWithDefaults(b, 3)
	l := c.startLoad(4)
	for b.Loop() {
		c.restartLeader(l)
	}
	l.end(b)
	b.ReportMetric(l.slowest.Seconds(), "s-slowest-write")
}

// restartLeader stops the leader and starts it again, and waits for more writes after each step.
func (c *cluster) restartLeader(l *load) {
	c.t.Helper()
	leader := c.leader()
	c.script("stop", fmt.Sprint(leader))
	l.awaitMore(c.t)
	c.script("start", fmt.Sprint(leader))
	c.must(200, leader, "GET", "auth/token/lookup-self", "")
	l.awaitMore(c.t)
}

// TestStepDown: any node accepts the request. Another node then leads, with the same leases.
func TestStepDown(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	l := c.startLoad(2)
	for range 3 {
		leader := c.leader()
		c.must(204, c.others(leader)[0], "PUT", "sys/step-down", "")
		eventually(t, "another node leads", func() bool { now, err := c.Leader(); return err == nil && now+1 != leader })
		l.awaitMore(t)
	}
	l.end(t)
	if len(l.failed) > 0 {
		t.Errorf("writes that failed twice: got %d, want none; the first: %s", len(l.failed), l.failed[0])
	}
}

// TestPausedLeader pauses the leader until another node leads and has changed leases. No acknowledged write is lost,
// and the old leader returns no outdated data.
func TestPausedLeader(t *testing.T) {
	t.Parallel()
	c := startWithDefaults(t, 3)
	c.mount("slots")
	revoked := c.issue(1, "slots/revoked", `{"ttl":"1h"}`)
	renewed := c.issue(1, "slots/renewed", `{"ttl":"1h"}`)

	old := c.leader()
	next := c.others(old)[0]
	c.script("pause", fmt.Sprint(old))
	eventually(t, "another node leads", func() bool { return c.send(next, "POST", "slots/a", `{"ttl":"1h"}`).status == 200 })
	c.must(204, next, "PUT", "sys/leases/revoke", `{"lease_id":"`+revoked+`","sync":true}`)
	c.must(200, next, "PUT", "sys/leases/renew", `{"lease_id":"`+renewed+`","increment":7200}`)

	// These requests wait in the old leader's sockets. It reads them when it resumes, while it still believes that it leads.
	var sent atomic.Int32
	queue := func(to chan reply, method, path, body string) {
		count := sync.OnceFunc(func() { sent.Add(1) })
		trace := &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { count() }}
		to <- c.send(old, method, path, body, func(r *http.Request) { *r = *r.WithContext(httptrace.WithClientTrace(r.Context(), trace)) })
	}
	responses, late := make(chan reply, 8), make(chan reply, 1)
	for range cap(responses) {
		go queue(responses, "PUT", "sys/leases/lookup", `{"lease_id":"`+revoked+`"}`)
	}
	go queue(late, "POST", "slots/late", `{"ttl":"1h"}`)
	eventually(t, "the requests are sent", func() bool { return int(sent.Load()) == cap(responses)+cap(late) })

	c.script("resume", fmt.Sprint(old))
	for range cap(responses) {
		if r := <-responses; r.status == 200 {
			t.Errorf("the old leader shows a lease that was revoked before it was asked: %v", r)
		}
	}

	if r := c.lookup(old, renewed); r.status == 200 {
		var ttl struct{ TTL int }
		decode(t, r.body, &ttl)
		if ttl.TTL < 3700 {
			t.Errorf("the old leader shows a ttl of %d s of a lease that was renewed for 7200 s", ttl.TTL)
		}
	}

	if r := <-late; r.status == 200 { // in this case it was forwarded to the new leader
		id := r.field("lease_id")
		for _, node := range c.others() {
			eventually(t, "what the old leader acknowledged is there", func() bool { return c.lookup(node, id).status == 200 })
		}
	}

	eventually(t, "the old leader serves again", func() bool { return c.lookup(old, renewed).status == 200 })
	c.awaitSameState(c.others()...)
}

// TestRestartOfAll sends SIGKILL to all three nodes at the same time. Every acknowledged lease is there after the restart, and
// those whose time is over end.
func TestRestartOfAll(t *testing.T) {
	t.Parallel()
	c := startWithDefaults(t, 3)
	c.mount("slots")

	var long, short []string
	for i := range 40 {
		node := i%3 + 1
		long = append(long, c.issue(node, "slots/long", `{"ttl":"1h"}`))
		short = append(short, c.issue(node, "slots/short", `{"ttl":"3s"}`))
	}

	due := time.Now().Add(3 * time.Second)
	for node := range c.Nodes {
		c.script("kill", fmt.Sprint(node+1))
	}
	time.Sleep(time.Until(due))
	for node := range c.Nodes {
		c.script("start", fmt.Sprint(node+1))
	}
	c.leader()

	for i, id := range long {
		if r := c.lookup(i%3+1, id); r.status != 200 {
			t.Errorf("%s: got %v, want 200", id, r)
		} else if r.field("data.status") != "active" {
			t.Errorf("%s: got %v, want it active", id, r)
		}
	}

	for i, id := range short {
		eventually(t, id+" ends", func() bool { return c.lookup(i%3+1, id).status == 400 })
	}
	c.awaitSameState(1, 2, 3)
}

// TestMinority: a node that is cut off from the others responds with an error instead of hanging, whether it led or followed.
func TestMinority(t *testing.T) {
	t.Parallel()
	c := startWithDefaults(t, 3)
	c.mount("slots")
	id := c.issue(1, "slots/a", `{"ttl":"1h"}`)

	for _, choose := range []func() int{c.leader, func() int { return c.others(c.leader())[0] }} {
		alone := choose()
		c.isolate(alone)

		var asked sync.WaitGroup
		for _, q := range [][3]string{
			{"POST", "slots/b", `{"ttl":"1h"}`}, {"PUT", "sys/leases/renew", `{"lease_id":"` + id + `"}`},
			{"PUT", "sys/leases/lookup", `{"lease_id":"` + id + `"}`}, {"GET", "auth/token/lookup-self", ""},
		} {
			asked.Go(func() {
				if r := c.send(alone, q[0], q[1], q[2]); r.status != 503 {
					t.Errorf("%s %s: got %v, want 503", q[0], q[1], r)
				} else if r.header.Get("Retry-After") == "" {
					t.Errorf("%s %s: got %v without Retry-After, want one", q[0], q[1], r)
				}
			})
		}
		asked.Wait()

		for _, node := range c.others(alone) {
			c.script("start", fmt.Sprint(node))
		}
		eventually(t, "the cluster serves again", func() bool { return c.lookup(alone, id).status == 200 })
	}
}

// BenchmarkMinority measures how long a node without a majority takes to refuse a request.
func BenchmarkMinority(b *testing.B) {
	c := startWithDefaults(b, 3)
	alone := c.leader()
	c.isolate(alone)
	for b.Loop() {
		if r := c.send(alone, "GET", "auth/token/lookup-self", ""); r.status != 503 {
			b.Fatalf("got %v, want 503", r)
		}
	}
}

// isolate kills all nodes but one, and waits until that one has noticed.
func (c *cluster) isolate(alone int) {
	c.t.Helper()
	for _, node := range c.others(alone) {
		c.script("kill", fmt.Sprint(node))
	}
	eventually(c.t, "health tells it", func() bool { return c.send(alone, "GET", "sys/health", "").status == 503 })
}
