package cluster_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/cert"
)

const clusterName = "blue"

// authority issues certificates for the tests.
type authority struct {
	t testing.TB
	*cert.Authority
	pem []byte
}

func newAuthority(t testing.TB) authority {
	t.Helper()
	a, err := cert.NewAuthority(cert.AuthorityRequest{
		Cluster: clusterName, Lifetime: 240 * time.Hour, Now: time.Now().Add(-72 * time.Hour),
	})
	if err != nil {
		t.Fatal(err)
	}
	text, _, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	return authority{t, a, text}
}

func (a authority) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(a.pem)
	return pool
}

func (a authority) issue(req cert.Request) *tls.Certificate {
	a.t.Helper()
	if req.Cluster == "" {
		req.Cluster = clusterName
	}
	if req.Now.IsZero() {
		req.Now, req.Lifetime = time.Now(), time.Hour
	}
	certPEM, keyPEM, err := a.Issue(req)
	if err != nil {
		a.t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		a.t.Fatal(err)
	}
	return &pair
}

func (a authority) node(id string) *tls.Certificate { return a.issue(cert.Request{Node: id}) }

// credentials can be replaced while a node runs.
type credentials struct {
	own   atomic.Pointer[tls.Certificate]
	roots atomic.Pointer[x509.CertPool]
}

func (c *credentials) Certificate() *tls.Certificate { return c.own.Load() }
func (c *credentials) Authorities() *x509.CertPool   { return c.roots.Load() }

func (c *credentials) set(own *tls.Certificate, roots *x509.CertPool) *credentials {
	c.own.Store(own)
	c.roots.Store(roots)
	return c
}

// logged stores the logs of nodes.
type logged struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logged) count(part string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), part)
}

// secured is a cluster whose peer ports use TLS.
type secured struct {
	*clustertest.Cluster
	authority
	log  logged
	held map[string]*credentials
}

func startSecured(t *testing.T, size int, more ...func(*cluster.Config)) *secured {
	t.Helper()
	s := &secured{authority: newAuthority(t), held: make(map[string]*credentials)}
	s.Cluster = clustertest.Start(t, size, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.ClusterName = clusterName
		cfg.Log = slog.New(slog.NewTextHandler(&s.log, nil))
		if s.held[cfg.NodeID] == nil {
			s.held[cfg.NodeID] = new(credentials).set(s.node(cfg.NodeID), s.pool())
		}
		cfg.Credentials = s.held[cfg.NodeID]
		for _, configure := range more {
			configure(cfg)
		}
	}})
	return s
}

// handshake connects to a node's peer port with TLS.
func (s *secured) handshake(n *cluster.Node, conf *tls.Config) (*tls.Conn, error) {
	plain, err := dialPeerPort(s.t, s.Cluster, n)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, conf)
	return conn, conn.Handshake()
}

// dial connects to a node's peer port with the certificate own, and names a protocol. It returns the connection after the
// handshake, which the node may still refuse.
func (s *secured) dial(n *cluster.Node, own *tls.Certificate, proto byte) *tls.Conn {
	s.t.Helper()
	conf := &tls.Config{InsecureSkipVerify: true}
	if own != nil {
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil }
	}
	conn, err := s.handshake(n, conf)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	name := "n0"
	if own != nil {
		name, _ = cert.NodeOf(own.Leaf.DNSNames, clusterName)
	}
	_ = introduce(conn, n, name, proto) // the node may already have closed the connection
	return conn
}

// introduce introduces a node to n on conn, as one with data of n's cluster, and continues with a protocol.
func introduce(conn net.Conn, n *cluster.Node, node string, proto byte) error {
	if _, err := conn.Write([]byte("C")); err != nil {
		return err
	}
	if _, _, err := ask(conn, callIntroduce, "{}"); err != nil {
		return err
	}
	own, err := n.Introduction(node, proto)
	if err != nil {
		return err
	}
	text, err := json.Marshal(map[string][]byte{"claim": own})
	if err != nil {
		return err
	}
	_, err = conn.Write(frame(callIntroduce, string(text)))
	return err
}

// The verbs of calls between nodes, as they are sent.
const (
	callTerm      = 1
	callClock     = 3
	callJoin      = 5
	callFounders  = 7
	callIntroduce = 11
)

func frame(kind byte, body string) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(9+len(body)))
	b = append(binary.BigEndian.AppendUint64(b, 1), kind)
	return append(b, body...)
}

// ask makes one call on a connection. It returns the outcome, 0 for success, and the response.
func ask(conn net.Conn, kind byte, body string) (outcome byte, resp string, err error) {
	if _, err := conn.Write(frame(kind, body)); err != nil {
		return 0, "", err
	}
	var head [13]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return 0, "", err
	}
	rest := make([]byte, binary.BigEndian.Uint32(head[:4])-9)
	_, err = io.ReadFull(conn, rest)
	return head[12], string(rest), err
}

