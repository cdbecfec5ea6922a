package lessor_test

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestALeaseThatIsAMomentLateIsNotOverdue(t *testing.T) {
	w, metrics := lessortest.New(t), telemetry.New("")
	core.New(core.Config{State: w.State, Proposer: w.Proposer, Now: w.Clock.Now, Wall: w.Clock.Wall, Backends: w.Backends,
		SealKey: w.SealKey, Metrics: metrics})
	w.Issue(w.Enable("names", "lease", lease.MountConfig{}), "a", w.Root(), map[string]any{"ttl": "1m"})

	// No leader expires the lease. An entry is written all the same, since the state's index of due leases advances with the log.
	wantAfter := func(d time.Duration, value string) {
		t.Helper()
		w.Clock.Advance(d)
		if _, err := w.Proposer.Propose(t.Context(), &command.PutPolicy{Name: "p", Text: "x"}); err != nil {
			t.Fatal(err)
		}

		scraped := httptest.NewRecorder()
		metrics.Prometheus().ServeHTTP(scraped, httptest.NewRequest("GET", "/", nil))
		if want := `leasehold_mount_overdue{mount="names/"} ` + value; !strings.Contains(scraped.Body.String(), want) {
			t.Errorf("after another %v, the metrics lack %s", d, want)
		}
	}
	wantAfter(time.Minute+9*time.Second, "0")
	wantAfter(2*time.Second, "1")
}
