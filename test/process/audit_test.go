//go:build system

package process

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/test/harness"
)

// recorded is a line of the audit log.
type recorded struct {
	Type      string
	Error     string
	Request   struct{ ID, Path, Remote_Address string }
	Event     struct{ Kind, Cause, Lease_ID string }
	Leasehold struct {
		Node, Via string
		Status    int
	}
}

// records reads the lines of several files, the oldest file first, and checks the hash chains.
func records(t *testing.T, files ...string) (list []recorded, text []byte) {
	t.Helper()
	for _, file := range files {
		one, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, one...)
	}
	if _, err := audit.Verify([]audit.Source{{Name: "all", Reader: bytes.NewReader(text)}}, ""); err != nil {
		t.Error(err)
	}
	for line := range bytes.Lines(text) {
		var r recorded
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		list = append(list, r)
	}
	return list, text
}

// TestT13_AuditOfThreeNodes: each call is recorded once, by the leader, with the node that forwarded it. SIGHUP makes all nodes
// open a new file. The hash chains continue across a rotation, a killed node and a change of leader. The log distinguishes leases
// that expired from those that somebody revoked, and it contains no secret. While its disk is full, no call is served, but
// leases still end. (T13)
func TestT13_AuditOfThreeNodes(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.mount("slots")
	disk := filepath.Join(t.TempDir(), "audit") // all nodes are on this machine and write to the same file
	harness.SmallDisk(t, disk, "2m")
	t.Cleanup(func() { _, _ = c.Script("down") }) // before the disk is unmounted
	file := filepath.Join(disk, "audit.log")
	c.must(204, 1, "PUT", "sys/audit/file", `{"type":"file","options":{"file_path":"`+file+`"}}`)

	secrets := canaries{}
	leader := c.leader()
	entry := c.others(leader)[0]
	byHand := c.must(200, entry, "POST", "slots/a", `{"ttl":"1h","data":{"password":"`+secrets.plant("data")+`"}}`)
	byClock := c.must(200, entry, "POST", "slots/b", `{"ttl":"2s"}`).field("lease_id")
	c.must(204, entry, "POST", "sys/leases/revoke", `{"sync":true,"lease_id":"`+byHand.field("lease_id")+`"}`)

	list, _ := records(t, file)
	found := 0
	for _, r := range list {
		if r.Request.ID == byHand.field("request_id") {
			found++
			if r.Leasehold.Node != fmt.Sprint("n", leader) {
				t.Errorf("recorded node = %q, want n%d", r.Leasehold.Node, leader)
			}
			if r.Leasehold.Via != fmt.Sprint("n", entry) {
				t.Errorf("recorded entry node = %q, want n%d", r.Leasehold.Via, entry)
			}
			if r.Request.Remote_Address != "127.0.0.1" {
				t.Errorf("recorded remote address = %q, want 127.0.0.1", r.Request.Remote_Address)
			}
		}
	}
	if found != 2 {
		t.Errorf("recorded %d times, want a request and an answer", found)
	}

	// Rotation: the nodes continue in a new file.
	for node := 1; node <= 3; node++ { // so that each node has the file open
		c.must(200, node, "GET", "sys/mounts", "")
	}
	rotated := file + ".1"
	if err := os.Rename(file, rotated); err != nil {
		t.Fatal(err)
	}
	for node := 1; node <= 3; node++ {
		if err := syscall.Kill(c.pid(node), syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "each node opens its file anew", func() bool {
		for node := 1; node <= 3; node++ {
			log, err := os.ReadFile(c.file(node, "log"))
			if err != nil || !strings.Contains(string(log), "audit files were reopened") {
				return false
			}
		}
		return true
	})

	c.must(200, leader, "GET", "sys/mounts", "")
	c.script("kill", fmt.Sprint(leader))
	leader = c.leader()
	c.must(200, leader, "POST", "slots/c", `{"ttl":"1h"}`)
	eventually(t, "the clock's doing is recorded", func() bool {
		list, _ = records(t, rotated, file)
		for _, r := range list {
			if r.Type == "event" && r.Event.Lease_ID == byClock && r.Event.Cause == "expired" && r.Event.Kind == audit.Revoked {
				return true
			}
		}
		return false
	})

	// Fill the disk.
	short := c.must(200, leader, "POST", "slots/d", `{"ttl":"3s"}`).field("lease_id")
	ended := time.Now().Add(3100 * time.Millisecond) // log time may run 1 % slower than the clock
	filler := filepath.Join(disk, "filler")
	full, _ := os.Create(filler)
	for block := make([]byte, 4<<10); len(block) > 0; {
		if _, err := full.Write(block); err != nil {
			block = block[:len(block)/2]
		}
	}
	full.Close()

	eventually(t, "a call is refused", func() bool {
		r := c.send(leader, "POST", "slots/e", `{"ttl":"1h","data":{"x":"`+strings.Repeat("y", 1000)+`"}}`)
		return r.status == 500 && strings.Contains(r.body, "internal error") && !strings.Contains(r.body, "lease_id")
	})
	if r := c.send(leader, "GET", "sys/health", ""); r.status != 200 {
		t.Errorf("health: %v", r)
	}

	time.Sleep(time.Until(ended)) // the nodes cannot be asked
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, "there is space", func() bool { return c.send(leader, "GET", "sys/mounts", "").status == 200 })
	// The lease may be shown as revoking until its target destroys the credential, but it can no longer be renewed.
	if r := c.send(leader, "POST", "sys/leases/renew", `{"lease_id":"`+short+`"}`); r.status != 400 {
		t.Errorf("a lease that ended while nothing could be recorded: %v", r)
	}
	eventually(t, "its end is recorded", func() bool {
		list, _ = records(t, rotated, file)
		for _, r := range list {
			if r.Event.Lease_ID == short && r.Event.Kind == audit.Revoked {
				return true
			}
		}
		return false
	})

	_, text := records(t, rotated, file)
	secrets["root token"] = c.Token
	for name, secret := range secrets {
		if bytes.Contains(text, []byte(secret)) {
			t.Errorf("%s is in the log", name)
		}
	}
}
