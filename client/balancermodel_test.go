package client_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// front is one address, served by a real HTTP server in memory. Each connection comes from a host of its own, so that it can be cut alone.
type front struct {
	network      *simnet.Network
	url          string
	dialed, open atomic.Int32
	onDial       func(host string) // may be nil
}

func newFront(t *testing.T, h2 bool, handle http.HandlerFunc) *front {
	f := &front{network: simnet.New(1)}
	server := unstartedServer(t, f.network, handle)
	if server.EnableHTTP2 = h2; h2 {
		server.StartTLS()
	} else {
		server.Start()
	}
	f.url = server.URL
	dialWith(t, f.dial)
	t.Cleanup(f.network.Heal)
	return f
}

func (f *front) dial(ctx context.Context, _, address string) (net.Conn, error) {
	host := fmt.Sprint("conn", f.dialed.Add(1))
	conn, err := f.network.Host(host).Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if f.onDial != nil {
		f.onDial(host)
	}
	f.open.Add(1)
	return countedConn{conn, sync.OnceFunc(func() { f.open.Add(-1) })}, nil
}

func (f *front) silence(host string) {
	f.network.Cut(host, "server")
	f.network.Cut("server", host)
}

func (f *front) config() client.Config {
	return client.Config{Address: f.url, TLS: client.TLSConfig{SkipVerify: true}}
}

// wrappedTransport is a caller's transport that has nothing but RoundTrip.
func (f *front) wrappedTransport() http.RoundTripper {
	return wire((&http.Transport{
		DialContext: f.dial, ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
	}).RoundTrip)
}

type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

// scenario is a balancer before three nodes, one of which fails.
type scenario struct {
	balancer string // tcp chooses a node for each connection, haproxy and nginx for each request
	fault    string // killed, frozen or cut off
	h2       bool
	wrapped  bool          // the caller has its own transport
	at       time.Duration // how long after the start the node fails
	election time.Duration // 0 if a follower fails
	noticed  time.Duration // after which the balancer avoids the node
	hold     time.Duration // before a node that is cut off says so
}

// balanced plays a scenario.
type balanced struct {
	scenario
	*front
	failsAt time.Time

	mu     sync.Mutex // guards the fields below
	rng    *rand.Rand
	streak map[string]int
	doomed map[string]string // by IP, the hosts of the connections that tcp has given to the failing node
}

// longestStreak bounds bad luck: no client survives a balancer that always chooses the failed node.
const longestStreak = 3

func newBalanced(t *testing.T, s scenario, rng *rand.Rand) *balanced {
	b := &balanced{scenario: s, rng: rng, failsAt: time.Now().Add(s.at), streak: map[string]int{}, doomed: map[string]string{}}
	b.front = newFront(t, s.h2, b.serve)
	if s.balancer != "tcp" {
		return b
	}
	b.onDial = func(host string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if host != "conn1" && !b.choosesFailing("") {
			return
		}
		b.doomed[b.network.Host(host).IP().String()] = host
		if wait := time.Until(b.failsAt); wait > 0 {
			time.AfterFunc(wait, func() { b.breakConnection(host) })
		} else {
			b.breakConnection(host)
		}
	}
	return b
}

func (b *balanced) breakConnection(host string) {
	switch b.fault {
	case "killed":
		b.network.Reset(host, "server")
	case "frozen":
		b.silence(host)
	}
}

// choosesFailing chooses a node at random, as other clients' traffic makes it seem. The caller holds mu.
func (b *balanced) choosesFailing(call string) bool {
	if time.Since(b.failsAt) > b.noticed || b.rng.IntN(3) > 0 || b.streak[call] == longestStreak {
		b.streak[call] = 0
		return false
	}
	b.streak[call]++
	return true
}

func (b *balanced) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	ip, _, _ := net.SplitHostPort(r.RemoteAddr)

	b.mu.Lock()
	failing := b.doomed[ip] != "" || (b.balancer != "tcp" && b.choosesFailing(string(body)))
	b.mu.Unlock()

	switch since := time.Since(b.failsAt); {
	case since < 0:
		grant(w, body)
	case !failing:
		linger(r, b.election-since)
		grant(w, body)
	case b.fault == "killed":
		http.Error(w, "<html>Bad Gateway</html>", http.StatusBadGateway)
	case b.fault == "frozen":
		<-r.Context().Done()
	default:
		linger(r, b.hold)
		w.Header().Set("Retry-After", "1")
		http.Error(w, `{"errors":["the cluster has no leader"]}`, http.StatusServiceUnavailable)
	}
}

func linger(r *http.Request, d time.Duration) {
	select {
	case <-r.Context().Done():
	case <-time.After(d):
	}
}

// grant writes a response that serves for a lease, a lock, a renewal and a batch of renewals, all of 15 s.
func grant(w io.Writer, request []byte) {
	const lease = `"lease_id":"names/a/1","renewable":true,"lease_duration":15`
	var batch client.LeaseBatch
	_ = json.Unmarshal(request, &batch) // other requests have no items
	results := strings.TrimSuffix(strings.Repeat(`{"status":200,`+lease+`},`, len(batch.Items)), ",")
	fmt.Fprintf(w, `{%s,"data":{"fencing_token":1,"ttl_ms":15000,"results":[%s]}}`, lease, results)
}