// TestT7_AClusterUnderTLS: under TLS, three nodes can do everything that they can do without it: elect a leader, write, read on
// every node, transfer leadership, admit another node, and send a large part of the log to a node that was away.
func TestT7_AClusterUnderTLS(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 3)
		leader := s.WaitLeader()
		mustPut(t, leader, "p", "text")
		for _, n := range s.Nodes() {
			mustGet(t, n, "p", "text")
		}

		away := others(s.Cluster, leader.ID())[0]
		s.Stop(away)
		mustPut(t, leader, "p", "while one was away")
		s.Restart(away)

		mustStepDown(t, s.WaitLeader())
		s.WaitLeaderOtherThan(leader.ID())

		n4 := s.Join()
		s.Wait("the new member", func() bool { _, member := voter(t, s.WaitLeader(), n4.ID()); return member })
		for _, n := range s.Nodes() {
			mustGet(t, n, "p", "while one was away")
		}

		if got := s.log.count("was refused"); got != 0 {
			t.Errorf("%d refusals were logged, want none\n%s", got, s.log.text.String())
		}
	})
}

// TestT7_StrangersAreRefused: a node that has no certificate from this cluster's authority with the name of a member gets no
// answer in any protocol. The reason is logged once, however often it tries.
func TestT7_StrangersAreRefused(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 1)
		leader := s.WaitLeader()
		other := newAuthority(t)
		past := time.Now().Add(-48 * time.Hour)

		tests := []struct {
			name, reason string
			own          *tls.Certificate
		}{
			{"no certificate", "didn't provide a certificate", nil},
			{"another authority", "signed by an authority that this node does not know", other.node("n2")},
			{"another cluster", "names no node of cluster blue", s.issue(cert.Request{Node: "n2", Cluster: "red"})},
			{"a client of the API", "names no node of cluster blue", s.issue(cert.Request{Client: "ann"})},
			{"ended", "has expired or is not yet valid", s.issue(cert.Request{Node: "n2", Now: past, Lifetime: time.Hour})},
			{"not begun", "has expired or is not yet valid",
				s.issue(cert.Request{Node: "n2", Now: time.Now().Add(3 * time.Hour), Lifetime: time.Hour})},
		}

		for _, tt := range tests {
			for range 2 {
				for _, proto := range []byte("RCH") {
					conn := s.dial(leader, tt.own, proto)
					if outcome, resp, err := ask(conn, callTerm, ""); err == nil {
						t.Errorf("%s, protocol %c: got outcome %d and %q, want to be cut off", tt.name, proto, outcome, resp)
					}
				}
			}
			s.Wait("the reason for "+tt.name, func() bool { return s.log.count(tt.reason) > 0 })
		}

		// Two of the six attempts have the same reason and address.
		if got, want := s.log.count("was refused"), 5; got != want {
			t.Errorf("%d lines about refusals, want %d: one for each reason\n%s", got, want, s.log.text.String())
		}

		conn := s.dial(leader, s.node("n2"), 'C')
		if outcome, _, err := ask(conn, callTerm, ""); outcome != 0 || err != nil {
			t.Errorf("with a certificate: got outcome %d, %v, want an answer", outcome, err)
		}
		mustPut(t, leader, "p", "served")
	})
}

// TestT7_NoPlainTextAndNoOldTLS: a port with TLS does not answer plain text, a node with TLS does not answer one without, and old
// versions of TLS are refused.
func TestT7_NoPlainTextAndNoOldTLS(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 1)
		leader := s.WaitLeader()
		conn, err := dialPeerPort(t, s.Cluster, leader)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		conn.SetDeadline(time.Now().Add(10 * time.Second))
		_, _ = conn.Write([]byte("C"))
		if outcome, resp, err := ask(conn, callTerm, ""); err == nil && outcome == 0 {
			t.Errorf("in plain text: got %q", resp)
		}
		s.Wait("the reason", func() bool { return s.log.count("does not speak TLS") == 1 })

		if conn, err := s.handshake(leader, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}); err == nil {
			conn.Close()
			t.Error("TLS 1.2 was spoken")
		}
	})
}

// TestT7_TheAnsweringNodeMustBeTheOneThatWasMeant: a node that dials accepts only the expected node. Here n2 shows the valid
// certificate of n3. Nobody communicates with it until it shows its own again.
func TestT7_TheAnsweringNodeMustBeTheOneThatWasMeant(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startSecured(t, 3)
		s.WaitLeader()
		mustPut(t, s.WaitLeader(), "p", "before")

		s.Stop("n2")
		s.held["n2"].set(s.node("n3"), s.pool())
		n2 := s.Restart("n2")
		s.Wait("the reason", func() bool { return s.log.count("the certificate belongs to node n3, not to n2") > 0 })

		leader := s.WaitLeader()
		mustPut(t, leader, "p", "meanwhile")
		index := leader.AppliedIndex()
		_, err := leader.DialPeer(within(t, 2*time.Second), "n2")
		if err == nil || !strings.Contains(err.Error(), "belongs to node n3, not to n2") {
			t.Errorf("dial n2: got %v, want the other certificate to be named", err)
		}
		if n2.AppliedIndex() >= index {
			t.Error("the node with another's certificate got the log")
		}

		s.held["n2"].set(s.node("n2"), s.pool())
		ctx, cancel := context.WithTimeout(context.Background(), clustertest.Patience)
		defer cancel()
		if err := n2.State().WaitApplied(ctx, index); err != nil {
			t.Errorf("with its own certificate: %v", err)
		}
	})
}
