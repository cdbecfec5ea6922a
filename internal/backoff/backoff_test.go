package backoff_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

func TestDelay(t *testing.T) {
	for name, test := range map[string]struct {
		first, limit time.Duration
		n            int
		want         time.Duration
	}{
		"the first delay is not doubled":     {3, 100, 0, 3},
		"a negative count is the first":      {3, 100, -1, 3},
		"each retry doubles":                 {3, 100, 5, 96},
		"just below the limit":               {3, 97, 5, 96},
		"just above the limit":               {3, 95, 5, 95},
		"the limit holds for the first too":  {3, 2, 0, 2},
		"a product beyond 64 bits":           {time.Hour, math.MaxInt64, 40, math.MaxInt64},
		"more doublings than there are bits": {1, time.Minute, math.MaxInt, time.Minute},
		"zero stays zero":                    {0, time.Minute, 100, 0},
	} {
		if got := backoff.Delay(test.first, test.limit, test.n); got != test.want {
			t.Errorf("%s: Delay(%d, %d, %d) = %d, want %d", name, test.first, test.limit, test.n, got, test.want)
		}
	}
}

func TestBackoffDoublesUpToItsLimitAndStartsAgain(t *testing.T) {
	delays := backoff.New(2, 10)
	for round := range 2 {
		var got []time.Duration
		for range 5 {
			got = append(got, delays.Next())
		}
		if want := []time.Duration{2, 4, 8, 10, 10}; !slices.Equal(got, want) {
			t.Errorf("after %d resets: got %v, want %v", round, got, want)
		}
		delays.Reset()
	}
}
