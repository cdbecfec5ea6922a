package burst

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyFastEventsAreABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		for i := range 1000 {
			if m.Add(1) {
				t.Fatalf("event %d of one each millisecond is part of a burst", i)
			}
			time.Sleep(time.Millisecond)
		}

		if !m.Add(size) {
			t.Error("many events at once are no burst")
		}

		time.Sleep(window)
		if !m.Add(1) {
			t.Error("the burst is over in the next window")
		}

		// So long does one wait behind a goroutine that calculates.
		m.Add(size)
		time.Sleep(2 * window)
		if m.Add(1) {
			t.Error("the burst goes on after two windows without events")
		}
	})
}
