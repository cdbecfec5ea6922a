//go:build system

package process

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

func TestTheLastReleaseStartsFromTheSnapshotOfAStop(t *testing.T) {
	t.Parallel()
	old := harness.LastRelease(t).Build(t, t.TempDir())
	c := started(t)(harness.StartBinary(old, 3, takePorts(t)))
	l := c.startLoad(1)

	eventually(t, "the mount exists", func() bool {
		r := c.send(1, "POST", "sys/mounts/many", `{"type":"lease"}`)
		return r.status == 204 || strings.Contains(r.body, "already in use")
	})
	const item = `{"operation":"issue","path":"many/leases","ttl":3600}`
	for range 2 {
		eventually(t, "a thousand leases are issued", func() bool {
			r := c.send(1, "POST", "sys/leases/batch", `{"items":[`+strings.Repeat(item+",", 999)+item+`]}`)
			return r.status == 200 && !strings.Contains(r.body, `"errors":`)
		})
	}

	snapshots := filepath.Join(c.Dir, "n1", "data", "snapshots", "*", "state.bin")
	eventually(t, "a stop of this build leaves a snapshot", func() bool { // on a machine that stalls, it is left out
		c.roll(l, cmp.Or(os.Getenv("LEASEHOLD_BIN"), filepath.Join(c.Root, "bin/leasehold")), 1)
		c.script("stop", "1")
		found, _ := filepath.Glob(snapshots)
		return len(found) > 0
	})

	c.roll(l, old, 1)
	c.moveLeadership(1)
	l.awaitMore(t)
	l.end(t)
	if log := c.log(1); strings.Contains(log, "damaged") {
		t.Errorf("the snapshot was not used:\n%s", log)
	}
}
