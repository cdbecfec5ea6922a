//go:build integration

package siteloss

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/leasehold/leasehold/test/harness"
)

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("got\n%s\nwant in it %q", text, part)
		}
	}
}

func (c *cluster) storeSecret() {
	c.succeeds("secrets", "enable", "kv")
	c.succeeds("write", "kv/canary", "value=only-in-the-backup")
}

func (c *cluster) wantSecret() {
	c.t.Helper()
	wantIn(c.t, c.succeeds("read", "kv/canary"), "only-in-the-backup")
}

// A cluster moves from a key file to sources, replaces its key, loses everything including its KMS key, and is recovered.
func TestFromAKeyFileToTheLossOfEverything(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(3)
	keyFile := filepath.Join(c.dir, "seal.key")
	c.succeeds("operator", "seal-key", "generate", keyFile)
	c.configure(block(`seal "static"`, "key_file", keyFile))
	c.start(c.nodes...)
	c.initialize()
	c.storeSecret()
	c.fails("key file", "operator", "seal-key", "replace")

	c.configure(c.transitBlock)
	wantIn(t, c.succeeds("operator", "seal-key", "wrap"), "No member reads a key file", "there is no offline key")
	keptFile := keyFile + ".kept"
	must(t, os.Rename(keyFile, keptFile))
	c.configure(strings.Replace(c.kmsBlock, "alias/leasehold", "alias/typo", 1), c.ageBlock)
	c.fails("no source was removed", "operator", "seal-key", "wrap")
	wantIn(t, c.succeeds("operator", "members"), "would not get its seal key", "alias/typo")
	c.configure(c.kmsBlock, c.ageBlock)
	wantIn(t, c.succeeds("operator", "seal-key", "wrap"), "transit", "still opens earlier backups")
	c.transit.Revoked.Store(true)

	old := c.keyStatus()
	oldBackup := c.awaitBackup(func(b listed) bool {
		return strings.Contains(c.succeeds(snapshot("inspect", b.Address, "-config="+c.nodes[0].config())...), "age age1")
	})
	wantIn(t, c.succeeds("operator", "seal-key", "replace"), "now has the hash")
	now := c.keyStatus()
	for _, m := range now.Members {
		if now.Hash == old.Hash {
			t.Fatalf("after the replacement of %s: the hash is still %s, want another", old.Key, now.Hash)
		}
		if len(m.Keys) != 1 || m.Keys[0] != now.Key {
			t.Fatalf("after the replacement of %s: a member has the keys %v, want only %s: %+v", old.Key, m.Keys, now.Key, now)
		}
		if !m.Wrapped {
			t.Fatalf("after the replacement of %s: a member's key is not wrapped: %+v", old.Key, now)
		}
	}
	c.awaitBackup(func(b listed) bool { return b.SealKey == now.Key })
	c.fails("snapshot prepare", snapshot("restore", "-yes", "-config="+c.nodes[0].config(), oldBackup.Address)...)
	wantIn(t, c.succeeds("operator", "seal-key", "add", keptFile, "-config="+c.nodes[0].config()), old.Key, "seal-keys.json")

	c.nodes[1].kill()
	c.start(c.nodes[1])
	c.awaitServing()
	c.nodes[2].kill()
	must(t, os.RemoveAll(c.nodes[2].data())) // with its wrapped keys
	c.start(c.nodes[2])
	c.awaitServing()
	c.succeeds("operator", "generate-root", "-config="+c.nodes[2].config())
	for _, key := range c.store.Keys() {
		if strings.Contains(string(c.store.Get(key)), "canary") {
			t.Errorf("%s is not encrypted", key)
		}
	}

	c.lose()
	c.kms.DeleteKeys()
	c.kms.MoveAlias()
	first := "-config=" + c.nodes[0].config()
	c.fails("-identity", snapshot("prepare", first, "-hash="+now.Hash)...)
	c.fails("64 hex digits", snapshot("prepare", first, "-hash="+now.Key, "-identity="+c.identity)...)
	c.fails("the hash is that of "+old.Key, snapshot("prepare", first, "-hash="+old.Hash, "-identity="+c.identity)...)
	c.fails("forged", snapshot("prepare", first, "-hash="+now.Key+old.Hash[8:], "-identity="+c.identity)...)
	c.prepare("-hash="+now.Hash, "-identity="+c.identity)
	c.start(c.nodes...)
	c.awaitFormed()
	c.recover()
	c.wantSecret()
	wantIn(t, c.succeeds("status"), "Held")
	c.fails("holds data", snapshot("recover", first)...)
	before := len(c.store.Keys())
	c.succeeds(snapshot("release", "-yes", "-extend")...)
	own := c.awaitBackup(func(b listed) bool { return b.StorageID != oldBackup.StorageID })
	if after := len(c.store.Keys()); after <= before {
		t.Errorf("the store has %d objects, and had %d", after, before)
	}
	c.fails("several clusters", snapshot("inspect", first)...)
	c.fails("several clusters", snapshot("restore", "-yes", first, "-cluster=leasehold")...)
	wantIn(t, c.succeeds(snapshot("restore", "-yes", first, "-cluster="+own.StorageID)...), own.Address, "restored and held")
}

