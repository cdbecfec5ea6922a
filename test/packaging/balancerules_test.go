//go:build system && release

package packaging

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// standIns are three servers in the place of nodes, behind a balancer. They can stay in states that real nodes only pass through.
type standIns struct {
	balancer
	through                  *http.Client
	servers                  [3]*httptest.Server
	unhealthy, frozen, empty [3]atomic.Bool
	failures                 atomic.Int32  // calls that arrived at /v1/drop or /v1/unavailable
	finish                   chan struct{} // ends the calls of /v1/stream
}

func startStandIns(t *testing.T, c *cluster, kind string) *standIns {
	s := &standIns{finish: make(chan struct{})}
	for i, n := range c.nodes {
		cert, err := tls.LoadX509KeyPair(filepath.Join(c.dir, nodeID(i)+".pem"), filepath.Join(c.dir, nodeID(i)+"-key.pem"))
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(i, w, r) }))
		server.TLS, server.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{cert}}, log.New(io.Discard, "", 0)
		server.EnableHTTP2, server.TLS.NextProtos = true, []string{"h2", "http/1.1"} // as a node offers
		server.StartTLS()
		t.Cleanup(server.Close)
		s.servers[i], n.addr = server, server.Listener.Addr().String()
	}
	s.balancer = startBalancer(t, c, kind)
	s.through = c.client(s.url, s.ca).CloneConfig().HttpClient
	s.through.Transport.(*http.Transport).DisableKeepAlives = true // or Go itself might repeat a GET
	s.through.Timeout = harness.WaitLimit
	return s
}

func (s *standIns) serve(i int, w http.ResponseWriter, r *http.Request) {
	if s.frozen[i].Load() {
		<-r.Context().Done()
		return
	}

	w.Header().Set("Node", strconv.Itoa(i))
	w.Header().Set("Seen-Protocol", r.Proto)
	w.Header()["Seen-For"] = r.Header["X-Forwarded-For"]

	switch r.URL.Path {
	case "/v1/sys/health":
		if s.empty[i].Load() {
			status, _ := strconv.Atoi(r.FormValue("uninitcode"))
			w.WriteHeader(cmp.Or(status, http.StatusNotImplemented))
		} else if s.unhealthy[i].Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	case "/v1/drop":
		if s.failures.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
	case "/v1/unavailable":
		s.failures.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	case "/v1/stream":
		fmt.Fprintln(w, "first")
		w.(http.Flusher).Flush()
		select {
		case <-s.finish:
		case <-r.Context().Done():
		}
	}

	fmt.Fprint(w, "{}")
}

// awaitLeft waits until other nodes than i serve ten calls in a row.
func (s *standIns) awaitLeft(t *testing.T, i int) {
	t.Helper()
	impatient, served := http.Client{Transport: s.through.Transport, Timeout: 3 * time.Second}, 0
	harness.Eventually(t, "only others than "+nodeID(i)+" get calls", func() bool {
		resp, err := impatient.Get(s.url + "/v1/ok")
		if err == nil {
			resp.Body.Close()
		}
		if served++; err != nil || resp.StatusCode != http.StatusOK || resp.Header.Get("Node") == strconv.Itoa(i) {
			served = 0
		}
		return served == 10
	})
}

func (s *standIns) mustServe(t *testing.T, when string) {
	t.Helper()
	for range 6 {
		if got := statusOf(t.Context(), s.through, "PUT", s.url+"/v1/ok", "", "{}"); got != http.StatusOK {
			t.Fatalf("a call %s: got %d, want 200", when, got)
		}
	}
}

// TestBalancerRules checks what the manual demands of a balancer, for each shipped file.
func TestBalancerRules(t *testing.T) {
	t.Parallel() // most of its time is waiting
	c := newCluster(t)
	for _, kind := range []string{"haproxy", "nginx", "caddy"} {
		for name, check := range map[string]func(*standIns, *testing.T){
			"a failed call is sent once and takes no node out": (*standIns).checkFailedCalls,
			"a stopping node is left and finishes its calls":   (*standIns).checkStop,
			"all nodes fail their checks":                      (*standIns).checkNoneHealthy,
			"the last healthy node gets all calls":             (*standIns).checkOneHealthy,
			"calls reach the nodes with HTTP/1.1":              (*standIns).checkProtocol,
			"a node that has not joined is left":               (*standIns).checkEmpty,
			"a frozen node is left":                            (*standIns).checkFreeze,
			"the client's address replaces its header":         (*standIns).checkAddress,
		} {
			t.Run(kind+"/"+name, func(t *testing.T) { check(startStandIns(t, c, kind), t) })
		}
	}
}

