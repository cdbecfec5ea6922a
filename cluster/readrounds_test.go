package cluster

import (
	"context"
	"testing"
	"testing/synctest"
)

// TestS6_AReadWaitsForARoundThatBeginsAfterIt: a read never uses the result of a round that began before it, because the voters'
// answers are only valid for the time before them. Reads that wait during a round share the next one. The test is inside the
// package, because the moment between two rounds cannot be hit from outside.
func TestS6_AReadWaitsForARoundThatBeginsAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		begun := uint64(0)
		r := &rounds{run: func(context.Context) (readPoint, error) {
			begun++
			point := readPoint{index: begun}
			<-release
			return point, nil
		}}
		read := func() <-chan uint64 {
			got := make(chan uint64, 1)
			go func() {
				point, err := r.join(t.Context())
				if err != nil {
					t.Error(err)
				}
				got <- point.index
			}()
			synctest.Wait()
			return got
		}

		first := read()
		second, third := read(), read() // during the first round

		release <- struct{}{}
		synctest.Wait()
		if got := <-first; got != 1 {
			t.Errorf("the first read was answered by round %d, want 1", got)
		}
		select {
		case got := <-second:
			t.Fatalf("a read was answered by round %d, which began before it", got)
		default:
		}

		release <- struct{}{}
		if got := <-second; got != 2 {
			t.Errorf("the second read was answered by round %d, want 2", got)
		}
		if other := <-third; other != 2 {
			t.Errorf("the third read was answered by round %d, want 2", other)
		}
		r.wait()
	})
}