// A new cluster needs no key file at all. Its backup is tried in a drill, from a local file, by a node that has only a key file.
func TestANewClusterWithSourcesAndADrill(t *testing.T) {
	t.Parallel()
	o := newOutside(t)
	c := o.machines(3)
	c.configure(o.kmsBlock, o.ageBlock)
	c.start(c.nodes...)
	c.initialize()
	if keys := o.store.Keys(); len(keys) > 0 {
		t.Errorf("an empty cluster has uploaded %v", keys)
	}
	c.storeSecret()
	harness.Eventually(t, "the verified backup counts", func() bool {
		return strings.Contains(c.succeeds("operator", "members", "-format=json"), `"last_backup"`)
	})
	if len(o.store.Keys()) == 0 {
		t.Error("a backup counts that is not in the store")
	}
	file := filepath.Join(o.dir, "backup.snap")
	c.succeeds(snapshot("save", file)...)
	wantIn(t, c.succeeds(snapshot("inspect", file)...), "awskms alias/leasehold")

	wrong, err := age.GenerateX25519Identity()
	must(t, err)
	wrongFile := filepath.Join(o.dir, "wrong.key")
	must(t, os.WriteFile(wrongFile, []byte(wrong.String()), 0o600))
	c.fails("is not the secret key", // although KMS works
		snapshot("prepare", file, "-config="+c.nodes[0].config(), "-hash="+c.keyStatus().Hash, "-identity="+wrongFile)...)

	drill := o.machines(1)
	drill.configure(block(`seal "static"`, "key_file", filepath.Join(o.dir, "drill.key")))
	drill.prepare(file, "-hash="+c.keyStatus().Hash, "-identity="+o.identity)
	drill.start(drill.nodes...)
	drill.awaitFormed()
	drill.recover(file, "-drill")
	drill.wantSecret()
	wantIn(t, drill.succeeds("status"), "Drill")
}

// Later backups must not need the hash of the key that the new node has made up.
func TestARecoveryKeepsTheKeyOfTheBackup(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(1)
	c.every = "1s"
	c.configure(c.kmsBlock)
	c.start(c.nodes...)
	c.initialize()

	c.succeeds("secrets", "enable", "lease")
	first := c.awaitBackup(func(listed) bool { return true })
	c.storeSecret()
	c.succeeds("write", "lease/after-the-secret", "ttl=1h") // a list shows only how many leases a backup has
	c.awaitBackup(func(b listed) bool { return b.Leases > first.Leases })
	hash := c.keyStatus().Hash

	c.lose()
	c.start(c.nodes...)
	c.initialize()
	c.prepare("-hash=" + hash)

	c.nodes[0].kill()
	c.start(c.nodes...)
	c.awaitServing()
	c.recover()
	c.wantSecret()
	if got := c.keyStatus().Hash; got != hash {
		t.Errorf("the cluster has the hash %s, want %s", got, hash)
	}
}

func TestANodeWaitsForItsSourceAndSaysWhy(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(1)
	c.configure(c.transitBlock)
	c.start(c.nodes...)
	c.initialize()
	c.transit.Revoked.Store(true)
	c.storeSecret()
	c.nodes[0].kill()
	c.start(c.nodes...)
	harness.Eventually(t, "the node names the cause", func() bool { return strings.Contains(c.nodes[0].log(), "403: permission denied") })
	c.transit.Revoked.Store(false)
	c.awaitServing()
	c.wantSecret()
}

func TestABackupThatDoesNotFitIsRefusedWithItsSize(t *testing.T) {
	t.Parallel()
	c := newOutside(t).machines(1)
	c.configure(c.kmsBlock)
	c.start(c.nodes...)
	c.initialize()

	c.succeeds("secrets", "enable", "kv")
	for i := range 200 {
		_, err := c.client(c.nodes[0]).Write(t.Context(), "kv/"+strings.Repeat("k", i+1), map[string]string{"v": strings.Repeat("x", 200<<10)})
		must(t, err)
	}

	file := filepath.Join(c.dir, "backup.snap")
	c.succeeds(snapshot("save", file)...)
	hash := c.keyStatus().Hash

	c.lose()
	c.more = `memory_limit = "128MiB"`
	c.configure(c.kmsBlock)
	c.prepare(file, "-hash="+hash)
	c.start(c.nodes...)
	c.awaitFormed()

	c.fails("this needs about 97 MiB more", snapshot("recover", file, "-config="+c.nodes[0].config())...)
}
