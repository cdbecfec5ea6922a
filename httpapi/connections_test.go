package httpapi_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/httpapi"
)

// A node with crowdedMemory keeps keptConns connections, and is crowded with half as many.
const (
	crowdedMemory = 16 << 20
	keptConns     = crowdedMemory / 4 / httpapi.WaiterMemory
	crowd         = keptConns / 2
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

// get makes a request on a connection. It returns the status, and whether the node keeps the connection.
func (n *crowdedNode) get(conn net.Conn, path string) (status int, kept bool) {
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: a\r\nX-Vault-Token: root\r\n\r\n", path)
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
		for range 10 * keptConns {
			status, kept := n.get(n.connect(), "/v1/sys/mounts")
			if status != 200 {
				t.Fatalf("got status %d, want 200", status)
			}
			if kept {
				open++
			}
		}

		if took := time.Since(begin); open != keptConns || took != 0 {
			t.Errorf("%d connections were kept, and the calls took %v; want %d, and no wait", open, took, keptConns)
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
		if status, kept := n.get(conn, "/v1/quiet/sys/mounts"); status != 200 || !kept {
			t.Errorf("got status %d, and the connection was kept: %t; want 200, and true", status, kept)
		}

		n.get(conn, "/v1/loud/sys/mounts")
		if status, kept := n.get(conn, "/v1/loud/sys/mounts"); status != 429 || kept {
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
		if status, _ := n.get(n.connect(), "/v1/sys/mounts"); status != 200 || time.Since(begin) != httpapi.UnansweredTime {
			t.Errorf("got status %d after %v, want 200 after %v", status, time.Since(begin), httpapi.UnansweredTime)
		}
	})
}

func TestIdleConnectionsOfTheUIKeepNoClientOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeams(t, 0)
		api := w.listen()
		w.open(newServer(w.node, func(cfg *httpapi.Config) { cfg.MemoryLimit, cfg.UI = crowdedMemory, true }), api, w.transport())
		n := &crowdedNode{teams: w, addr: api.Addr().String()}

		for range 3 * keptConns {
			n.get(n.connect(), "/")
		}

		begin := time.Now()
		if n.get(n.connect(), "/v1/sys/health"); time.Since(begin) > time.Second {
			t.Errorf("a health check has waited for %v", time.Since(begin))
		}
	})
}

func TestOneTeamsRefusalsFailNoCallOfAnotherBehindAnHTTP2Proxy(t *testing.T) {
	borrowed := httptest.NewUnstartedServer(nil)
	borrowed.StartTLS()
	certificates := borrowed.TLS.Certificates
	trust := borrowed.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	borrowed.Close()

	for _, others := range []int{0, crowd + 1} {
		t.Run(fmt.Sprint(others, " other connections"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTeams(t, 0)
				want(t, "a rate limit", w.root("POST", "sys/quotas/rate-limit/loud", `{"path":"loud/","rate":1,"interval":"1h"}`), 204)
				id := w.issue("quiet/locks/a", w.quiet, "")

				api := w.listen()
				w.open(newServer(w.node, func(cfg *httpapi.Config) {
					cfg.MemoryLimit = crowdedMemory
					cfg.TLS = &tls.Config{Certificates: certificates, NextProtos: []string{"h2", "http/1.1"}}
				}), api, w.transport())
				n := &crowdedNode{teams: w, addr: api.Addr().String()}
				for range others {
					n.get(tls.Client(n.connect(), &tls.Config{RootCAs: trust, ServerName: "example.com"}), "/v1/sys/health")
				}

				upstream := w.transport()
				upstream.ForceAttemptHTTP2, upstream.TLSClientConfig = true, &tls.Config{RootCAs: trust, ServerName: "example.com"}
				proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: n.addr})
				proxy.Transport, proxy.ErrorLog = upstream, log.New(io.Discard, "", 0)
				call := func(method, path, token, body string) int {
					req, rec := httptest.NewRequest(method, "/v1/"+path, strings.NewReader(body)), httptest.NewRecorder()
					req.Header.Set("X-Vault-Token", token)
					proxy.ServeHTTP(rec, req)
					return rec.Code
				}

				w.network.SetLatency(time.Millisecond)
				call("GET", "loud/sys/mounts", w.loud, "")
				statuses := map[int]int{}
				for range 20 {
					call("GET", "quiet/sys/mounts", w.quiet, "")
					w.background.Go(func() { call("GET", "loud/sys/mounts", w.loud, "") })
					time.Sleep(time.Millisecond / 2)
					statuses[call("POST", "quiet/sys/leases/renew", w.quiet, `{"lease_id":"`+id+`"}`)]++
					w.background.Wait()
				}
				if statuses[200] != 20 {
					t.Errorf("the quiet team's renewals got %v, want 200 for all", statuses)
				}
			})
		})
	}
}

// A proxy fails the calls that are on their way when its connection ends. So one that has come while the node had room stays open.
func TestAnHTTP2ConnectionThatTheNodeHadRoomForIsKept(t *testing.T) {
	borrowed := httptest.NewUnstartedServer(nil)
	borrowed.StartTLS()
	certificates := borrowed.TLS.Certificates
	trust := &tls.Config{RootCAs: borrowed.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs, ServerName: "example.com"}
	borrowed.Close()

	const idle = crowd + 1
	for earlier, wantKept := range map[int]bool{idle: true, keptConns: false} {
		synctest.Test(t, func(t *testing.T) {
			w := newTeams(t, 0)
			api := w.listen()
			w.open(newServer(w.node, func(cfg *httpapi.Config) {
				cfg.MemoryLimit = crowdedMemory
				cfg.TLS = &tls.Config{Certificates: certificates, NextProtos: []string{"h2", "http/1.1"}}
			}), api, w.transport())
			n := &crowdedNode{teams: w, addr: api.Addr().String()}
			for range idle {
				n.get(tls.Client(n.connect(), trust), "/v1/sys/health")
			}
			others := func(count int) {
				for range count {
					n.connect()
					synctest.Wait()
				}
			}

			proxy := w.transport()
			proxy.ForceAttemptHTTP2, proxy.TLSClientConfig = true, trust.Clone()
			call := func() (reused bool) {
				trace := &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }}
				ctx := httptrace.WithClientTrace(t.Context(), trace)
				req, _ := http.NewRequestWithContext(ctx, "GET", "https://"+n.addr+"/v1/sys/health", nil)
				resp, err := proxy.RoundTrip(req)
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
				synctest.Wait()
				return reused
			}

			// After the proxy has connected, further clients take the node beyond what it keeps.
			others(earlier - idle)
			call()
			others(keptConns - earlier + 1)

			call()
			if kept := call(); kept != wantKept {
				t.Errorf("after %d other connections, that of the proxy was kept: %t, want %t", earlier, kept, wantKept)
			}
		})
	}
}
