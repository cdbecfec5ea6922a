//go:build system

package packaging

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// balancer is a running HAProxy, nginx or Caddy.
type balancer struct {
	url, ca string
	admin   string // HAProxy's admin socket
	log     string // nginx's or Caddy's log of the nodes that it has tried
	logKey  string // what precedes the address of such a node there
	kind    string // set by startBalancer
}

// startBalancer starts "haproxy", "nginx", "caddy" or "tcp", and waits until it serves.
func startBalancer(t *testing.T, c *cluster, kind string) (b balancer) {
	t.Helper()
	switch kind {
	case "haproxy":
		b = haproxy(t, c)
	case "nginx":
		b = nginx(t, c)
	case "caddy":
		b = caddy(t, c)
	case "tcp":
		b = plainTCP(t, c)
	default:
		t.Fatalf("unknown balancer %q", kind)
	}
	b.kind = kind
	through := c.client(b.url, b.ca)
	through.SetMaxRetries(0)
	defer through.CloneConfig().HttpClient.CloseIdleConnections()
	harness.Eventually(t, kind+" serves", func() bool { _, err := through.Sys().Leader(); return err == nil })
	return b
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
	cmd := command(name, args...)
	cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM // so that nginx stops its workers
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
	dir, addr := t.TempDir(), porttest.FreeAddr(t)
	cert, key, joint := filepath.Join(dir, "public.pem"), filepath.Join(dir, "key.pem"), filepath.Join(dir, "joint.pem")
	publicCertificate(t, cert, key, joint)
	admin := socketPath(t)
	text := example(t, "haproxy.cfg", append(append(nodesOf(c), "bind :8200 ", "bind "+addr+" ", "/etc/haproxy/leasehold.pem", joint,
		"/etc/leasehold/tls/ca.pem", c.ca(), "/run/haproxy/admin.sock", admin), more...)...)
	file := filepath.Join(dir, "haproxy.cfg")
	write(t, file, text)
	run(t, dir, nil, "haproxy", "-c", "-f", file)
	daemon(t, "haproxy", "-db", "-f", file)
	return balancer{url: "https://" + addr, ca: cert, admin: admin}
}

func socketPath(t *testing.T) string {
	sockets, err := os.MkdirTemp("", "haproxy") // the path of a socket may have at most 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(sockets) })
	return filepath.Join(sockets, "admin.sock")
}

// plainTCP starts a balancer that works like a Kubernetes Service: it passes new connections to the nodes that are ready, repeats
// nothing, and leaves open connections alone.
func plainTCP(t *testing.T, c *cluster) balancer {
	file, addr, admin := filepath.Join(t.TempDir(), "tcp.cfg"), porttest.FreeAddr(t), socketPath(t)
	write(t, file, fmt.Sprintf(`global
    maxconn 1000
    stats socket %s level admin
listen nodes
    mode tcp
    bind %s
    balance roundrobin
    retries 0
    timeout connect 1m
    timeout client 1h
    timeout server 1h
    option httpchk GET /v1/sys/health?standbyok=true
    default-server check check-ssl ca-file %s inter 1s fall 3 rise 1
    server n1 %s
    server n2 %s
    server n3 %s
`, admin, addr, c.ca(), c.nodes[0].addr, c.nodes[1].addr, c.nodes[2].addr))

	daemon(t, "haproxy", "-db", "-f", file)
	return balancer{url: "https://" + addr, ca: c.ca(), admin: admin}
}

