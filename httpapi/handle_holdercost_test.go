package httpapi_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/feature"
)

func TestAPaddedDisplayNameTakesLittleMemory(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		body := fmt.Sprintf(`{"display_name":%q}`, strings.Repeat(" ", 100_000)+strings.Repeat("A-", 250))

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := r.root("POST", "sys/leases/preview", body)
		runtime.ReadMemStats(&after)

		if taken := after.TotalAlloc - before.TotalAlloc; taken > uint64(200*len(body)) {
			t.Errorf("a request of %d bytes got %d, and has allocated %d MB", len(body), got.status, taken>>20)
		}
	})
}

func TestALongUnknownLoginCostsNoMoreInEachNamespaceThanAShortOne(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		for i := range 200 {
			want(t, "the namespace", r.root("POST", fmt.Sprint("sys/namespaces/t", i), ""), 200)
		}

		cost := func(auth string) float64 {
			return testing.AllocsPerRun(1, func() { want(t, "the search", r.root("GET", "sys/leases/search?auth="+auth, ""), 400) })
		}
		if short, long := cost("a"), cost(strings.Repeat("a/", 250)+"a"); long > 10*short {
			t.Errorf("got %.0f allocations for the long path, and %.0f for the short one", long, short)
		}
	})
}
