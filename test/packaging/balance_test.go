//go:build system

package packaging

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/test/harness"
)

// balancer is a running HAProxy or nginx.
type balancer struct {
	url, ca string
	admin   string // HAProxy's admin socket
}

// example adapts a shipped example to this machine by replacing addresses and paths. Each text to replace must occur in the file.
func example(t *testing.T, file string, pairs ...string) string {
	t.Helper()
	text := read(t, filepath.Join(root, "packaging", file))
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("packaging/%s has no %q", file, pairs[i])
		}
		text = strings.ReplaceAll(text, pairs[i], pairs[i+1])
	}
	return text
}

// daemon runs a balancer until the end of the test.
func daemon(t *testing.T, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: scripts/deps.sh installs it", err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
		err := cmd.Wait()
		if t.Failed() {
			t.Logf("%s: %v\n%s", name, err, log.String())
		}
	})
}

// nodesOf returns the replacements of the example addresses by those of the cluster.
func nodesOf(c *cluster) []string {
	var pairs []string
	for i, n := range c.nodes {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:8200", i+1), n.addr)
	}
	return pairs
}

func haproxy(t *testing.T, c *cluster, more ...string) balancer {
	dir, addr := t.TempDir(), clustertest.FreeAddr(t)
	cert, key, joint := filepath.Join(dir, "public.pem"), filepath.Join(dir, "key.pem"), filepath.Join(dir, "joint.pem")
	publicCertificate(t, cert, key, joint)
	sockets, err := os.MkdirTemp("", "haproxy") // the path of a socket may have at most 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(sockets) })
	admin := filepath.Join(sockets, "admin.sock")
	text := example(t, "haproxy.cfg", append(append(nodesOf(c), "bind :8200 ", "bind "+addr+" ", "/etc/haproxy/leasehold.pem", joint,
		"/etc/leasehold/tls/ca.pem", filepath.Join(c.dir, "ca.pem"), "/run/haproxy/admin.sock", admin), more...)...)
	file := filepath.Join(dir, "haproxy.cfg")
	write(t, file, text)
	run(t, dir, nil, "haproxy", "-c", "-f", file)
	daemon(t, "haproxy", "-db", "-f", file)
	return balancer{url: "https://" + addr, ca: cert, admin: admin}
}

func nginx(t *testing.T, c *cluster) balancer {
	dir, addr := t.TempDir(), clustertest.FreeAddr(t)
	cert, key := filepath.Join(dir, "public.pem"), filepath.Join(dir, "key.pem")
	publicCertificate(t, cert, key, filepath.Join(dir, "joint.pem"))
	text := example(t, "nginx.conf", append(nodesOf(c), "listen 8200 ", "listen "+addr+" ", "/etc/nginx/leasehold.pem", cert,
		"/etc/nginx/leasehold-key.pem", key, "/etc/leasehold/tls/ca.pem", filepath.Join(c.dir, "ca.pem"))...)
	head := "daemon off;\nerror_log stderr;\npid " + dir + "/pid;\n"
	if os.Geteuid() == 0 {
		head += "user root;\n" // so that the workers can read the test's directory
	}
	head += "events {}\nhttp {\naccess_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		head += fmt.Sprintf("%s_temp_path %s/%s;\n", kind, dir, kind)
	}
	file := filepath.Join(dir, "nginx.conf")
	write(t, file, head+text+"}\n")
	run(t, dir, nil, "nginx", "-t", "-q", "-p", dir, "-c", file)
	daemon(t, "nginx", "-p", dir, "-c", file)
	return balancer{url: "https://" + addr, ca: cert}
}

// status asks HAProxy for the state of the servers of a backend, by name.
func (b balancer) status(t *testing.T, backend string) map[string]string {
	t.Helper()
	conn, err := net.Dial("unix", b.admin)
	if err != nil {
		return nil // HAProxy has not opened the socket yet
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "show stat\n"); err != nil {
		t.Fatal(err)
	}
	table, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]string)
	for line := range strings.Lines(string(table)) {
		if f := strings.Split(line, ","); len(f) > 17 && f[0] == backend && strings.HasPrefix(f[1], "n") {
			found[f[1]], _, _ = strings.Cut(f[17], " ")
		}
	}
	return found
}

// traffic is a number of clients that issue leases through a balancer and record the acknowledged ones.
type traffic struct {
	stop chan struct{}
	done sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	ids    []string
	failed []error
}

// begin starts n of Vault's own clients with their default retries.
func begin(c *cluster, b balancer, n int) *traffic {
	tr := &traffic{stop: make(chan struct{})}
	for range n {
		client := c.client(b.url, b.ca)
		tr.done.Go(func() {
			for {
				select {
				case <-tr.stop:
					return
				case <-time.After(10 * time.Millisecond): // otherwise the clients alone would keep the processors busy
					tr.issue(client)
				}
			}
		})
	}
	return tr
}

