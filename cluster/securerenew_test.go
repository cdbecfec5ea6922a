package cluster_test

import (
	"net"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestT7_CredentialsAreReplacedWhileRunning: certificates and authorities are replaced in three steps while the cluster is
// running. Existing connections stay open, and new ones use the new certificates.
func TestT7_CredentialsAreReplacedWhileRunning(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 3)
		leader := s.WaitLeader()
		mustPut(t, leader, "p", "text")
		next := newAuthority(t)
		both := s.pool()
		both.AppendCertsFromPEM(next.pem)

		old := s.dial(leader, s.node("n2"), 'C')
		if outcome, _, err := ask(old, callTerm, ""); outcome != 0 || err != nil {
			t.Fatalf("before: got outcome %d, %v, want an answer", outcome, err)
		}

		shown := func() string {
			conn := s.dial(leader, next.node("n2"), 'C')
			return conn.ConnectionState().PeerCertificates[0].SerialNumber.String()
		}
		before := shown()

		for id, c := range s.held {
			c.set(s.held[id].Certificate(), both)
		}
		for id, c := range s.held {
			c.set(next.node(id), both)
		}
		for _, c := range s.held {
			c.set(c.Certificate(), next.pool())
		}
		if after := shown(); after == before {
			t.Error("a new connection sees the old certificate")
		}

		if outcome, _, err := ask(old, callTerm, ""); outcome != 0 || err != nil {
			t.Errorf("the connection of before: got outcome %d, %v, want it to live", outcome, err)
		}

		refused := s.dial(leader, s.node("n2"), 'C')
		if _, _, err := ask(refused, callTerm, ""); err == nil {
			t.Error("a certificate of the old authority is believed still")
		}

		id := others(s.Cluster, leader.ID())[0]
		s.Stop(id)
		mustPut(t, leader, "p", "afterwards")
		mustGet(t, s.Restart(id), "p", "afterwards")
	})
}

// TestT22_AHandshakeHasADeadline: an unfinished handshake does not delay others, and is given up after a while.
func TestT22_AHandshakeHasADeadline(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 1)
		leader := s.WaitLeader()
		silent, err := dialPeerPort(t, s.Cluster, leader)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()

		conn := s.dial(leader, s.node("n2"), 'C')
		if outcome, _, err := ask(conn, callTerm, ""); outcome != 0 || err != nil {
			t.Errorf("beside a silent connection: got outcome %d, %v, want an answer", outcome, err)
		}

		silent.SetReadDeadline(time.Now().Add(clustertest.Patience))
		if _, err := silent.Read(make([]byte, 1)); err == nil {
			t.Error("a silent connection got an answer")
		} else if e, ok := err.(net.Error); ok && e.Timeout() {
			t.Errorf("a silent connection is kept for more than %v", clustertest.Patience)
		}
	})
}
