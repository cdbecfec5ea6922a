package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// foreignNode is a node of another cluster, at a loopback address, that records its requests.
type foreignNode struct {
	*httptest.Server
	asked   atomic.Int64
	respond http.HandlerFunc
}

func (r *rig) newForeignNode(respond http.HandlerFunc) *foreignNode {
	e := &foreignNode{respond: respond}
	t := r.t
	e.Server = r.dialer.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e.asked.Add(1)
		body, _ := io.ReadAll(r.Body)

		if r.Method != "GET" {
			t.Errorf("asked with the method %s, want GET", r.Method)
		}
		if r.URL.String() != "/v1/sys/leader" {
			t.Errorf("asked for %s, want /v1/sys/leader", r.URL)
		}
		if len(body) > 0 {
			t.Errorf("asked with the body %q, want none", body)
		}
		if r.Header.Get("X-Vault-Token") != "" {
			t.Errorf("asked with the headers %v, want no token", r.Header)
		}

		e.respond(w, r)
	}))

	e.Start()
	return e
}

func text(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

func leaderAt(addr string) http.HandlerFunc {
	return text(200, fmt.Sprintf(`{"ha_enabled":true,"leader_cluster_address":%q}`, addr))
}

func fromHere(r *http.Request) { r.RemoteAddr = "127.0.0.1:9" }

// join asks the rig's node to join a cluster, with a token that must not be sent there.
func (r *rig) join(addr string, edit ...func(*http.Request)) reply {
	r.t.Helper()
	return r.call("POST", "sys/storage/raft/join", "a token", fmt.Sprintf(`{"leader_api_addr":%q,"retry":true}`, addr), edit...)
}

func (r *rig) asks() (asks []string) {
	r.node.change(func(n *node) { asks = append(asks, n.asks...) })
	return asks
}

// newLostRig returns a node without state, which connects to the rig's simulated network.
func newLostRig(t *testing.T) *rig {
	r := newRig(t)
	r.dialer = dialtest.Simulated(r.network, "joining")
	r.server = r.serverOf(r.node, r.Core)
	r.node.change(func(n *node) { n.lost = true })
	return r
}

const noClusterFound = "leader_api_addr does not name a node of a cluster that has a leader: check that it can be reached from this node"

// TestT16_JoinReachesNodesOnly checks that a request to join, which anyone can make, cannot be used to reach other services
// or to find out what exists.
func TestT16_JoinReachesNodesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLostRig(t)
		other := r.newForeignNode(leaderAt("10.0.0.1:8201"))

		r.node.change(func(n *node) { n.lost = false })
		a := r.join(other.URL, fromHere)
		if a.status != 200 {
			t.Errorf("a node with state: got %d %q, want 200", a.status, a.text)
		}
		if a.text != "{\"joined\":true}\n" {
			t.Errorf("a node with state: got %q, want joined to be true", a.text)
		}
		if other.asked.Load() != 0 {
			t.Errorf("a node with state: the other node was asked %d times, want never", other.asked.Load())
		}
		if len(r.asks()) != 0 {
			t.Errorf("a node with state: asks at %v, want nowhere", r.asks())
		}

		r.node.change(func(n *node) { n.lost = true })
		want(t, "this machine's ports, for a caller on another", r.join(other.URL), 503, noClusterFound)
		if other.asked.Load() != 0 {
			t.Error("a caller on another machine had this machine's loopback address called")
		}

		good := r.join(other.URL+"/", fromHere)
		if good.status != 200 {
			t.Errorf("a good address: got %d %q, want 200", good.status, good.text)
		}
		if good.text != "{\"joined\":false}\n" {
			t.Errorf("a good address: got %q, want joined to be false", good.text)
		}
		if fmt.Sprint(r.asks()) != "[10.0.0.1:8201]" {
			t.Errorf("a good address: asks at %v, want 10.0.0.1:8201", r.asks())
		}

		asked := other.asked.Load()
		for _, addr := range []string{"", "n1:8200", "ftp://n1", "http://",
			"http://:8200", "http://u:p@n1:8200", "http://n1/other", "http://n1?a=b",
			"http://n1#f", "http://n1:0", "http://n1:65536",
			strings.Replace(other.URL, "127", "u@127", 1), other.URL + "/v1/x", other.URL + "?x"} {
			want(t, addr, r.join(addr, fromHere), 400,
				"leader_api_addr must be the URL of a node of the cluster and nothing more, such as \"http://10.0.0.1:8200\"")
		}
		if got := other.asked.Load(); got != asked {
			t.Errorf("%d requests for addresses that are none", got-asked)
		}

		want(t, "a certificate that is none",
			r.call("POST", "sys/storage/raft/join", "", `{"leader_api_addr":"https://n1","leader_ca_cert":"x"}`), 400,
			"leader_ca_cert contains no PEM certificate")
	})
}

