//go:build system

package packaging

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/test/harness"
)

// rootToken is the root token of the test's cluster.
const rootToken = "root-of-the-packages-cluster"

// cluster is three nodes with TLS on this machine.
type cluster struct {
	t     *testing.T
	dir   string // certificates, keys and data
	nodes [3]*node
}

type node struct {
	addr string // host:port of the API
	file string // configuration file
	cmd  *exec.Cmd
	log  bytes.Buffer // read only after cmd has exited
}

// startCluster starts a cluster whose certificates contain the host names of the examples.
func startCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, dir: t.TempDir()}
	tool := binary(t)
	run(t, c.dir, nil, tool, "tls", "ca", "create", "-allow=example.com")
	run(t, c.dir, nil, "sh", "-c", "umask 077; head -c 32 /dev/urandom | base64 > seal.key; head -c 32 /dev/urandom | base64 > gossip.key")
	gossip := [3]string{clustertest.FreeAddr(t), clustertest.FreeAddr(t), clustertest.FreeAddr(t)}
	for i := range c.nodes {
		id := fmt.Sprintf("n%d", i+1)
		run(t, c.dir, nil, tool, "tls", "cert", "create", "-node="+id, "-name="+id+".example.com", "-name=leasehold.example.com")
		n := &node{addr: clustertest.FreeAddr(t), file: filepath.Join(c.dir, id+".hcl")}
		c.nodes[i] = n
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
`, id, c.dir, rootToken, n.addr, clustertest.FreeAddr(t), gossip[i], gossip[0], gossip[1], gossip[2]))
		c.start(i)
	}
	t.Cleanup(func() {
		for i, n := range c.nodes {
			c.kill(i)
			if t.Failed() {
				t.Logf("node %d:\n%s", i+1, n.log.String())
			}
		}
	})
	c.leader()
	return c
}

func (c *cluster) start(i int) {
	c.t.Helper()
	n := c.nodes[i]
	n.cmd = exec.Command(binary(c.t), "server", "-config="+n.file)
	n.cmd.Env = append(os.Environ(), harness.Steady()...) // so that the only elections are those that the test causes
	n.cmd.Stdout, n.cmd.Stderr = &n.log, &n.log
	if err := n.cmd.Start(); err != nil {
		c.t.Fatal(err)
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
			health, err := c.client("https://"+n.addr, filepath.Join(c.dir, "ca.pem")).Sys().Health()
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
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "leasehold.example.com"},
		DNSNames: []string{"leasehold.example.com"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	public := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	secret := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	write(t, cert, public)
	write(t, key, secret)
	write(t, joint, public+secret)
}
