package cluster_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/telemetry"
)

func TestTheMetricShowsAMissingSealKey(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var sealed atomic.Bool
		metrics := telemetry.New("vault")
		clustertest.Start(t, 1, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Metrics = metrics
			cfg.Sealed = sealed.Load
		}}).WaitLeader()

		for lacksKey, value := range map[bool]int{false: 1, true: 0} {
			sealed.Store(lacksKey)
			var text strings.Builder
			if err := metrics.WriteText(&text); err != nil {
				t.Fatal(err)
			}
			if want := fmt.Sprintf("\nvault_core_unsealed %d\n", value); !strings.Contains(text.String(), want) {
				t.Errorf("lacks the key: %t: the metrics do not have %q", lacksKey, want)
			}
		}
	})
}
