package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// auditFails is an audit log that fails while the function returns true.
type auditFails func() bool

func (f auditFails) AllFailing() bool { return f() }
func (f auditFails) SelfTest() bool   { return !f() }

func TestAuditThatFailsOnEveryLeaderMovesLeadershipEverMoreRarely(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var running atomic.Pointer[clustertest.Cluster]
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Audit = auditFails(func() bool {
				c := running.Load()
				return c != nil && c.Node(cfg.NodeID).IsLeader()
			})
		}})
		before := c.WaitLeader().Term()
		running.Store(c)
		time.Sleep(2 * time.Minute)
		running.Store(nil)
		time.Sleep(5 * time.Second)
		if got := c.WaitLeader().Term() - before; got < 3 || got > 12 {
			t.Errorf("got %d elections, want one to four for each node", got)
		}
	})
}