func (tr *traffic) issue(client *vault.Client) {
	secret, err := client.Logical().Write("slots/through", map[string]any{"ttl": "1h"})
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if err != nil {
		tr.failed = append(tr.failed, err)
		return
	}
	tr.ids = append(tr.ids, secret.LeaseID)
}

func (tr *traffic) count() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.ids)
}

// awaitProgress waits until more new calls have been acknowledged than can have been in progress.
func (tr *traffic) awaitProgress(t *testing.T, when string) {
	t.Helper()
	before := tr.count()
	harness.Eventually(t, "calls acknowledged "+when, func() bool { return tr.count() >= before+50 })
}

// end stops the clients and checks that no call failed and that every acknowledged lease exists.
func (tr *traffic) end(t *testing.T, client *vault.Client) {
	t.Helper()
	close(tr.stop)
	tr.done.Wait()
	for _, err := range tr.failed {
		t.Errorf("a call failed: %v", err)
	}
	for _, id := range tr.ids {
		if _, err := client.Sys().Lookup(id); err != nil {
			t.Errorf("%s was acknowledged: %v", id, err)
		}
	}
	t.Logf("%d leases acknowledged", len(tr.ids))
}

// TestBalancers runs Vault's own client through each example as it is shipped. Meanwhile a follower is killed and comes back, and
// then the leader is killed. No call fails, and no acknowledged lease is lost.
func TestBalancers(t *testing.T) {
	t.Parallel() // most of its time is waiting
	c := startCluster(t)
	direct := c.client("https://"+c.nodes[0].addr, filepath.Join(c.dir, "ca.pem"))
	harness.Eventually(t, "mount", func() bool { return direct.Sys().Mount("slots", &vault.MountInput{Type: "lease"}) == nil })
	harness.Eventually(t, "mount", func() bool { return direct.Sys().Mount("locks", &vault.MountInput{Type: "lock"}) == nil })
	for _, kind := range []struct {
		name  string
		start func() balancer
	}{
		{"haproxy", func() balancer { return haproxy(t, c) }},
		{"haproxy, writes to the leader", func() balancer { return haproxy(t, c, "#use_backend leader", "use_backend leader") }},
		{"nginx", func() balancer { return nginx(t, c) }},
	} {
		t.Run(kind.name, func(t *testing.T) {
			b := kind.start()
			through := c.client(b.url, b.ca)
			harness.Eventually(t, "answer", func() bool { _, err := through.Sys().Health(); return err == nil })
			listThrough(t, b, through)
			leaveThrough(t, b, through)
			strike(t, c, b)
		})
	}
}

// strike kills a follower and then the leader while clients make calls.
func strike(t *testing.T, c *cluster, b balancer) {
	tr := begin(c, b, 3)
	tr.awaitProgress(t, "before anything happened")
	for _, who := range []string{"follower", "leader"} {
		leader := c.leader()
		victim := leader
		if who == "follower" {
			victim = (leader + 1) % 3
		}
		c.kill(victim)
		tr.awaitProgress(t, "after the "+who+" was killed")
		if b.admin != "" {
			b.awaitStatus(t, "nodes", victim, "DOWN", -1)
			b.awaitStatus(t, "leader", c.leader(), "UP", 1)
		}
		c.start(victim)
		tr.awaitProgress(t, "after the "+who+" came back")
		if b.admin != "" {
			b.awaitStatus(t, "nodes", victim, "UP", 3)
		}
		harness.Eventually(t, "answer of the node that came back", func() bool {
			_, err := c.client("https://"+c.nodes[victim].addr, filepath.Join(c.dir, "ca.pem")).Auth().Token().LookupSelf()
			return err == nil
		})
	}
	tr.end(t, c.client(b.url, b.ca))
}

// awaitStatus waits until HAProxy reports the given state for a node and exactly up nodes as UP. A negative up is ignored.
func (b balancer) awaitStatus(t *testing.T, backend string, place int, state string, up int) {
	t.Helper()
	name := fmt.Sprintf("n%d", place+1)
	var found map[string]string
	holds := func() bool {
		found = b.status(t, backend)
		ups := 0
		for _, s := range found {
			if s == "UP" {
				ups++
			}
		}
		return found[name] == state && (up < 0 || ups == up)
	}
	harness.Eventually(t, fmt.Sprintf("%s of %s %s", name, backend, state), holds)
}

// listThrough checks that the LIST method and a lease ID with encoded slashes reach the nodes unchanged.
func listThrough(t *testing.T, b balancer, client *vault.Client) {
	t.Helper()
	secret, err := client.Logical().Write("slots/listed", map[string]any{"ttl": "1h"})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range []struct{ method, path string }{
		{"LIST", "/v1/sys/leases/lookup/slots/listed"},
		{"PUT", "/v1/sys/leases/renew/" + strings.ReplaceAll(secret.LeaseID, "/", "%2F")},
	} {
		req, err := http.NewRequest(r.method, b.url+r.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Vault-Token", rootToken)
		resp, err := client.CloneConfig().HttpClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%s %s: got %d %s (%v)", r.method, r.path, resp.StatusCode, body, err)
		}
	}
}
