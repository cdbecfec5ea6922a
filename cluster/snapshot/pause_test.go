package snapshot_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
)

func TestL16_APauseIsNoWriteThatHangs(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			k := newKeeper(t, "n1", t.TempDir())
			ctx, cancel := context.WithCancel(awake.NewContext(t.Context(), awaketest.Clock(paused)))
			k.taking(func(io.Writer) error {
				<-ctx.Done()
				return ctx.Err()
			})
			s := k.schedule(t)
			done := make(chan error)
			go func() { done <- s.Run(ctx) }()
			time.Sleep(31 * time.Minute)
			if err := s.Failing(); (err == nil) != paused {
				t.Errorf("paused %v: got the problem %v", paused, err)
			}
			cancel()
			<-done
		})
	}
}
