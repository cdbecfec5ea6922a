package main

import (
	"testing"
	"time"
)

func TestCollectorHeadroom(t *testing.T) {
	const mib = 1 << 20
	tests := []struct {
		live uint64
		rate float64
		want int
	}{
		{0, 0, 2000},
		{mib / 2, 0, 2000},         // the limit, however little memory is live
		{12 * mib, 0, 100},         // the minimum
		{96 * mib, 500 * mib, 100}, // busyHeadroom
		{1024 * mib, 0, 1},         // when idle, a large store needs little more than its live memory
		{4096 * mib, 0, 1},         // but never nothing
		{1024 * mib, 4 * mib, 19},  // 200 MiB, which last for 50 s
		{1024 * mib, 500 * mib, headroomShare},
	}

	for _, tt := range tests {
		if got := gcPercent(tt.live, tt.rate); got != tt.want {
			t.Errorf("gcPercent(%d MiB, %.0f MiB a second): got %d, want %d", tt.live/mib, tt.rate/mib, got, tt.want)
		}
	}
}

func TestANodeBecomesIdleOnceAfterABurst(t *testing.T) {
	var load allocation
	for _, tt := range []struct {
		rate  float64
		lasts time.Duration
		want  int
	}{
		{idleRate / 4, time.Hour, 0},
		{50 * idleRate, time.Minute, 0},
		{idleRate / 4, idleAfter - tuneInterval, 0},
		{idleRate / 4, tuneInterval, 1},
		{idleRate / 4, time.Hour, 0},
	} {
		got := 0
		for range tt.lasts / tuneInterval {
			if load.observe(tt.rate) {
				got++
			}
		}

		if got != tt.want {
			t.Errorf("%.0f bytes a second for %v: became idle %d times, want %d", tt.rate, tt.lasts, got, tt.want)
		}
	}
}

func TestMuchMemoryIsNotReturnedAtOnce(t *testing.T) {
	var load allocation
	becomeIdle := func() {
		load.observe(50 * idleRate)
		for !load.observe(0) {
		}
	}
	want := func(when string, free uint64, want bool) {
		t.Helper()
		if got := load.shouldRelease(free); got != want {
			t.Errorf("%s, with %d MiB: got %t, want %t", when, free>>20, got, want)
		}
	}

	want("before a burst", maxReturned, false)
	becomeIdle()
	want("when idle", 2<<30, false)
	want("when the runtime has returned most of it", maxReturned, true)
	want("once more", maxReturned, false)

	becomeIdle()
	load.observe(50 * idleRate)
	want("in the next burst", maxReturned, false)
}
