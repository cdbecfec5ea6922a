//go:build system

package process

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/internal/seal"
)

// sealKeyChange is a cluster under load whose seal key is replaced.
type sealKeyChange struct {
	*cluster
	l         *load
	old, anew *seal.StaticKey
	secrets   map[string]string // expected text in the response, by GET path
	login     string
}

// TestTheSealKeyIsReplaced kills a leader in each step while clients write. Afterwards the old key opens neither the data on the
// disks nor a new snapshot, but an old snapshot still needs it. All leases and stored values still work.
func TestTheSealKeyIsReplaced(t *testing.T) {
	t.Parallel()
	c := &sealKeyChange{cluster: start(t, 3)}
	c.l = c.startLoad(3)
	c.plant()
	before := c.save("before.snap")
	c.old = c.keyFile()[0]
	var err error
	if c.anew, err = seal.NewStaticKey(bytes.NewReader([]byte(strings.Repeat("a new seal key! ", 2)))); err != nil {
		t.Fatal(err)
	}

	c.distributeKeys(c.old, c.anew)
	c.loseLeader()
	c.must(409, 1, "POST", "sys/seal-key/finish", "")
	c.must(200, 2, "POST", "sys/seal-key/use", `{"key":"`+c.anew.ID()+`"}`)
	c.loseLeader()
	eventually(t, "the change is ready", func() bool { return c.status().State == "ready" })
	c.startWithOneKey()
	c.loseLeader()
	switch stdout, stderr, code := c.CLI("operator", "seal-key", "finish"); {
	case code != 0:
		t.Fatalf("finish: exit code = %d, want 0: %s%s", code, stdout, stderr)
	case !strings.Contains(stdout, "finished"):
		t.Fatalf("finish: got %s%s, want that it is finished", stdout, stderr)
	}
	c.loseLeader()
	c.distributeKeys(c.anew)
	for node := range c.Nodes {
		c.script("stop", strconv.Itoa(node+1))
		c.script("start", strconv.Itoa(node+1))
		c.l.awaitMore(t)
	}
	c.l.end(t)
	c.checkAll()
	c.snapshots(before, c.save("after.snap"))
	c.checkAll()
	c.script("down")
	for node := range c.Nodes {
		c.checkNoOldKeyring(node + 1)
	}
}

// plant stores something with each engine that encrypts its data.
func (c *sealKeyChange) plant() {
	c.must(204, 1, "POST", "sys/mounts/kv", `{"type":"kv"}`)
	c.must(204, 1, "POST", "kv/app", `{"password":"kept by kv"}`)
	c.must(204, 1, "POST", "sys/auth/userpass", `{"type":"userpass"}`)
	c.must(204, 1, "POST", "auth/userpass/users/ann", `{"password":"correct-horse"}`)
	c.mount("locks")
	id := c.issue(1, "locks/a", `{"ttl":"1h","keep_data":true,"data":{"kept":"with the lease"}}`)
	c.login = c.must(200, 1, "POST", "auth/token/create", `{"ttl":"1h"}`).field("auth.client_token")
	c.secrets = map[string]string{"kv/app": "kept by kv", "sys/leases/lookup?lease_id=" + id: "with the lease"}
}

// checkAll checks on every node that everything is still there.
func (c *sealKeyChange) checkAll() {
	c.t.Helper()
	for node := range c.Nodes {
		for path, want := range c.secrets {
			if path, id, leased := strings.Cut(path, "?lease_id="); leased {
				if r := c.must(200, node+1, "PUT", path, `{"lease_id":"`+id+`"}`); !strings.Contains(r.body, want) {
					c.t.Errorf("node %d: %s: got %v, want %q in it", node+1, path, r, want)
				}
			} else if r := c.must(200, node+1, "GET", path, ""); !strings.Contains(r.body, want) {
				c.t.Errorf("node %d: %s: got %v, want %q in it", node+1, path, r, want)
			}
		}
		c.must(200, node+1, "POST", "auth/userpass/login/ann", `{"password":"correct-horse"}`)
		if r := c.send(node+1, "GET", "auth/token/lookup-self", "", header("X-Vault-Token", c.login)); r.status != 200 {
			c.t.Errorf("node %d: a token from before: %v", node+1, r)
		}
	}
}

func (c *sealKeyChange) keyFile() seal.StaticKeys {
	c.t.Helper()
	keys, _, err := seal.LoadKeyFile(filepath.Join(c.Dir, "seal.key"))
	if err != nil {
		c.t.Fatal(err)
	}
	return keys
}

