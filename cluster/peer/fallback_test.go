package peer

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

type nodeData struct {
	newData
	id string
}

func (d nodeData) Identity() Identity { return Identity{Node: d.id} }

// namedPeer is a network on which n1 dials n2 by name.
type namedPeer struct {
	Network
	t        *testing.T
	hosts    *simnet.Network
	n1, n2   *Port
	record   string // the address to which the name leads; "": none
	delay    time.Duration
	gossipIP atomic.Value // a string
}

func (n *namedPeer) setGossipIP(ip string) { n.gossipIP.Store(ip) }

var byName = Addr{ID: "n2", Addr: "n2.test:1"}

func (n *namedPeer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if !strings.Contains(addr, ".test:") {
		return n.Network.Dial(ctx, addr)
	}
	select {
	case <-ctx.Done():
	case <-time.After(n.delay):
		if n.record != "" {
			return n.Network.Dial(ctx, n.record)
		}
	}
	return nil, &net.DNSError{Err: "no answer", Name: addr}
}

func (n *namedPeer) listen(id string, network Network) *Port {
	p, err := Listen(n.t.Context(), Config{
		NodeID: id, Bind: ":1", Network: network, Data: nodeData{id: id}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Keys: func() ([][]byte, error) { return [][]byte{{1}}, nil }, IsMember: func(string) bool { return true },
		MovedTo: func(Addr) string { return "" }, GossipIP: func(string) string { return n.gossipIP.Load().(string) },
	})
	if err != nil {
		n.t.Fatal(err)
	}
	p.Serve(nil)
	n.t.Cleanup(p.Close)
	return p
}

// reaches checks that n1 finds n2 at this port, or, for nil, neither finds it nor takes it for crashed.
func (n *namedPeer) reaches(want *Port) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), DialLimit)
	defer cancel()
	conn, err := n.n1.Dial(ctx, byName, ProtoCall)
	switch {
	case want == nil && (err == nil || errors.Is(err, syscall.ECONNREFUSED)):
		n.t.Errorf("got %v, want a DNS error", err)
	case want != nil && (err != nil || conn.RemoteAddr().String() != want.Addr()):
		n.t.Errorf("got %v, %v, want a connection to %s", conn, err, want.Addr())
	}
}

// reachesOnceItListens starts n2 at a host in the middle of a dial by n1. Gossip knows its address from then on.
func (n *namedPeer) reachesOnceItListens(host string) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), 4*time.Second)
	defer cancel()
	result := make(chan error)
	go func() {
		_, err := n.n1.Dial(ctx, byName, ProtoCall)
		result <- err
	}()
	time.Sleep(3 * time.Second)
	n.setGossipIP(hostOf(n.listen("n2", n.hosts.Host(host)).Addr()))
	if err := <-result; err != nil {
		n.t.Error(err)
	}
}

func TestDiallingWithoutDNS(t *testing.T) {
	workOnce := func(n *namedPeer) {
		n.record = n.n2.Addr()
		n.reaches(n.n2)
		n.record = ""
	}

	for name, run := range map[string]func(n *namedPeer){
		"the last address is used": func(n *namedPeer) {
			workOnce(n)
			n.reaches(n.n2)
			n.delay = time.Hour
			n.reaches(n.n2)
		},
		"an outdated address misleads nobody, and slow DNS finds the new one": func(n *namedPeer) {
			workOnce(n)
			n.n2.Close()
			n.reaches(nil)
			n.listen("n3", n.hosts.Host("b"))
			n.reaches(nil)

			moved := n.listen("n2", n.hosts.Host("c"))
			n.record, n.delay = moved.Addr(), time.Second
			n.reaches(moved)
			n.record = ""
			n.reaches(moved)
		},
		"a node that has moved is found where it called from": func(n *namedPeer) {
			workOnce(n)
			n.hosts.Cut("a", "b")
			moved := n.listen("n2", n.hosts.Host("c"))
			if _, err := moved.DialAt(n.t.Context(), Addr{ID: "n1", Addr: n.n1.Addr()}, ProtoCall); err != nil {
				n.t.Fatal(err)
			}
			time.Sleep(time.Second)
			n.reaches(moved)
		},
		"a node that has moved is found while its outdated record refuses": func(n *namedPeer) {
			n.record = n.n2.Addr()
			n.n2.Close()
			moved := n.listen("n2", n.hosts.Host("c"))
			n.setGossipIP(hostOf(moved.Addr()))
			n.reaches(moved)
		},
		"a node that restarts while the lookup hangs is reached": func(n *namedPeer) {
			workOnce(n)
			n.delay = time.Hour
			n.n2.Close()
			n.reachesOnceItListens("b")
		},
		"a node that moves while the lookup hangs is reached": func(n *namedPeer) {
			workOnce(n)
			n.delay = time.Hour
			n.hosts.Cut("a", "b")
			n.reachesOnceItListens("c")
		},
		"a node whose address becomes known while the lookup hangs is reached": func(n *namedPeer) {
			n.delay = time.Hour
			n.n2.Close()
			n.reachesOnceItListens("b")
		},
		"a silent fallback does not hide a crash": func(n *namedPeer) {
			n.record = n.n2.Addr()
			n.setGossipIP(hostOf(n.listen("n3", n.hosts.Host("c")).Addr()))
			n.hosts.Cut("a", "c")
			n.n2.Close()

			ctx, cancel := context.WithTimeout(n.t.Context(), DialLimit)
			defer cancel()
			if _, err := n.n1.Dial(ctx, byName, ProtoCall); !errors.Is(err, syscall.ECONNREFUSED) {
				n.t.Errorf("dial: got %v, want a refusal", err)
			}
			if ctx.Err() != nil {
				n.t.Errorf("the dial lasted until %v, want it to end before the deadline", ctx.Err())
			}
		},
		"gossip finds a node that was never dialled, but does not vouch for its name": func(n *namedPeer) {
			n.setGossipIP(hostOf(n.n2.Addr()))
			n.reaches(n.n2)
			if _, err := n.n1.DialAt(n.t.Context(), byName, ProtoCall); err == nil {
				n.t.Error("a name that has never resolved counts as reachable")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &namedPeer{t: t, hosts: simnet.New(1)}
				n.Network = n.hosts.Host("a")
				n.setGossipIP("")
				n.n1, n.n2 = n.listen("n1", n), n.listen("n2", n.hosts.Host("b"))
				run(n)
			})
		})
	}
}
