package cluster_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/peer"
)

// TestT9_APeerSpeaksForItselfAlone: a node can make requests only in its own name: to join, to create a cluster, and to send log
// time as the leader.
func TestT9_APeerSpeaksForItselfAlone(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 3)
		leader := s.WaitLeader()
		var follower *cluster.Node
		for _, n := range s.Nodes() {
			if n.ID() != leader.ID() {
				follower = n
			}
		}

		for _, tt := range []struct {
			name string
			call byte
			body string
		}{
			{"join", callJoin, `{"id":"n9","peer_addr":"127.0.0.1:1"}`},
			{"move", callJoin, fmt.Sprintf(`{"id":%q,"peer_addr":"127.0.0.1:1"}`, follower.ID())},
			{"found", callFounders, "\"n1\" \"127.0.0.1:1\"\n\"n2\" \"127.0.0.1:2\"\n"},
		} {
			conn := s.dial(leader, s.node("n8"), 'C')
			outcome, resp, err := ask(conn, tt.call, tt.body)
			switch {
			case err != nil:
				t.Errorf("%s for another: %v", tt.name, err)
			case outcome == 0:
				t.Errorf("%s for another: got outcome 0 and %q, want a refusal", tt.name, resp)
			case !strings.Contains(resp, "n8"):
				t.Errorf("%s for another: got outcome %d and %q, want it to name n8", tt.name, outcome, resp)
			}
		}

		cfg, err := leader.Members()
		if err != nil || len(cfg.Servers) != 3 {
			t.Errorf("members: got %v, %v, want the three as before", cfg, err)
		}
		for _, srv := range cfg.Servers {
			if srv.Address == "127.0.0.1:1" {
				t.Errorf("%s was moved", srv.ID)
			}
		}

		before := follower.Now()
		body := binary.BigEndian.AppendUint64(nil, follower.Term()+100)
		body = binary.BigEndian.AppendUint64(body, uint64(before)+uint64(time.Hour))
		conn := s.dial(follower, s.node("n8"), 'C')
		if outcome, _, err := ask(conn, callClock, string(body)); outcome != 0 || err != nil {
			t.Errorf("clock: got outcome %d, %v, want an answer", outcome, err)
		}
		if ahead := follower.Now().Sub(before); ahead > time.Minute {
			t.Errorf("log time went ahead by %v at the word of a node that does not lead", ahead)
		}
	})
}

// TestT6_ForwardedRequestsComeFromMembers: only members may forward requests, and the listener for forwarded requests knows from
// which node they come.
func TestT6_ForwardedRequestsComeFromMembers(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 3)
		leader := s.WaitLeader()

		callers := make(chan string, 8)
		server := &http.Server{
			Handler: http.NotFoundHandler(),
			ConnContext: func(ctx context.Context, c net.Conn) context.Context {
				callers <- peer.ID(c)
				return ctx
			},
		}
		go server.Serve(leader.PeerListener())
		defer server.Close()

		id := others(s.Cluster, leader.ID())[0]
		conn, err := s.Node(id).DialPeer(within(t, 5*time.Second), leader.ID())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		select {
		case got := <-callers:
			if got != id {
				t.Errorf("caller: got %q, want %q", got, id)
			}
		case <-time.After(10 * time.Second):
			t.Fatal("the member's connection does not arrive")
		}

		stranger := s.dial(leader, s.node("n8"), 'H')
		_, _ = fmt.Fprint(stranger, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		if n, err := stranger.Read(make([]byte, 1)); err == nil {
			t.Errorf("a node that is no member: got %d bytes, want to be cut off", n)
		}
		s.Wait("the reason", func() bool { return s.log.count("node n8 is not a member") == 1 })
		if len(callers) != 0 {
			t.Errorf("the request of %q was handed on", <-callers)
		}
	})
}
