//go:build system

package process

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// smallDisk moves the data of a stopped node to a small file system.
func (c *cluster) smallDisk(node int) {
	c.t.Helper()
	data := c.file(node, "data")
	kept := data + ".kept"
	if err := os.Rename(data, kept); err != nil {
		c.t.Fatal(err)
	}
	harness.SmallDisk(c.t, data, "40m") // beside its journal of 8 MiB, a node needs 16 MiB free to recover
	// The file system must not be in use when it is unmounted. The node may be down already.
	c.t.Cleanup(func() { _, _ = c.Script("kill", fmt.Sprint(node)) })
	if out, err := exec.Command("cp", "-a", kept+"/.", data).CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}
}

// fill fills a node's disk. The function that it returns frees the space again.
func (c *cluster) fill(node int) (empty func()) {
	c.t.Helper()
	path := filepath.Join(c.file(node, "data"), "filler")
	f, err := os.Create(path)
	if err != nil {
		c.t.Fatal(err)
	}
	defer f.Close()

	for _, size := range []int{1 << 20, 4 << 10, 1} {
		for block := make([]byte, size); err == nil; {
			_, err = f.Write(block)
		}
		if !errors.Is(err, syscall.ENOSPC) {
			c.t.Fatal(err)
		}
		err = nil
	}
	if _, err := f.Seek(0, io.SeekEnd); err != nil {
		c.t.Fatal(err)
	}

	return func() {
		if err := os.Remove(path); err != nil {
			c.t.Fatal(err)
		}
	}
}

// TestFullDisk fills the disk of a follower, and then that of the leader. The cluster continues, no acknowledged write is lost,
// the node logs the reason, and it recovers as soon as there is space. (L11)
func TestFullDisk(t *testing.T) {
	t.Parallel()
	c := startWithDefaults(t, 3)
	c.mount("slots")

	node := c.others(c.leader())[0]
	c.script("stop", fmt.Sprint(node))
	c.smallDisk(node)
	c.script("start", fmt.Sprint(node))
	c.awaitSameState(1, 2, 3)
	for _, name := range []string{"ballast", "raft.journal"} {
		eventually(t, "the node has created its "+name, func() bool {
			_, err := os.Stat(filepath.Join(c.file(node, "data"), name))
			return err == nil
		})
	}

	var ids []string
	// Each lease has several kilobytes, so that the log needs new pages.
	body := `{"ttl":"1h","keep_data":true,"data":{"k":"` + strings.Repeat("x", 4000) + `"}}`
	write := func(at int) {
		t.Helper()
		for range 60 {
			var r reply
			taken := harness.Poll(func() bool {
				r = c.send(at, "POST", "slots/a", body)
				return r.status == 200
			})
			if !taken {
				t.Fatalf("writes are not taken: got %v", r)
			}
			ids = append(ids, r.field("lease_id"))
		}
	}

	empty := c.fill(node)
	write(c.others(node)[0])
	eventually(t, "the log says what is wrong", func() bool { return strings.Contains(c.log(node), "no space left on device") })
	empty()
	c.awaitCaughtUp(node)

	c.moveLeadership(node) // it is passed over until it has noticed that there is space
	empty = c.fill(node)
	write(c.others(node)[0])
	eventually(t, "another node leads than the one with the full disk", func() bool { return c.leader() != node })
	empty()
	c.awaitCaughtUp(node)

	for i, id := range ids {
		if r := c.lookup(i%3+1, id); r.status != 200 {
			t.Fatalf("an acknowledged lease is lost: node %d says %v of %s", i%3+1, r, id)
		}
	}
}

// awaitCaughtUp waits for a node whose disk has space again, and starts it if it exited.
func (c *cluster) awaitCaughtUp(node int) {
	c.t.Helper()
	if c.pid(node) == 0 {
		c.script("start", fmt.Sprint(node))
	}
	c.awaitSameState(1, 2, 3)
}
