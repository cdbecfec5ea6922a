//go:build integration

package siteloss

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// shell runs a script beside the offline key, and returns all its output.
func (o *outside) shell(script string) string {
	o.t.Helper()
	binary, err := filepath.Abs(command().Path)
	must(o.t, err)
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", `leasehold() { "$0" "$@"; }`+"\n"+script, binary)
	cmd.Dir, cmd.Env = o.dir, command().Env
	out, err := cmd.CombinedOutput()
	if err != nil {
		o.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// install gives the machines their folders of "cluster create", with paths and ports of the test.
func (c *cluster) install(dir string) {
	var addresses []string
	for _, n := range c.nodes {
		host := filepath.Base(n.dir) + ".example.com"
		addresses = append(addresses, host+":8200", n.api, host+":8201", n.peer, host+":8301", n.gossip)
	}
	for _, n := range c.nodes {
		folder := filepath.Join(c.dir, dir, filepath.Base(n.dir))
		text, err := os.ReadFile(filepath.Join(folder, "leasehold.hcl"))
		must(c.t, err)
		local := strings.NewReplacer(append(addresses, "0.0.0.0:8200", n.api, "0.0.0.0:8201", n.peer, "0.0.0.0:8301", n.gossip,
			"/etc/leasehold", folder, "/var/lib/leasehold", n.data(), "/var/backups/leasehold", filepath.Join(n.dir, "snapshots"))...)
		must(c.t, os.WriteFile(n.config(), []byte(local.Replace(string(text))), 0o600))
	}
}

func TestRecoveryByTheManual(t *testing.T) {
	t.Parallel()
	o := newOutside(t)
	old := o.machines(1)
	old.configure(o.kmsBlock, o.ageBlock)
	old.start(old.nodes...)
	old.initialize()
	old.storeSecret()
	hash := old.keyStatus().Hash
	old.succeeds(snapshot("save", filepath.Join(old.nodes[0].dir, "snapshots", "last.snap"))...)
	old.nodes[0].kill()
	must(t, os.Rename(filepath.Join(old.nodes[0].dir, "snapshots"), filepath.Join(o.dir, "backups")))

	c := o.machines(3)
	page, err := os.ReadFile("../../docs/operate/site-loss.md")
	must(t, err)
	fill := strings.NewReplacer("0a1b2c3d…", hash, "n1.example.com:8200", c.nodes[0].api, "TOKEN=…", "TOKEN="+old.token)
	blocks := regexp.MustCompile("(?s)run by "+t.Name()+" -->\\s*```text\n(.*?)```").FindAllStringSubmatch(fill.Replace(string(page)), -1)
	create, prepare, recovery, release := blocks[0][1], blocks[1][1], blocks[2][1], blocks[3][1]
	o.shell(strings.TrimSpace(create) + " -cluster-name=renamed") // the old name is not among the three things
	o.shell(prepare)
	must(t, os.WriteFile(filepath.Join(o.dir, "kms.hcl"), []byte(o.kmsBlock), 0o600))
	for _, source := range []string{"-config=kms.hcl", "-seal-key-file=new/n2/seal.key"} {
		wantIn(t, o.shell(strings.Replace(prepare, "-identity=offline.key", source, 1)), "The seal key "+hash[:8])
	}
	unused := strings.Fields(o.shell("leasehold operator seal-key generate new/n1/seal.key 2>/dev/null"))[1]
	c.install("new")
	c.start(c.nodes...)
	harness.Eventually(t, "a node leads", func() bool {
		return strings.Contains(c.nodes[0].log()+c.nodes[1].log()+c.nodes[2].log(), "msg=leading")
	})
	wantIn(t, o.shell(recovery+release+"leasehold read kv/canary; leasehold operator seal-key status"),
		"restored and held", "Root Token", "Released the hold", "only-in-the-backup", hash, "will open no new backup",
		"seal-key remove "+unused)
}

// collectAudit enables an audit device whose collector is lost with the site.
func (c *cluster) collectAudit() (lose func() error) {
	collector, err := net.Listen("unix", filepath.Join(c.dir, "audit"))
	must(c.t, err)
	go func() {
		for conn, err := collector.Accept(); err == nil; conn, err = collector.Accept() {
			go io.Copy(io.Discard, conn)
		}
	}()
	c.succeeds("audit", "enable", "socket", "socket_type=unix", "address="+collector.Addr().String())
	return collector.Close
}

// As in a container, the commands have only variables and standard input, and no temporary directory. The new node has initialized itself
// with a key of its own, and saves to the volume that has the backups.
func TestRecoveryInsideANode(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(1)
	n, keyFile := c.nodes[0], filepath.Join(c.dir, "seal.key")
	backups, auditFile := filepath.Join(n.dir, "snapshots"), filepath.Join(n.dir, "audit.log")
	begin := func() {
		c.shell("rm -rf seal.key " + n.data() + "; leasehold operator seal-key generate seal.key")
		c.start(n)
		c.initialize()
	}
	c.upload = ""
	c.configure(block(`seal "static"`, "key_file", keyFile), c.ageBlock)
	begin()
	c.storeSecret()
	loseCollector, hash := c.collectAudit(), c.keyStatus().Hash
	c.succeeds("operator", "seal-key", "wrap") // so that the newest scheduled snapshot has the audit device too
	c.succeeds(snapshot("save", backups+"/last.snap")...)
	n.kill()
	must(t, loseCollector())
	begin()
	c.succeeds(snapshot("save", backups+"/empty.snap")...)

	inside := fmt.Sprintf("TMPDIR=/nonexistent VAULT_ADDR=http://%s LEASEHOLD_STORAGE__PATH=%s LEASEHOLD_STORAGE__SNAPSHOT_DIR=%s "+
		"LEASEHOLD_SEAL__KEY_FILE=%s leasehold operator raft snapshot ", n.api, n.data(), backups, keyFile)
	wantIn(t, c.shell(inside+"list"), "last.snap", "empty.snap")
	c.shell(inside + "prepare -identity=offline.key -output=- -hash=" + hash)
	wantIn(t, c.shell("mkdir own; cp "+backups+"/empty.snap own; ! "+inside+"recover own"), "only snapshots of the running cluster")
	c.shell("cat offline.key " + backups + "/last.snap | " + inside + "prepare -identity=- -output=- -hash=" + hash + " - >>seal.key")
	n.kill()
	c.start(n)
	c.awaitServing()
	wantIn(t, c.shell("! "+inside+"recover"), "can use none of the snapshot's audit devices", "-audit-file")
	wantIn(t, c.shell("! "+inside+"recover -audit-file=discard"), "absolute path")
	wantIn(t, c.shell("! "+inside+"recover -audit-file="+keyFile+"/log"), "cannot use the audit device recovery/")
	said := c.shell("cat " + backups + "/last.snap | " + inside + "recover -audit-file=" + auditFile + " -")
	wantIn(t, said, "restored and held", "replaces socket/")
	c.token = regexp.MustCompile(`Root Token: (\S+)`).FindStringSubmatch(said)[1]
	c.wantSecret()
	wantIn(t, c.shell("cat "+auditFile), "kv/canary")
}

func TestTheOfflineKeyOpensANodesOwnDisk(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(1)
	n := c.nodes[0]
	c.upload = ""
	c.configure(c.kmsBlock, c.ageBlock)
	c.start(n)
	c.initialize()
	c.storeSecret()
	hash := c.keyStatus().Hash
	n.kill()
	must(t, os.RemoveAll(filepath.Join(n.dir, "snapshots")))
	c.kms.DeleteKeys()
	c.configure(c.transitBlock, c.ageBlock)
	c.fails("does not have this hash", snapshot("prepare", "-hash="+hash[:8]+strings.Repeat("0", 56), "-identity="+c.identity, n.data())...)
	c.prepare("-hash="+hash, "-identity="+c.identity)
	c.start(n)
	c.awaitServing()
	c.wantSecret()
}
