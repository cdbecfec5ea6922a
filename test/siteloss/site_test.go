//go:build integration || faults

// Package siteloss tests backups in a bucket, sources of the seal key and recovery with real node processes and the command line.
// The store is gofakes3, and KMS and transit are stand-ins; all listen on loopback.
package siteloss

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/leasehold/leasehold/backup/bucket/buckettest"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
	"github.com/leasehold/leasehold/test/harness"
)

// outside is what outlives the machines.
type outside struct {
	t        *testing.T
	dir      string
	store    *buckettest.Server
	kms      *sourcetest.KMS
	transit  *sourcetest.Transit
	identity string // the file with the offline key

	// These are blocks of a node's configuration.
	upload, kmsBlock, transitBlock, ageBlock string
}

func newOutside(t *testing.T) *outside {
	o := &outside{t: t, dir: t.TempDir(), store: buckettest.New(), kms: sourcetest.NewKMS(), transit: sourcetest.NewTransit()}
	store, kms, transit := httptest.NewServer(o.store), httptest.NewServer(o.kms), httptest.NewServer(o.transit)
	t.Cleanup(func() { store.Close(); kms.Close(); transit.Close() })
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	o.identity = filepath.Join(o.dir, "offline.key")
	must(t, os.WriteFile(o.identity, []byte("# created by a test\r\n"+identity.String()+"\r\n"), 0o600))
	b, k, v := o.store.Config(store.URL), o.kms.Config(kms.URL), o.transit.Config(transit.URL)
	o.upload = block("snapshot_upload", "aws_s3_bucket", b.Bucket, "path_prefix", b.Prefix, "aws_s3_endpoint", b.Endpoint,
		"aws_s3_force_path_style", "true", "aws_access_key_id", b.AccessKey, "aws_secret_access_key", b.SecretKey)
	o.kmsBlock = block(`seal "awskms"`, "kms_key_id", k.KeyID, "region", k.Region, "endpoint", k.Endpoint,
		"access_key", k.AccessKey, "secret_key", k.SecretKey)
	o.transitBlock = block(`seal "transit"`, "address", v.Address, "token", v.Token, "key_name", v.KeyName)
	o.ageBlock = fmt.Sprintf("seal \"age\" {\n  recipients = [%q]\n}\n", identity.Recipient())
	return o
}

