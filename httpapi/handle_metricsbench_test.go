package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/core"
)

// BenchmarkMetricsMillion measures sys/metrics, in both formats, on a node with 1,000,000 leases at 50 mounts, which expire
// within a month.
func BenchmarkMetricsMillion(b *testing.B) {
	const leases, mounts, batch = 1_000_000, 50, 500
	r := newRig(b)
	reg := telemetry.New("")
	reg.AddProcess("1.2.3")
	reg.AddLibraries()
	counted := core.New(core.Config{State: r.State, Proposer: r.Proposer, Now: r.Clock.Now, Wall: r.Clock.Wall,
		Backends: r.Backends, SealKey: r.SealKey, Metrics: reg})
	r.server = newServer(r.node, func(cfg *httpapi.Config) {
		cfg.Core = counted
		cfg.Metrics = reg
		cfg.OpenMetrics = true
	})

	owner := r.Root().Hash
	ids := make([]string, mounts)
	for i := range ids {
		ids[i] = r.Enable(fmt.Sprintf("m%02d/", i), "lease", lease.MountConfig{}).ID
	}

	for at := 0; at < leases; at += batch {
		framed := make([][]byte, batch)
		for i := range framed {
			n := at + i
			path := fmt.Sprintf("m%02d/team%d", n%mounts, n%1000)
			var err error
			framed[i], err = fsm.EncodeCommand(&command.Issue{Grant: &command.Grant{
				Id: fmt.Sprintf("%s/%024d", path, n), MountId: ids[n%mounts], Path: path,
				Owner: owner, Ttl: int64(time.Duration(1+n%700) * time.Hour),
			}})
			if err != nil {
				b.Fatal(err)
			}
		}
		if _, err := r.State.Apply(r.State.Applied()+1, fsm.EncodeEntry(r.Clock.Now(), framed)); err != nil {
			b.Fatal(err)
		}
	}

	var have int
	r.State.Read(func(v *fsm.View) { have = v.Counts().Total() })
	if have < leases {
		b.Fatalf("%d leases, want %d", have, leases)
	}

	h := r.server.Handler()
	for name, path := range map[string]string{"prometheus": "/v1/sys/metrics?format=prometheus", "json": "/v1/sys/metrics"} {
		b.Run(name, func(b *testing.B) {
			worst := time.Duration(0)
			for b.Loop() {
				begin := time.Now()
				h.ServeHTTP(discard{http.Header{}}, httptest.NewRequest("GET", path, nil))
				worst = max(worst, time.Since(begin))
			}
			b.ReportMetric(float64(worst)/1e6, "ms-worst")
		})
	}
}
