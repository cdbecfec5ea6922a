package cluster_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/health"
)

func TestADifferenceIsAProblemOnceItOutlastsARollout(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		var rolledOut atomic.Bool
		c := clustertest.Start(t, 2, clustertest.Options{Configure: func(cfg *cluster.Config) {
			// Rare heartbeats make the minutes cheap.
			cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = 5*time.Second, 5*time.Second, 5*time.Second
			cfg.CommitTimeout, cfg.ReconcileInterval = time.Second, time.Second
			first := cfg.NodeID == "n1"
			cfg.Setup = func() health.Setup {
				s := health.Setup{Settings: map[string]string{"bucket": "", "proxies": ""}}
				if first || rolledOut.Load() {
					s.Settings["bucket"] = "b"
				}
				return s
			}
		}})

		after := func(wait time.Duration, want bool) {
			t.Helper()
			time.Sleep(wait)
			for _, n := range c.Nodes() {
				h := n.Health()
				got := slices.ContainsFunc(h.Problems, func(p health.Problem) bool {
					return p.Kind == health.SettingsDiffer && strings.Contains(p.Detail, "bucket is not set on n2, but b on n1")
				})
				if got != want {
					t.Errorf("%s: problems = %+v, want the difference among them: %v", n.ID(), h.Problems, want)
				}
				if !h.Healthy {
					t.Errorf("%s: got %+v, want it healthy", n.ID(), h)
				}
				if !h.Votes {
					t.Errorf("%s: got %+v, want it to vote", n.ID(), h)
				}
			}
		}

		after(14*time.Minute, false)
		n2 := c.Node("n2")
		if !n2.AnyMemberMaySet("bucket") {
			t.Error("n2 does not know that a member has a bucket")
		}
		if n2.AnyMemberMaySet("proxies") {
			t.Error("n2 does not know that no member has proxies")
		}

		after(2*time.Minute, true)

		rolledOut.Store(true)
		after(10*time.Second, false)
	})
}

func TestTheSettingsOfAMemberCountUntilItIsRemoved(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			settings := map[string]map[string]string{"n1": {"bucket": ""}, "n3": {"bucket": "b"}}[cfg.NodeID]
			if settings != nil { // n2 reports none
				cfg.Setup = func() health.Setup { return health.Setup{Settings: settings} }
			}
		}})
		time.Sleep(10 * time.Second)

		c.Kill("n3")
		time.Sleep(10 * time.Second)
		n := c.Node("n1")
		if !n.AnyMemberMaySet("bucket") {
			t.Error("the bucket of a member that is down was forgotten")
		}

		if err := c.WaitLeader().RemovePeer(t.Context(), "n3"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if n.AnyMemberMaySet("bucket") {
			t.Error("the bucket of a removed member still counts")
		}
	})
}
