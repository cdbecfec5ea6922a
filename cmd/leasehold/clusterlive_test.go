package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// staleSite is a running node n1, and a directory that lacks its later changes and still has the removed n2.
type staleSite struct {
	t        *testing.T
	dir, url string
	env      []string
}

func newStaleSite(t *testing.T) *staleSite {
	s := &staleSite{t: t, dir: t.TempDir()}
	s.expect(0, "", "cluster", "create", "n1=127.0.0.1", "n2=127.0.0.2", "-config-dir="+s.path("etc"), "-data-dir="+s.path("data"))
	s.check(os.CopyFS(s.path("etc"), os.DirFS(s.path("cluster/n1"))))
	s.expect(0, "", "tls", "cert", "create", "-ca=cluster/ca.pem", "-ca-key=cluster/ca-key.pem", "-node=n1", "-name=balancer")
	s.expect(0, "", "tls", "cert", "install", "n1.pem", "etc/tls/node.pem")
	api, peers, gossip := porttest.FreeAddr(t), porttest.FreeAddr(t), porttest.FreeAddr(t)
	node := startServer(t, "-config="+s.path("etc/leasehold.hcl"), "-bootstrap-expect=1", "-bootstrap-root-token=root-of-n1",
		"-listener-address="+api, "-api-addr=https://"+api, "-listener-cluster-address="+peers, "-cluster-addr="+peers,
		"-gossip-address="+gossip, "-gossip-advertise-addr="+gossip, "-gossip-retry-join="+gossip,
		"-storage-snapshot-dir="+s.path("backups"),
		"-listener-x-forwarded-for-client-addr", "-listener-x-forwarded-for-authorized-addrs=10.0.0.9")
	s.url = node.awaitURL()
	s.env = []string{"VAULT_ADDR=" + s.url, "VAULT_TLS_SERVER_NAME=localhost", "VAULT_CACERT=etc/tls/ca.pem", "VAULT_TOKEN=root-of-n1"}
	if !harness.Poll(func() bool { return s.start("token", "lookup").awaitEnd() == 0 }) {
		t.Fatalf("the node does not serve:\n%s", node.output())
	}
	return s
}

func (s *staleSite) path(name string) string { return filepath.Join(s.dir, name) }

func (s *staleSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *staleSite) start(args ...string) *process {
	cmd := leaseholdCommand(s.env, args...)
	cmd.Dir = s.dir
	return startProcess(s.t, cmd)
}

func (s *staleSite) expect(code int, pattern string, args ...string) {
	s.t.Helper()
	p := s.start(args...)
	if got := p.awaitEnd(); got != code {
		s.t.Fatalf("%q: exit code = %d, want %d\n%s", args, got, code, p.output())
	}
	if !regexp.MustCompile("(?s)" + pattern).MatchString(p.output()) {
		s.t.Fatalf("%q: got\n%s\nwant a match of %q", args, p.output(), pattern)
	}
}

func TestClusterAddFollowsTheRunningMembers(t *testing.T) {
	t.Parallel()
	s := newStaleSite(t)
	s.check(os.WriteFile(s.path("cluster/n2/seal.key"), []byte(key(1)), 0o600))
	s.expect(0, `the members have storage.snapshot_dir.*do not start`, "cluster", "add", "n3=127.0.0.3")
	text, err := os.ReadFile(s.path("cluster/n3/leasehold.hcl"))
	s.check(err)
	if !regexp.MustCompile(`(?s)addrs = \["10.0.0.9/32"\].*retry_join += \["[\d.]+:8301"\]`).Match(text) {
		t.Errorf("got\n%s\nwant the proxy, and one member to join", text)
	}
	s.expect(0, "nothing was changed", "cluster", "add", "n3=127.0.0.3")
	s.expect(0, "cluster/n2 was out of date", "cluster", "add", "n2=127.0.0.2")
	chain, err := cert.ReadBundle(s.path("cluster/n3/tls/node.pem"))
	s.check(err)
	s.check(chain[0].VerifyHostname("balancer"))

	s.check(os.RemoveAll(s.path("cluster/n3")))
	s.check(os.RemoveAll(s.path("cluster/n2")))
	s.check(os.WriteFile(s.path("cluster/n1/seal.key"), []byte(key(1)), 0o600))
	s.check(os.WriteFile(s.path("cluster/n1/gossip/gossip.key"), []byte(key(1)), 0o600))
	s.expect(1, "members use the seal key.*members use the gossip key", "cluster", "add", "n4=127.0.0.4")
}

func TestClusterRenewFollowsTheRunningMembers(t *testing.T) {
	t.Parallel()
	s := newStaleSite(t)
	s.expect(0, "", "tls", "ca", "create")
	s.expect(1, "n1 does not trust this CA: ", "cluster", "renew", "-ca=ca.pem", "-ca-key=ca-key.pem")
	s.check(os.RemoveAll(s.path("cluster/n1")))
	s.expect(0, `n1/tls/node.pem +for balancer.*n2 is not a member`, "cluster", "renew")
	s.expect(0, "^replaced", "tls", "cert", "install", "cluster/n1/tls/node.pem", "etc/tls/node.pem")
}
