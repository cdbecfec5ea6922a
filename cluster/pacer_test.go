package cluster

import (
	"io"
	"testing"
	"time"
)

func TestPacedWorkGetsAQuarterOfTheTime(t *testing.T) {
	for _, late := range []time.Duration{0, 20 * time.Millisecond} {
		now, slept := time.Unix(1, 0), time.Duration(0)
		p := &pacer{now: func() time.Time { return now }, sleep: func(d time.Duration) { now, slept = now.Add(d+late), slept+d+late }}
		hurry := make(chan struct{})
		workASecond := func() {
			for range 100_000 {
				now = now.Add(10 * time.Microsecond)
				pacedWriter{io.Discard, p, hurry}.Write(nil)
			}
		}

		workASecond()
		if slept < 2900*time.Millisecond || slept > 3100*time.Millisecond {
			t.Errorf("pauses that end %v late: a second of work paused for %v, want about 3 s", late, slept)
		}

		close(hurry)
		slept = 0
		workASecond()
		if slept != 0 {
			t.Errorf("work in a hurry paused for %v", slept)
		}
	}
}
