package sleep_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

func TestAWaitEndsAtItsTimeOrWithItsContext(t *testing.T) {
	waits := map[string]func(context.Context, time.Duration) error{
		"For": sleep.For,
		"UntilTick": func(ctx context.Context, d time.Duration) error {
			ticker := time.NewTicker(d)
			defer ticker.Stop()
			return sleep.UntilTick(ctx, ticker)
		},
	}
	cases := []struct {
		name          string
		wait, timeout time.Duration
		wantTook      time.Duration
		wantErr       error
	}{
		{"the wait ends first", time.Second, time.Minute, time.Second, nil},
		{"the context ends first", time.Minute, time.Second, time.Second, context.DeadlineExceeded},
	}

	for name, wait := range waits {
		for _, c := range cases {
			t.Run(name+"/"+c.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
					defer cancel()

					start := time.Now()
					err := wait(ctx, c.wait)
					took := time.Since(start)
					if took != c.wantTook {
						t.Errorf("it took %v, want %v", took, c.wantTook)
					}
					if !errors.Is(err, c.wantErr) {
						t.Errorf("got the error %v, want %v", err, c.wantErr)
					}
				})
			})
		}
	}
}

// A select picks at random among the cases that are ready, so one try would pass by chance.
func TestAnEndedContextWinsOverAWaitThatIsOver(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for range 100 {
		if err := sleep.For(ctx, 0); !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v, want %v", err, context.Canceled)
		}
	}
}