func nginx(t *testing.T, c *cluster) balancer {
	dir, addr := t.TempDir(), porttest.FreeAddr(t)
	cert, key := filepath.Join(dir, "public.pem"), filepath.Join(dir, "key.pem")
	publicCertificate(t, cert, key, filepath.Join(dir, "joint.pem"))
	text := example(t, "nginx.conf", append(nodesOf(c), "listen 8200 ", "listen "+addr+" ", "/etc/nginx/leasehold.pem", cert,
		"/etc/nginx/leasehold-key.pem", key, "/etc/leasehold/tls/ca.pem", c.ca())...)
	head := "daemon off;\nerror_log stderr;\npid " + dir + "/pid;\n"
	if os.Geteuid() == 0 {
		head += "user root;\n" // so that the workers can read the test's directory
	}
	log := filepath.Join(dir, "tried.log")
	head += "worker_processes 2;\nevents {}\nhttp {\nlog_subrequest on;\nlog_format tried $upstream_addr;\naccess_log " + log + " tried;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		head += fmt.Sprintf("%s_temp_path %s/%s;\n", kind, dir, kind)
	}
	file := filepath.Join(dir, "nginx.conf")
	write(t, file, head+text+"}\n")
	run(t, dir, nil, "nginx", "-t", "-q", "-p", dir, "-c", file)
	daemon(t, "nginx", "-p", dir, "-c", file)
	return balancer{url: "https://" + addr, ca: cert, log: log}
}

func caddy(t *testing.T, c *cluster) balancer {
	dir, addr := t.TempDir(), porttest.FreeAddr(t)
	cert, key := filepath.Join(dir, "public.pem"), filepath.Join(dir, "key.pem")
	publicCertificate(t, cert, key, filepath.Join(dir, "joint.pem"))
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}

	// Several run at once, so none may open the admin port.
	log := filepath.Join(dir, "tried.log")
	options := fmt.Sprintf(`auto_https off
	admin off
	grace_period 1s
	log tried {
		output file %s
		level debug
		include http.handlers.reverse_proxy
	}`, log)
	text := example(t, "Caddyfile", append(nodesOf(c), "\n:8200 {", "\n:"+port+" {\n\tbind "+host, "auto_https off", options,
		"/etc/caddy/leasehold.pem", cert, "/etc/caddy/leasehold-key.pem", key, "/etc/leasehold/tls/ca.pem", c.ca())...)
	file := filepath.Join(dir, "Caddyfile")
	write(t, file, text)

	daemon(t, "env", "HOME="+dir, "caddy", "run", "--config", file) // it saves its configuration there
	return balancer{url: "https://" + addr, ca: cert, log: log, logKey: `"dial":"`}
}

// ask sends a command to HAProxy's admin socket.
func (b balancer) ask(t *testing.T, line string) string {
	t.Helper()
	conn, err := net.Dial("unix", b.admin)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, line+"\n"); err != nil {
		t.Fatal(err)
	}
	response, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(response)
}

// stat returns a column of HAProxy's statistics for the servers of a backend, by name.
func (b balancer) stat(t *testing.T, backend, column string) map[string]string {
	t.Helper()
	head, table, _ := strings.Cut(b.ask(t, "show stat"), "\n")
	at := slices.Index(strings.Split(head, ","), column)
	found := make(map[string]string)
	for line := range strings.Lines(table) {
		if f := strings.Split(line, ","); len(f) > at && f[0] == backend && strings.HasPrefix(f[1], "n") {
			found[f[1]], _, _ = strings.Cut(f[at], " ")
		}
	}
	return found
}

// count returns a number of HAProxy's statistics for node i.
func (b balancer) count(t *testing.T, i int, column string) int {
	t.Helper()
	n, err := strconv.Atoi(b.stat(t, "nodes", column)[nodeID(i)])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// tried returns how often the balancer has chosen node i so far.
func (b balancer) tried(c *cluster, i int) int {
	if b.log != "" {
		return strings.Count(read(c.t, b.log), b.logKey+c.nodes[i].addr)
	}
	return b.count(c.t, i, "lbtot")
}

// setOthers puts all nodes but i into a state of HAProxy: "drain" gets no new connections, "ready" does.
func (b balancer) setOthers(t *testing.T, i int, state string) {
	for _, other := range []int{(i + 1) % 3, (i + 2) % 3} {
		b.ask(t, "set server nodes/"+nodeID(other)+" state "+state)
	}
}
