//go:build system

package main

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	vault "github.com/hashicorp/vault/api"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// startSteady starts a node of a cluster in which a stall causes no election.
func startSteady(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	return startTool(t, append(harness.Steady(), env...), append([]string{"server"}, args...)...)
}

// T7 (eavesdropping): three processes form a cluster with TLS. The unmodified Go client of Vault and the CLI work
// with each of them; a follower forwards their requests over the peer port. A fourth node with a certificate of
// another authority cannot join.
func TestT7_ThreeNodesUnderTLS(t *testing.T) {
	p, other := newPKI(t), newPKI(t)
	gossipKey := make([]byte, 32)
	if _, err := rand.Read(gossipKey); err != nil {
		t.Fatal(err)
	}
	var gossip []string
	for range 4 {
		gossip = append(gossip, porttest.FreeAddr(t))
	}

	run := func(of pki, i, expect int) *process {
		id := fmt.Sprintf("n%d", i)
		of.Write(id, cert.Request{Node: id})
		p.WriteFile(id+"-gossip.key", []byte(base64.StdEncoding.EncodeToString(gossipKey)))
		args, _ := single(t, key(1))
		args = append(args, "-node-id="+id, fmt.Sprintf("-bootstrap-expect=%d", expect), "-bootstrap-root-token=root-of-three",
			"-listener-tls-cert-file="+of.Path(id+".pem"), "-listener-tls-key-file="+of.Path(id+"-key.pem"),
			"-cluster-tls-ca-file="+of.Path("ca.pem"), "-cluster-tls-cert-file="+of.Path(id+".pem"),
			"-cluster-tls-key-file="+of.Path(id+"-key.pem"),
			"-gossip-address="+gossip[i-1], "-gossip-key-file="+p.Path(id+"-gossip.key"),
			"-gossip-retry-join="+strings.Join(gossip, ","))
		return startSteady(t, nil, args...)
	}

	var nodes []*process
	for i := range 3 {
		nodes = append(nodes, run(p, i+1, 3))
	}

	var ids []string
	for i, n := range nodes {
		conf := vault.DefaultConfig()
		conf.Address = n.awaitURL()
		if err := conf.ConfigureTLS(&vault.TLSConfig{CACert: p.Path("ca.pem")}); err != nil {
			t.Fatal(err)
		}
		c, err := vault.NewClient(conf)
		if err != nil {
			t.Fatal(err)
		}
		c.SetToken("root-of-three")

		serves := func() bool {
			_, err = c.Auth().Token().LookupSelf()
			return err == nil
		}
		if !harness.Poll(serves) {
			t.Fatalf("node %d does not serve: %v\n%s", i+1, err, n.output())
		}

		if i == 0 {
			if err := c.Sys().Mount("slots", &vault.MountInput{Type: "lease"}); err != nil {
				t.Fatal(err)
			}
		}
		secret, err := c.Logical().Write("slots/a", map[string]any{"ttl": "1h"})
		if err != nil {
			t.Fatalf("issue through node %d: %v", i+1, err)
		}
		ids = append(ids, secret.LeaseID)
		if _, err := c.Sys().Renew(ids[0], 600); err != nil {
			t.Errorf("renew through node %d: %v", i+1, err)
		}

		tool := startTool(t, []string{"BAO_ADDR=" + conf.Address, "BAO_CACERT=" + p.Path("ca.pem"), "BAO_TOKEN=root-of-three"},
			"operator", "raft", "list-peers")
		if code := tool.awaitEnd(); code != 0 {
			t.Errorf("list-peers through node %d: exit code = %d, want 0\n%s", i+1, code, tool.output())
		}
		if strings.Count(tool.output(), "true") != 3 {
			t.Errorf("list-peers through node %d: got\n%s\nwant three voters", i+1, tool.output())
		}
	}

	stranger := run(other, 4, 0)
	stranger.awaitMatch(`the node that responded was refused.*signed by an authority that this node does not know`)
	tool := startTool(t, []string{"VAULT_ADDR=" + nodes[0].awaitURL(), "VAULT_TOKEN=root-of-three"},
		"operator", "raft", "list-peers", "-ca-cert="+p.Path("ca.pem"))
	if code := tool.awaitEnd(); code != 0 {
		t.Errorf("members: exit code = %d, want 0\n%s", code, tool.output())
	}
	if strings.Contains(tool.output(), "n4") {
		t.Errorf("members: got\n%s\nwant the three without n4", tool.output())
	}

	rotateGossipKey(t, p, nodes[1].awaitURL())
}

// rotateGossipKey replaces the gossip key of three nodes with the CLI (T8, forged gossip), and checks that the file
// of each node holds the new key.
func rotateGossipKey(t *testing.T, p pki, addr string) {
	t.Helper()
	text := func(name string) string {
		content, err := os.ReadFile(p.Path(name))
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(content))
	}
	fingerprint := func(key string) string {
		raw, _ := base64.StdEncoding.DecodeString(key)
		sum := sha256.Sum256(raw)
		return hex.EncodeToString(sum[:4])
	}

	old, made := text("n1-gossip.key"), base64.StdEncoding.EncodeToString([]byte("a gossip key of thirty-two bytes"))
	for _, step := range []struct{ name, key, shows string }{
		{"install", made, fingerprint(made) + ` +3 of 3 +0 of 3`},
		{"use", fingerprint(made), fingerprint(made) + ` +3 of 3 +3 of 3`},
		{"remove", fingerprint(old), fingerprint(made) + ` +3 of 3 +3 of 3`},
	} {
		tool := startTool(t, []string{"VAULT_ADDR=" + addr, "VAULT_TOKEN=root-of-three"},
			"operator", "gossip", step.name, "-ca-cert="+p.Path("ca.pem"), step.key)
		if code := tool.awaitEnd(); code != 0 {
			t.Fatalf("%s: exit code = %d, want 0\n%s", step.name, code, tool.output())
		}
		if !regexp.MustCompile(step.shows).MatchString(tool.output()) {
			t.Fatalf("%s: got\n%s\nwant a line %q", step.name, tool.output(), step.shows)
		}
	}

	for _, name := range []string{"n1-gossip.key", "n2-gossip.key", "n3-gossip.key"} {
		if text(name) != made {
			t.Errorf("%s does not hold the new key alone", name)
		}
	}
}
