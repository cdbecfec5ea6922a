package main

import (
	"context"
	"runtime/metrics"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

func TestStartHeap(t *testing.T) {
	for _, tt := range []struct{ snapshot, limit, want uint64 }{{0, 1000, 0}, {100, 1000, 200}, {400, 1000, 250}, {100, 0, 0}} {
		if got := startHeap(tt.snapshot, tt.limit); got != tt.want {
			t.Errorf("got %d for %+v", got, tt)
		}
	}
}

func TestTheCollectorIsOnlyDelayed(t *testing.T) {
	const large = 1 << 30
	percent := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	want := percent()
	opened, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		delayCollector(t.Context(), opened, large)
	}()
	harness.Eventually(t, "the collector is off", func() bool { return percent() == -1 })
	close(opened)
	<-done

	delayCollector(t.Context(), make(chan struct{}), 1) // the heap is larger
	stopped, stop := context.WithCancel(t.Context())
	stop()
	delayCollector(stopped, make(chan struct{}), large)
	if got := percent(); got != want {
		t.Errorf("got GOGC=%d afterwards, want %d", got, want)
	}
}