// TestT16_JoinTellsNothing checks that the response reveals nothing about the other side, that redirects are not followed
// and that invalid addresses are refused.
func TestT16_JoinTellsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLostRig(t)
		target := r.newForeignNode(leaderAt("10.0.0.1:8201"))
		other := r.newForeignNode(nil)

		for what, respond := range map[string]http.HandlerFunc{
			"a redirect": func(w http.ResponseWriter, q *http.Request) {
				http.Redirect(w, q, target.URL+"/v1/sys/leader", http.StatusTemporaryRedirect)
			},
			"a text":           text(200, "HIDDEN"),
			"an error":         text(500, `{"errors":["HIDDEN"],"leader_cluster_address":"10.0.0.1:8201"}`),
			"no leader":        leaderAt(""),
			"no port":          leaderAt("HIDDEN"),
			"port 0":           leaderAt("HIDDEN:0"),
			"no host":          leaderAt(":8201"),
			"metadata":         leaderAt("169.254.169.254:80"),
			"metadata, mapped": leaderAt("[::ffff:169.254.169.254]:80"),
			"a long answer": text(200,
				`{"cluster_name":"`+strings.Repeat("HIDDEN", 20000)+`","leader_cluster_address":"10.0.0.1:8201"}`),
		} {
			other.respond = respond
			a := r.join(other.URL, fromHere)
			want(t, what, a, 503, noClusterFound)
			if strings.Contains(a.text, "HIDDEN") {
				t.Errorf("%s: the reply tells %q, want nothing of the other node's answer", what, a.text)
			}
			if len(a.errors()) != 1 {
				t.Errorf("%s: got the errors %q, want one", what, a.errors())
			}
		}

		if target.asked.Load() != 0 {
			t.Errorf("a redirect was followed %d times, want never", target.asked.Load())
		}
		if len(r.asks()) != 0 {
			t.Errorf("the node asks at %v, want nowhere", r.asks())
		}
	})
}

// TestT16_JoinChecksTheResolvedAddress: the service at the forbidden address is on the simulated network, and would respond.
func TestT16_JoinChecksTheResolvedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLostRig(t)
		var asked atomic.Int64

		for ip, status := range map[string]int{"10.9.9.9": 200, "169.254.169.254": 503} {
			listener, err := r.network.Host("other").Listen(ip + ":80")
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				asked.Add(1)
				leaderAt("10.0.0.1:8201")(w, q)
			}))

			r.dialer.SetHost("leader.test", ip)
			if a := r.join("http://leader.test", fromHere); a.status != status {
				t.Errorf("a name for %s: got %d %q, want %d", ip, a.status, a.text, status)
			}
		}

		if asked.Load() != 1 {
			t.Errorf("got %d requests, want only the one to the allowed address", asked.Load())
		}
	})
}

// TestT16_JoinIsOneAtATime checks that only one request is made at a time, and that it ends if the other side does not respond.
func TestT16_JoinIsOneAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newLostRig(t)
		begun, start := make(chan struct{}), time.Now()
		slow := r.newForeignNode(func(_ http.ResponseWriter, r *http.Request) {
			close(begun)
			<-r.Context().Done()
		})
		first := make(chan reply)
		go func() { first <- r.join(slow.URL, fromHere) }()
		<-begun
		other := r.newForeignNode(leaderAt("10.0.0.1:8201"))
		want(t, "a second one", r.join(other.URL, fromHere), 429, "another join request is in progress on this node: try again in 5s")
		want(t, "one that waits in vain", <-first, 503, noClusterFound)
		if took := time.Since(start); took != 5*time.Second {
			t.Errorf("the first request ended after %v, want 5s", took)
		}
		want(t, "the next", r.join(other.URL, fromHere), 200)
	})
}
