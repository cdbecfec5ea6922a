package transport

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestL9_EntriesWaitForANodesReturn: entries are sent as soon as a node has returned, however long it was away, and do not wait
// for other nodes.
func TestL9_EntriesWaitForANodesReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newReachability()
		wait := func() <-chan time.Duration {
			begun, waited := time.Now(), make(chan time.Duration, 2)
			for range cap(waited) {
				go func() {
					a.awaitReturn("n2")
					waited <- time.Since(begun)
				}()
			}
			return waited
		}
		want := func(waited <-chan time.Duration, want time.Duration) {
			t.Helper()
			for range cap(waited) {
				if got := <-waited; got != want {
					t.Errorf("waited %v, want %v", got, want)
				}
			}
		}

		want(wait(), 0)

		for range 3 { // the node goes away repeatedly
			a.record("n1", true)
			a.record("n2", true)
			a.record("n2", true)
			waited := wait()
			time.Sleep(20 * time.Second)
			a.record("n2", false)
			a.record("n2", false)
			want(waited, 20*time.Second)
			want(wait(), 0)
		}

		a.record("n2", true)
		want(wait(), returnLimit)

		waited := wait()
		time.Sleep(time.Second)
		a.end()
		a.end()
		want(waited, time.Second)
	})
}
