package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
)

// A node with crowdedMemory is crowded when it has more connections than crowd.
const (
	crowdedMemory = 16 << 20
	crowd         = crowdedMemory / 4 / httpapi.WaiterMemory
)

// crowdedNode is a small node whose clients connect over the rig's network.
type crowdedNode struct {
	*teams
	addr string
}

func newCrowdedNode(t *testing.T) *crowdedNode {
	w := newTeams(t, 0)
	api := w.listen()
	w.open(w.leaderWith(crowdedMemory, 0), api, w.transport())
	return &crowdedNode{teams: w, addr: api.Addr().String()}
}

// connect opens a connection, which stays open until the test ends.
func (n *crowdedNode) connect() net.Conn {
	conn, err := n.network.Host("client").Dial(n.t.Context(), n.addr)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { conn.Close() })
	return conn
}

// read makes a call on a connection. It returns the status, and whether the node keeps the connection.
func (n *crowdedNode) read(conn net.Conn, path string) (status int, kept bool) {
	fmt.Fprintf(conn, "GET /v1/%s HTTP/1.1\r\nHost: a\r\nX-Vault-Token: root\r\n\r\n", path)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		n.t.Fatal(err)
	}
	defer resp.Body.Close()

	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		n.t.Fatal(err)
	}
	synctest.Wait()
	return resp.StatusCode, !resp.Close
}

func TestASmallNodeServesMoreClientsThanItKeepsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)

		begin, open := time.Now(), 0
		for range 10 * crowd {
			status, kept := n.read(n.connect(), "sys/mounts")
			if status != 200 {
				t.Fatalf("got status %d, want 200", status)
			}
			if kept {
				open++
			}
		}

		if took := time.Since(begin); open != crowd || took != 0 {
			t.Errorf("%d connections were kept, and the calls took %v; want %d, and no wait", open, took, crowd)
		}
	})
}

func TestACrowdedNodeClosesTheConnectionsOfRefusedCallsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		want(t, "a rate limit", n.root("POST", "sys/quotas/rate-limit/loud", `{"path":"loud/","rate":1,"interval":"1h"}`), 204)

		// Connections that have not sent their first request count as busy.
		for range crowd {
			n.connect()
		}
		conn := n.connect()
		if status, kept := n.read(conn, "quiet/sys/mounts"); status != 200 || !kept {
			t.Errorf("got status %d, and the connection was kept: %t; want 200, and true", status, kept)
		}

		n.read(conn, "loud/sys/mounts")
		if status, kept := n.read(conn, "loud/sys/mounts"); status != 429 || kept {
			t.Errorf("got status %d, and the connection was kept: %t; want 429, and false", status, kept)
		}
	})
}

func TestACrowdedNodeAcceptsFewConnectionsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newCrowdedNode(t)
		for range crowd + httpapi.MaxUnanswered {
			n.connect()
			synctest.Wait()
		}

		begin := time.Now()
		if status, _ := n.read(n.connect(), "sys/mounts"); status != 200 || time.Since(begin) != httpapi.UnansweredTime {
			t.Errorf("got status %d after %v, want 200 after %v", status, time.Since(begin), httpapi.UnansweredTime)
		}
	})
}
