package lease_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestHumanDurations(t *testing.T) {
	for d, want := range map[time.Duration]string{
		2 * time.Hour: "2h", 10 * time.Minute: "10m", 8 * time.Second: "8s", 100_059 * time.Second: "27h47m39s",
		time.Hour + time.Second: "1h0m1s", 1500 * time.Millisecond: "1s", 0: "0s", 90 * time.Minute: "1h30m",
	} {
		if got := lease.FormatTTL(d); got != want {
			t.Errorf("%d: got %q, want %q", d, got, want)
		}
	}
}