func (c *sealKeyChange) write(keys ...*seal.StaticKey) {
	c.t.Helper()
	text := ""
	for _, key := range keys {
		text += key.Encode().Reveal() + "\n"
	}
	if err := os.WriteFile(filepath.Join(c.Dir, "seal.key"), []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// distributeKeys writes the keys to the nodes' key file and lets the nodes read it again.
func (c *sealKeyChange) distributeKeys(keys ...*seal.StaticKey) {
	c.t.Helper()
	c.write(keys...)
	for node := range c.Nodes {
		if err := syscall.Kill(c.pid(node+1), syscall.SIGHUP); err != nil {
			c.t.Fatal(err)
		}
	}
	eventually(c.t, fmt.Sprintf("all members have %d keys", len(keys)), func() bool {
		members := c.status().Members
		return len(members) == 3 && !slices.ContainsFunc(members, func(m client.SealKeyMember) bool { return len(m.Keys) != len(keys) })
	})
}

func (c *sealKeyChange) status() client.SealKeyStatus {
	var response client.Envelope[client.SealKeyStatus]
	if r := c.send(1, "GET", "sys/seal-key", ""); r.status == 200 {
		decode(c.t, r.body, &response)
	}
	return response.Data
}

// loseLeader kills the leader, and starts it again when another node serves.
func (c *sealKeyChange) loseLeader() {
	c.t.Helper()
	leader := c.leader()
	c.script("kill", strconv.Itoa(leader))
	c.l.awaitMore(c.t)
	c.script("start", strconv.Itoa(leader))
	eventually(c.t, "the node serves again", func() bool { return c.send(leader, "GET", "auth/token/lookup-self", "").status == 200 })
}

// startWithOneKey: as soon as the new key is in use, a node needs only that one. A node that has only the old key does not start,
// and names the missing key.
func (c *sealKeyChange) startWithOneKey() {
	c.t.Helper()
	node := c.others(c.leader())[0]
	restart := func(key *seal.StaticKey) {
		c.script("stop", strconv.Itoa(node))
		c.write(key)
	}
	restart(c.old)
	c.refused("needs the seal key with fingerprint "+c.anew.ID()+", but the key file has "+c.old.ID(), "start", strconv.Itoa(node))
	restart(c.anew)
	c.script("start", strconv.Itoa(node))
	c.write(c.old, c.anew)
	eventually(c.t, "the node serves with the new key alone", func() bool { return c.send(node, "GET", "kv/app", "").status == 200 })
}

// save saves a snapshot.
func (c *sealKeyChange) save(name string) (file string) {
	c.t.Helper()
	file = filepath.Join(c.t.TempDir(), name)
	if _, stderr, code := c.CLI("operator", "raft", "snapshot", "save", file); code != 0 {
		c.t.Fatal(stderr)
	}
	return file
}

// snapshots checks that each snapshot opens only with the key of its time. The old one can be restored by an operator who still
// has its key; afterwards its data is encrypted with the new key.
func (c *sealKeyChange) snapshots(before, after string) {
	c.t.Helper()
	for file, key := range map[string]*seal.StaticKey{before: c.old, after: c.anew} {
		data, err := os.ReadFile(file)
		if err != nil {
			c.t.Fatal(err)
		}
		archive, err := snapshot.Read(bytes.NewReader(data), 1<<30, nil)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, k := range []*seal.StaticKey{c.old, c.anew} {
			if err := archive.Verify(seal.StaticKeys{k}); (err == nil) != (k == key) {
				c.t.Errorf("%s with %v: got %v; its key is %v", file, k, err, key)
			}
		}
	}

	switch _, stderr, code := c.CLI("operator", "raft", "snapshot", "restore", before); {
	case code == 0:
		c.t.Errorf("an old snapshot without its key: exit code = 0, want a failure: %s", stderr)
	case !strings.Contains(stderr, c.old.ID()):
		c.t.Errorf("an old snapshot without its key: got %s, want it to name the key %s", stderr, c.old.ID())
	}

	c.distributeKeys(c.anew, c.old)
	if _, stderr, code := c.CLI("operator", "raft", "snapshot", "restore", before); code != 0 {
		c.t.Fatal(stderr)
	}
	eventually(c.t, "what was restored is under the new key", func() bool {
		s := c.status()
		return s.Key == c.anew.ID() && s.State == "ready"
	})
	c.distributeKeys(c.anew)
}

// checkNoOldKeyring searches the stored data of a node for keyrings that the old key opens.
func (c *sealKeyChange) checkNoOldKeyring(node int) {
	c.t.Helper()
	id, err := hex.DecodeString(c.old.ID())
	if err != nil {
		c.t.Fatal(err)
	}

	wrapped, found := append([]byte("LHKR\x01"), id...), 0
	look := func(where string, data []byte) {
		found += bytes.Count(data, []byte("LHKR\x01"))
		if bytes.Contains(data, wrapped) {
			c.t.Errorf("node %d: %s has a keyring that the old key opens", node, where)
		}
	}

	data := c.file(node, "data")
	err = filepath.WalkDir(filepath.Join(data, "snapshots"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		look(path, text)
		return err
	})
	if err != nil {
		c.t.Errorf("node %d: read its snapshots: %v", node, err)
	} else if found == 0 {
		c.t.Errorf("node %d: no keyring in its snapshots, want at least one", node)
	}

	file, err := os.ReadFile(filepath.Join(data, "raft.db"))
	if err != nil {
		c.t.Fatal(err)
	}
	look("the file of its log", file)

	store, err := raftboltdb.NewBoltStore(filepath.Join(data, "raft.db"))
	if err != nil {
		c.t.Fatal(err)
	}
	defer store.Close()
	first, _ := store.FirstIndex()
	last, _ := store.LastIndex()
	for i := first; i <= last; i++ {
		var entry raft.Log
		if err := store.GetLog(i, &entry); err != nil {
			c.t.Fatal(err)
		}
		look(fmt.Sprintf("entry %d of its log", i), entry.Data)
	}
}
