package awake_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/awake"
)

func TestOnlyAPauseOfMoreThanHalfTheTimeIsAnExcuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var jumped atomic.Int64
		clock := awake.NewClock(func() time.Time { return time.Now().Add(time.Duration(jumped.Load())) }, time.Second)
		go clock.Run(t.Context(), func() {})
		jumped.Add(int64(time.Hour)) // before the work, so it is no excuse
		for pause, want := range map[time.Duration]bool{0: false, 5 * time.Second: false, 11 * time.Second: true} {
			watch := awake.Start(awake.NewContext(t.Context(), clock))
			time.Sleep(10 * time.Second)
			synctest.Wait()
			jumped.Add(int64(pause))
			got := watch.MostlyPaused()
			if got != want {
				t.Errorf("10s of work and a pause of %v: MostlyPaused = %v, want %v", pause, got, want)
			}
			if watch.Elapsed() != 10*time.Second {
				t.Errorf("10s of work and a pause of %v: Elapsed = %v, want 10s", pause, watch.Elapsed())
			}
		}
	})
}
