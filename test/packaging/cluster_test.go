//go:build system

package packaging

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/test/failover/faults"
	"github.com/leasehold/leasehold/test/harness"
)

// rootToken is the root token of the test's cluster.
const rootToken = "root-of-the-packages-cluster"

// cluster is three nodes with TLS on this machine.
type cluster struct {
	t     *testing.T
	dir   string // certificates, keys and data
	nodes [3]*node
	env   []string // settings of the nodes
	net   *faults.Network
}

type node struct {
	addr   string        // host:port of the API
	file   string        // configuration file
	direct *vault.Client // without retries
	cmd    *exec.Cmd
	log    bytes.Buffer // read only after cmd has exited
}

// newCluster creates the certificates of a cluster, which contain the host names of the examples.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir()}
	run(t, c.dir, nil, binary(t), "tls", "ca", "create", "-allow=example.com")
	for i := range c.nodes {
		id := nodeID(i)
		run(t, c.dir, nil, binary(t), "tls", "cert", "create", "-node="+id, "-name="+id+".example.com", "-name=leasehold.example.com")
		c.nodes[i] = &node{file: filepath.Join(c.dir, id+".hcl")}
	}
	return c
}

func nodeID(i int) string { return fmt.Sprintf("n%d", i+1) }

func (c *cluster) ca() string { return filepath.Join(c.dir, "ca.pem") }

// reservePorts returns the first three digits of a hundred ports. Listening on the first of them keeps other tests away.
func reservePorts(t *testing.T) string {
	t.Helper()
	for prefix := 120; prefix < 156; prefix++ {
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d00", prefix)); err == nil {
			t.Cleanup(func() { l.Close() })
			return fmt.Sprint(prefix)
		}
	}
	t.Fatal("no free ports from 12000 to 15599")
	return ""
}

// startCluster starts a cluster with the mounts slots and locks. Its settings are the defaults, apart from those in env.
func startCluster(t *testing.T, env ...string) *cluster {
	t.Helper()
	c, ports := newCluster(t), reservePorts(t)
	network, err := faults.OpenNetwork(ports, len(c.nodes))
	harness.NeedRoot(t, err)
	c.env, c.net = env, network
	t.Cleanup(c.close)

	run(t, c.dir, nil, "sh", "-c", "umask 077; head -c 32 /dev/urandom | base64 > seal.key; head -c 32 /dev/urandom | base64 > gossip.key")
	addr := func(i, last int) string { return fmt.Sprintf("127.0.0.1:%s%d%d", ports, i+1, last) }
	for i, n := range c.nodes {
		n.addr = addr(i, 0)
		n.direct = c.client("https://"+n.addr, c.ca())
		n.direct.SetMaxRetries(0)
		write(t, n.file, fmt.Sprintf(`
node_id              = %[1]q
bootstrap_expect     = 3
bootstrap_root_token = %[3]q
listener "tcp" {
  address         = %[4]q
  cluster_address = %[5]q
  tls_cert_file   = "%[2]s/%[1]s.pem"
  tls_key_file    = "%[2]s/%[1]s-key.pem"
}
cluster_tls {
  ca_file   = "%[2]s/ca.pem"
  cert_file = "%[2]s/%[1]s.pem"
  key_file  = "%[2]s/%[1]s-key.pem"
}
storage "raft" { path = "%[2]s/%[1]s-data" }
gossip {
  address    = %[6]q
  key_file   = "%[2]s/gossip.key"
  retry_join = [%[7]q, %[8]q, %[9]q]
}
seal "static" { key_file = "%[2]s/seal.key" }
`, nodeID(i), c.dir, rootToken, n.addr, addr(i, 1), addr(i, 2), addr(0, 2), addr(1, 2), addr(2, 2)))
		c.start(i)
	}

	c.awaitHealthy()
	c.configure("sys/mounts/slots", fields{"type": "lease"})
	c.configure("sys/mounts/locks", fields{"type": "lock"})
	return c
}

func (c *cluster) close() {
	for i, n := range c.nodes {
		c.kill(i)
		if c.t.Failed() {
			c.t.Logf("node %d:\n%s", i+1, n.log.String())
		}
	}
	if err := c.net.Close(); err != nil {
		c.t.Error(err)
	}
}

