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
			if got := watch.MostlyPaused(); got != want || watch.Elapsed() != 10*time.Second {
				t.Errorf("10s of work and a pause of %v: got %v after %v, want %v", pause, got, watch.Elapsed(), want)
			}
		}
	})
}
