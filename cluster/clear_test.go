package cluster_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/seal"
)

// sealedBy returns text in the form that the state sees after encryption with a data key of that version.
func sealedBy(version uint32, text string) []byte {
	return append(append(binary.BigEndian.AppendUint32([]byte{1}, version), make([]byte, 28)...), text...)
}

// TestWhatAReplacedSealKeyOpensLeavesTheDisk: when everything is re-encrypted, no member has the old keyring, or data that it can
// decrypt, in its log or its snapshots. No member needs them either: members restart, and one that lost its disk returns.
func TestWhatAReplacedSealKeyOpensLeavesTheDisk(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{Disk: true})
		old, secret := []byte("wrapped"), []byte("a password that is still in force")
		do := func(cmd fsm.Command) {
			t.Helper()
			if _, err := c.WaitLeader().Propose(t.Context(), cmd); err != nil {
				t.Fatal(err)
			}
		}

		entry := sealedBy(1, string(secret))
		do(&command.PutEntry{MountId: "m-token", Key: "config", Value: entry})
		do(&command.UseSealKey{Seen: old, Keyring: []byte("under another key"), DataKey: 2})
		anew := sealedBy(2, "what nobody can read")
		do(&command.Reseal{
			Values: []*command.Resealed{
				{Kind: uint32(fsm.SealedEntry), Id: "m-token", Key: "config", Seen: []byte(seal.Mark(entry)), Value: anew},
			},
		})

		c.Wait("all disks are cleared", func() bool {
			members, err := c.WaitLeader().AskMembers(t.Context())
			change := seen(c.WaitLeader(), (*fsm.View).Cluster).SealChange
			for _, m := range members {
				if m.Cleared == 0 || m.Cleared != change.Clear {
					return false
				}
			}
			return err == nil
		})

		for _, id := range []string{"n1", "n2", "n3"} {
			c.Stop(id)
			for _, found := range onDisk(t, filepath.Join(c.Dir(), id), old, secret) {
				t.Errorf("%s still has it: %s", id, found)
			}
		}

		for _, id := range []string{"n1", "n2", "n3"} {
			c.Restart(id)
		}
		c.WaitLeader()
		for _, id := range []string{"n1", "n2", "n3"} { // not even in free pages of its file
			file, err := os.ReadFile(filepath.Join(c.Dir(), id, "raft.db"))
			if err != nil {
				t.Errorf("read the log of %s after a restart: %v", id, err)
			}
			if bytes.Contains(file, old) {
				t.Errorf("%s still has the old keyring in the file of its log, after a restart", id)
			}
			if bytes.Contains(file, secret) {
				t.Errorf("%s still has the secret in the file of its log, after a restart", id)
			}
		}

		c.Stop("n2")
		c.Wipe("n2")
		c.Restart("n2")
		c.Wait("the member that lost its disk has all", func() bool {
			return bytes.Equal(seen(c.Node("n2"), func(v *fsm.View) []byte { value, _ := v.Entry("m-token", "config"); return value }),
				anew)
		})
	})
}

// onDisk returns the places in a data directory, log entries and snapshots, that contain one of the texts.
func onDisk(t *testing.T, dir string, texts ...[]byte) (found []string) {
	t.Helper()
	look := func(where string, data []byte) {
		for _, text := range texts {
			if bytes.Contains(data, text) {
				found = append(found, where)
			}
		}
	}

	err := filepath.WalkDir(filepath.Join(dir, "snapshots"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		look(path, data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	store, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()

	first, err1 := store.FirstIndex()
	last, err2 := store.LastIndex()
	switch {
	case err1 != nil:
		t.Fatalf("first index of the log of %s: %v", dir, err1)
	case err2 != nil:
		t.Fatalf("last index of the log of %s: %v", dir, err2)
	case last == 0:
		t.Fatalf("last index of the log of %s = 0, want entries", dir)
	}

	for i := first; i <= last; i++ {
		var entry raft.Log
		if err := store.GetLog(i, &entry); err != nil {
			t.Fatal(err)
		}
		look(fmt.Sprintf("entry %d", i), entry.Data)
	}

	return found
}