func (s *standIns) checkFailedCalls(t *testing.T) {
	for _, path := range []string{"/v1/drop", "/v1/unavailable"} {
		for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
			got := statusOf(t.Context(), s.through, method, s.url+path, "", "")
			if arrived := s.failures.Swap(0); arrived != 1 {
				t.Errorf("%s %s arrived %d times, want once", method, path, arrived)
			}
			if (got == http.StatusServiceUnavailable) != (path == "/v1/unavailable") {
				t.Errorf("%s %s: got %d, want 503 exactly if nothing was done", method, path, got)
			}
			s.mustServe(t, "after "+method+" "+path)
		}
	}
}

func (s *standIns) checkStop(t *testing.T) {
	resp := s.get(t, "/v1/stream")
	stream := bufio.NewReader(resp.Body)
	if line, err := stream.ReadString('\n'); line != "first\n" {
		t.Fatalf("the start of a stream: got %q, %v", line, err)
	}
	i, err := strconv.Atoi(resp.Header.Get("Node"))
	if err != nil {
		t.Fatal(err)
	}
	s.unhealthy[i].Store(true)
	if s.admin != "" {
		s.awaitStatus(t, "nodes", i, "DOWN", 2)
	}
	s.awaitLeft(t, i)
	close(s.finish)
	if rest, err := io.ReadAll(stream); err != nil || string(rest) != "{}" {
		t.Errorf("the end of the stream: got %q, %v, want {}", rest, err)
	}
}

func (s *standIns) checkNoneHealthy(t *testing.T) {
	s.servers[0].Close()
	s.unhealthy[1].Store(true)
	s.unhealthy[2].Store(true)
	if s.admin != "" {
		s.awaitStatus(t, "nodes", 0, "DOWN", 0)
	}
	if s.kind != "caddy" {
		s.mustServe(t, "while no node is healthy")
		return
	}

	// Caddy has no fallback. It refuses calls until a node passes its check again.
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusOK} {
		harness.Eventually(t, fmt.Sprint("the status ", status), func() bool {
			return statusOf(t.Context(), s.through, "PUT", s.url+"/v1/ok", "", "{}") == status
		})
		s.unhealthy[1].Store(false)
	}
}

func (s *standIns) checkOneHealthy(t *testing.T) {
	s.unhealthy[0].Store(true)
	s.unhealthy[1].Store(true)
	if s.admin != "" {
		s.awaitStatus(t, "nodes", 0, "DOWN", 1)
	}
	s.awaitLeft(t, 0)
	s.awaitLeft(t, 1)
}

func (s *standIns) checkProtocol(t *testing.T) {
	if got := s.get(t, "/v1/ok").Header.Get("Seen-Protocol"); got != "HTTP/1.1" {
		t.Errorf("got %q, want HTTP/1.1", got)
	}
}

func (s *standIns) checkEmpty(t *testing.T) {
	s.empty[2].Store(true)
	s.awaitLeft(t, 2)
}

func (s *standIns) checkFreeze(t *testing.T) {
	s.mustServe(t, "that opens a connection")
	s.frozen[0].Store(true)
	s.awaitLeft(t, 0)
}

func (s *standIns) checkAddress(t *testing.T) {
	if got := s.get(t, "/v1/ok").Header["Seen-For"]; len(got) != 1 || got[0] != "127.0.0.1" {
		t.Errorf("X-Forwarded-For: got %q, want 127.0.0.1", got)
	}
}

// get makes a call that claims to come from another address. Its response stays open until the end of the test.
func (s *standIns) get(t *testing.T, path string) *http.Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*harness.WaitLimit)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Forwarded-For", "192.0.2.1")
	resp, err := s.through.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}
