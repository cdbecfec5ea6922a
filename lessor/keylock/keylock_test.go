package keylock

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestLocksAreBoundedAndLeaveNothingBehind(t *testing.T) {
	locks := New(3)
	a, err := locks.Lock(context.Background(), "db", "a")
	if err != nil {
		t.Fatal(err)
	}
	b, err := locks.Lock(context.Background(), "db", "b")
	if err != nil {
		t.Fatal(err)
	}
	var own *lease.Error
	if _, err := locks.Lock(context.Background(), "db", "c"); !errors.As(err, &own) || own.Code != lease.Unavailable {
		t.Errorf("beyond what one target may take: got %v, want Unavailable", err)
	}
	a()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := locks.Lock(ctx, "aws", "b"); !errors.As(err, &own) || own.Code != lease.Unavailable {
		t.Errorf("a caller that left: got %v, want Unavailable", err)
	}
	b()
	if locks.callers.taken != 0 || len(locks.callers.byKey) != 0 {
		t.Errorf("left behind: %d callers, %d targets", locks.callers.taken, len(locks.callers.byKey))
	}
}

// TestL7_NoTargetsTakeAllSlots checks that slots remain for other targets (L7), however many targets hang and however many
// callers each of them has.
func TestL7_NoTargetsTakeAllSlots(t *testing.T) {
	const limit = 1000
	limiter := NewFairLimiter(limit)
	var all []func()
	for hanging := 1; hanging <= 20; hanging++ {
		key := strings.Repeat("x", hanging)
		for release, err := limiter.Acquire(key); err == nil; release, err = limiter.Acquire(key) {
			all = append(all, release)
		}
		if free, least := limit-limiter.taken, limit/(hanging+2); free < least {
			t.Errorf("%d slots are free while %d targets hang, want %d at least", free, hanging, least)
		}
	}
	for _, release := range all {
		release()
	}
	if limiter.taken != 0 || len(limiter.byKey) != 0 {
		t.Errorf("left behind: %d slots, %d keys", limiter.taken, len(limiter.byKey))
	}
}
