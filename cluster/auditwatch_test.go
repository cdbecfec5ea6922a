package cluster_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/health"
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

// A node without Config.Audit reports what an earlier release does.
func TestAuditHandOverToAnEarlierRelease(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var fails atomic.Bool
		problems := map[string]*health.Problems{"n1": {}, "n2": {}}
		c := clustertest.Start(t, 2, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Problems = problems[cfg.NodeID]
			if cfg.NodeID == "n1" {
				cfg.Audit = auditFails(fails.Load)
			}
		}})

		time.Sleep(5 * time.Second)
		if leader := c.WaitLeader(); leader.ID() != "n1" {
			if err := leader.StepDown(within(t, 5*time.Second)); err != nil {
				t.Fatal(err)
			}
		}
		newer := c.WaitLeaderOtherThan("n2")

		problems["n2"].Report(health.AuditFails, "", errors.New("no space"))
		fails.Store(true)
		time.Sleep(10 * time.Second)
		if !newer.IsLeader() {
			t.Fatal("a member that reports audit_fails has taken over")
		}

		problems["n2"].Report(health.AuditFails, "", nil)
		time.Sleep(10 * time.Second)
		if newer.IsLeader() {
			t.Error("the node whose audit fails still leads, want it to have handed over")
		}
		if newer.Health().Healthy {
			t.Error("the node whose audit fails is healthy, want it unhealthy")
		}
	})
}
