package cluster_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/peer"
)

// dnsOutage is a network on which the name localhost fails, after a delay, while down is set.
type dnsOutage struct {
	peer.Network
	down  *atomic.Bool
	delay time.Duration
}

func (n dnsOutage) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if !n.down.Load() || !strings.HasPrefix(addr, "localhost:") {
		return n.Network.Dial(ctx, addr)
	}
	select {
	case <-ctx.Done():
	case <-time.After(n.delay):
	}
	return nil, &net.DNSError{Err: "no answer", Name: addr}
}

func TestALeaderIsReplacedWithoutDNS(t *testing.T) {
	t.Parallel()
	for name, delay := range map[string]time.Duration{"it refuses": 0, "it hangs": time.Hour} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				var down atomic.Bool
				named := strings.NewReplacer("127.0.0.1", "localhost").Replace
				c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
					cfg.Network, cfg.PeerAdvertise = dnsOutage{cfg.Network, &down, delay}, named(cfg.PeerBind)
					for i, m := range cfg.Bootstrap {
						cfg.Bootstrap[i].Address = named(m.Address)
					}
				}})
				leader := c.WaitLeader()
				time.Sleep(5 * time.Second)

				down.Store(true)
				begun := time.Now()
				c.Kill(leader.ID())
				mustPut(t, c.WaitLeaderOtherThan(leader.ID()), "a", "after")
				if took := time.Since(begun); took > 3*time.Second {
					t.Errorf("the failover took %s, want no wait for DNS in it", took)
				}
			})
		})
	}
}
