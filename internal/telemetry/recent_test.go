package telemetry

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	metrics "github.com/hashicorp/go-metrics/compat"
)

// The JSON form is Vault's, so the sink that Vault uses is the reference.
func TestEventsAreShownAsByGoMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, reference := New(""), metrics.NewInmemSink(interval, retained)
		sample, counter := r.NewSample("", "expire", "renew-token"), r.NewCounter("", "expire", "lease_expiration")
		random := rand.New(rand.NewPCG(1, 1))

		for step := range 2000 {
			value := 1 + random.IntN(25)
			switch random.IntN(6) {
			case 0:
				time.Sleep(time.Duration(value) * time.Second)
			case 1:
				counter.Add(value)
				reference.IncrCounter([]string{"vault", "expire", "lease_expiration"}, float32(value))
			case 2:
				var got, want Display
				r.recent.show(&got)
				want.events(reference, "")
				gotText, _ := json.Marshal(got)
				wantText, _ := json.Marshal(want)
				if string(gotText) != string(wantText) {
					t.Fatalf("step %d: got %s, want %s", step, gotText, wantText)
				}
			default:
				n := 1 + random.IntN(3)
				sample.ObserveMany(time.Duration(value)*time.Millisecond, n)
				for range n {
					reference.AddSample([]string{"vault", "expire", "renew-token"}, float32(value))
				}
			}
		}
	})
}
