//go:build system && release

package process

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// untilLinkIsCut is more than a node needs to call a link cut.
const untilLinkIsCut = 35 * time.Second

// watchLinks fails the test if one of the nodes says that it cannot connect to a member, during the time that this would take.
func (c *cluster) watchLinks(when string, nodes ...int) {
	c.t.Helper()
	const none = `leasehold_problem{kind="member_unreachable"} 0`
	for end := time.Now().Add(untilLinkIsCut); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		for _, node := range nodes {
			if metrics := c.must(200, node, "GET", "sys/metrics?format=prometheus", "").body; !strings.Contains(metrics, none) {
				c.t.Fatalf("%s: the metrics of node %d lack %s:\n%s", when, node, none, c.log(node))
			}
		}
	}
}

func TestNeitherTheLastReleaseNorAPauseLooksLikeACutLink(t *testing.T) {
	t.Parallel()
	old := harness.LastRelease(t).Build(t, t.TempDir())
	c := started(t)(harness.StartBinary(old, 3, takePorts(t)))
	l := c.startLoad(1)
	c.roll(l, cmp.Or(os.Getenv("LEASEHOLD_BIN"), filepath.Join(c.Root, "bin/leasehold")), 1, 2)
	l.end(t)
	c.moveLeadership(3)

	c.watchLinks("under a leader of the last release", 1, 2)

	c.script("pause", "2")
	c.watchLinks("beside a paused member", 1)
	c.script("resume", "2")
	c.watchLinks("after the pause", 1, 2)
}