func block(head string, pairs ...string) string {
	text := head + " {\n"
	for i := 0; i < len(pairs); i += 2 {
		text += fmt.Sprintf("  %s = %q\n", pairs[i], pairs[i+1])
	}
	return text + "}\n"
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster has machines with certificates for their peer ports.
type cluster struct {
	*outside
	nodes []*node
	every string   // snapshot_every
	more  string   // settings outside of blocks
	env   []string // variables to add to the environment of the nodes
	token string
}

type node struct {
	dir, api, peer, gossip string
	files                  string // the settings for its certificate
	process                *exec.Cmd
}

func (n *node) config() string { return filepath.Join(n.dir, "leasehold.hcl") }
func (n *node) data() string   { return filepath.Join(n.dir, "data") }

func (n *node) log() string {
	text, _ := os.ReadFile(filepath.Join(n.dir, "log")) // it may not have started
	return string(text)
}

// machines returns a cluster that has neither a configuration nor data.
func (o *outside) machines(count int) *cluster {
	t := o.t
	c, pki, gossipKey := &cluster{outside: o, every: "1h", env: harness.Steady()}, certtest.New(t), make([]byte, 32)
	rand.Read(gossipKey)

	for i := range count {
		id := fmt.Sprint("n", i+1)
		n := &node{dir: filepath.Join(t.TempDir(), id),
			api: porttest.FreeAddr(t), peer: porttest.FreeAddr(t), gossip: porttest.FreeAddr(t)}
		must(t, os.Mkdir(n.dir, 0o700))
		must(t, os.WriteFile(filepath.Join(n.dir, "gossip.key"), []byte(base64.StdEncoding.EncodeToString(gossipKey)), 0o600))
		pki.Write(id, cert.Request{Node: id})
		n.files = block("cluster_tls", "ca_file", pki.Path("ca.pem"), "cert_file", pki.Path(id+".pem"), "key_file", pki.Path(id+"-key.pem"))
		c.nodes = append(c.nodes, n)
	}

	t.Cleanup(func() {
		for _, n := range c.nodes {
			if n.kill(); t.Failed() {
				lines := strings.Split(n.log(), "\n")
				t.Logf("%s:\n%s", n.dir, strings.Join(lines[max(len(lines)-25, 0):], "\n"))
			}
		}
	})
	return c
}

// configure writes the configuration of every node, with these blocks for the seal key.
func (c *cluster) configure(seal ...string) {
	var gossip []string
	for _, n := range c.nodes {
		gossip = append(gossip, n.gossip)
	}
	others, _ := json.Marshal(gossip) // never fails for this type
	for _, n := range c.nodes {
		text := fmt.Sprintf("node_id = %q\nbootstrap_expect = %d\nforward_hold = \"30s\"\n%s\n", filepath.Base(n.dir), len(c.nodes), c.more) +
			block(`listener "tcp"`, "address", n.api, "cluster_address", n.peer) + n.files +
			fmt.Sprintf("storage \"raft\" {\npath = %q\nsnapshot_dir = %q\nsnapshot_every = %q\n%s}\n",
				n.data(), filepath.Join(n.dir, "snapshots"), c.every, c.upload) +
			fmt.Sprintf("gossip {\naddress = %q\nkey_file = %q\nretry_join = %s\n}\n", n.gossip, filepath.Join(n.dir, "gossip.key"), others) +
			strings.Join(seal, "")
		must(c.t, os.WriteFile(n.config(), []byte(text), 0o600))
	}
}

func command(args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(os.Getenv("LEASEHOLD_BIN"), "../../bin/leasehold"), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=/nonexistent", "AWS_EC2_METADATA_DISABLED=true"}
	return cmd
}

// underUnit gives a command only the system calls that the package's systemd unit allows.
func underUnit(cmd *exec.Cmd) *exec.Cmd {
	filtered := exec.Command("../../scripts/under-unit.py", cmd.Args...)
	filtered.Env = cmd.Env
	return filtered
}

func (c *cluster) start(nodes ...*node) {
	for _, n := range nodes {
		log, err := os.OpenFile(filepath.Join(n.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		must(c.t, err)
		n.process = underUnit(command("server", "-config="+n.config()))
		n.process.Env, n.process.Stdout, n.process.Stderr = append(n.process.Env, c.env...), log, log
		must(c.t, n.process.Start())
		log.Close()
	}
}

func (n *node) kill() {
	if n.process != nil {
		_ = n.process.Process.Kill() // it may have ended
		_ = n.process.Wait()
		n.process = nil
	}
}

// lose kills all nodes, and deletes their data and their snapshots.
func (c *cluster) lose() {
	for _, n := range c.nodes {
		n.kill()
	}
	for _, n := range c.nodes {
		must(c.t, os.RemoveAll(n.data()))
		must(c.t, os.RemoveAll(filepath.Join(n.dir, "snapshots")))
	}
}

// run runs a command on a node, and returns its standard output, and that together with its standard error.
func (c *cluster) run(n *node, args ...string) (stdout, all string, err error) {
	cmd := command(args...)
	cmd.Env = append(cmd.Env, "VAULT_ADDR=http://"+n.api, "VAULT_TOKEN="+c.token)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	return out.String(), out.String() + errs.String(), err
}

// succeeds runs a command on the first node, and returns all its output.
func (c *cluster) succeeds(args ...string) string {
	c.t.Helper()
	_, all, err := c.run(c.nodes[0], args...)
	if err != nil {
		c.t.Fatalf("%v: %v\n%s", args, err, all)
	}
	return all
}

// fails runs a command on the first node, which must fail with a text.
func (c *cluster) fails(text string, args ...string) {
	c.t.Helper()
	if _, all, err := c.run(c.nodes[0], args...); err == nil || !strings.Contains(all, text) {
		c.t.Fatalf("%v: got %v\n%s\nwant a failure with %q", args, err, all, text)
	}
}

// decode runs a command on the last node, and decodes its result.
func (c *cluster) decode(into any, args ...string) {
	c.t.Helper()
	stdout, all, err := c.run(c.nodes[len(c.nodes)-1], append(args, "-format=json")...)
	if err != nil {
		c.t.Fatalf("%v: %v\n%s", args, err, all)
	}
	if err := json.Unmarshal([]byte(stdout), into); err != nil {
		c.t.Fatalf("%v: decode the output: %v\n%s", args, err, all)
	}
}

func snapshot(args ...string) []string {
	return append([]string{"operator", "raft", "snapshot"}, args...)
}

type rootToken struct {
	Token string `json:"root_token"`
}

func (c *cluster) initialize() {
	var made rootToken
	c.awaitFormed()
	c.decode(&made, "operator", "init")
	c.token = made.Token
	c.awaitServing()
}

func (c *cluster) awaitFormed() {
	harness.Eventually(c.t, "a cluster forms", func() bool {
		health, _, err := c.client(c.nodes[len(c.nodes)-1]).Health(c.t.Context())
		return err == nil && health.StorageID != ""
	})
}

// awaitServing waits until every node can check a token, for which it needs the seal key.
func (c *cluster) awaitServing() {
	c.t.Helper()
	for _, n := range c.nodes {
		harness.Eventually(c.t, n.api+" serves", func() bool {
			_, err := c.client(n).LookupSelf(c.t.Context())
			return err == nil
		})
	}
}

func (c *cluster) client(n *node) *client.Client {
	made, err := client.New(client.Config{Address: "http://" + n.api, Token: c.token})
	must(c.t, err)
	return made
}

func (c *cluster) keyStatus() (status client.SealKeyStatus) {
	c.t.Helper()
	c.decode(&status, "operator", "seal-key", "status")
	return status
}

// listed is a row of "snapshot list".
type listed struct {
	Address   string `json:"address"`
	StorageID string `json:"storage_id"`
	SealKey   string `json:"seal_key"`
	Leases    int    `json:"leases"`
}

// awaitBackup waits until the newest backup is as wanted.
func (c *cluster) awaitBackup(wanted func(listed) bool) (newest listed) {
	c.t.Helper()
	harness.Eventually(c.t, "a backup is uploaded", func() bool {
		var all []listed
		if c.decode(&all, snapshot("list", "-config="+c.nodes[0].config())...); len(all) > 0 {
			newest = all[len(all)-1]
		}
		return len(all) > 0 && wanted(newest)
	})
	return newest
}

// prepare is the first step of a recovery.
func (c *cluster) prepare(args ...string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.succeeds(snapshot(append([]string{"prepare", "-config=" + n.config()}, args...)...)...)
	}
}

// recover is the second step.
func (c *cluster) recover(args ...string) {
	c.t.Helper()
	var made rootToken
	c.decode(&made, snapshot(append([]string{"recover", "-config=" + c.nodes[len(c.nodes)-1].config()}, args...)...)...)
	c.token = made.Token
}