// fields is the body of a request.
type fields = map[string]any

// configure writes a setting, also across elections.
func (c *cluster) configure(path string, body fields) {
	c.t.Helper()
	var err error
	if !harness.Poll(func() bool {
		_, err = c.nodes[0].direct.Logical().Write(path, body)
		return err == nil || strings.Contains(err.Error(), "already in use")
	}) {
		c.t.Fatal(err)
	}
}

// command prepares a process that inherits no settings and does not outlive the test binary. As in scripts/cluster.sh, it gets
// few threads, and its own session: Linux shares the processors by session, so that a compiler would get as much as all nodes together.
func command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GOMAXPROCS=1", "AWS_EC2_METADATA_DISABLED=true"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (c *cluster) start(i int) {
	c.t.Helper()
	n := c.nodes[i]
	cmd := command(binary(c.t), "server", "-config="+n.file)
	cmd.Env = append(cmd.Env, c.env...)
	cmd.SysProcAttr.Credential = &syscall.Credential{Gid: c.net.Group(i + 1)}
	cmd.Stdout, cmd.Stderr = &n.log, &n.log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	n.cmd = cmd
}

func (c *cluster) signal(i int, sig syscall.Signal) {
	c.t.Helper()
	if err := c.nodes[i].cmd.Process.Signal(sig); err != nil {
		c.t.Fatal(err)
	}
}

// stop sends SIGTERM to node i and waits until it has exited, which it must do with 0.
func (c *cluster) stop(i int) {
	c.t.Helper()
	c.signal(i, syscall.SIGTERM)
	cmd := c.nodes[i].cmd
	defer time.AfterFunc(harness.WaitLimit, func() { _ = cmd.Process.Kill() }).Stop() // Wait reports it
	if err := cmd.Wait(); err != nil {
		c.t.Errorf("the stop of node %d: %v", i+1, err)
	}
	c.nodes[i].cmd = nil
}

// awaitHealthy waits until every node serves and votes.
func (c *cluster) awaitHealthy() {
	c.t.Helper()
	for i, n := range c.nodes {
		harness.Eventually(c.t, nodeID(i)+" is healthy", func() bool {
			_, err := n.direct.Logical().ReadWithData("sys/health", map[string][]string{"standbyok": {"true"}, "voter": {"true"}})
			return err == nil
		})
	}
}

// kill sends SIGKILL to node i and waits until the process is gone.
func (c *cluster) kill(i int) {
	if n := c.nodes[i]; n.cmd != nil {
		_ = n.cmd.Process.Kill() // it may have exited already
		_ = n.cmd.Wait()
		n.cmd = nil
	}
}

// client returns one of Vault's own clients for an address.
func (c *cluster) client(address, ca string) *vault.Client {
	c.t.Helper()
	conf := vault.DefaultConfig()
	conf.Address = address
	if err := conf.ConfigureTLS(&vault.TLSConfig{CACert: ca}); err != nil {
		c.t.Fatal(err)
	}
	client, err := vault.NewClient(conf)
	if err != nil {
		c.t.Fatal(err)
	}
	client.SetToken(rootToken)
	return client
}

// leader returns the index of the node that leads.
func (c *cluster) leader() int {
	c.t.Helper()
	leader := -1
	harness.Eventually(c.t, "a leader", func() bool {
		for i, n := range c.nodes {
			if n.cmd == nil {
				continue
			}
			health, err := n.direct.Sys().Health()
			if err == nil && health.Initialized && !health.Standby {
				leader = i
				return true
			}
		}
		return false
	})
	return leader
}

// publicCertificate writes a self-signed certificate, as a balancer shows it to clients, to cert, its key to key, and both to
// joint.
func publicCertificate(t *testing.T, cert, key, joint string) {
	t.Helper()
	signed := certtest.SelfSigned("leasehold.example.com", "127.0.0.1")
	write(t, cert, signed.PEM())
	write(t, key, signed.KeyPEM())
	write(t, joint, signed.PEM()+signed.KeyPEM())
}
