package keylock

import (
	"context"
	"errors"
	"fmt"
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
	if left := locks.callers.Used(); left != 0 {
		t.Errorf("left behind: %d callers", left)
	}
}

// TestL7_NoTargetsTakeAllSlots checks that slots remain for other targets (L7), however many targets hang and however many
// callers each of them has.
func TestL7_NoTargetsTakeAllSlots(t *testing.T) {
	const limit = 1000
	locks := New(limit)
	var all []func()
	for hanging := 1; hanging <= 20; hanging++ {
		for {
			unlock, err := locks.Lock(t.Context(), fmt.Sprint("target ", hanging), fmt.Sprint("lease ", len(all)))
			if err != nil {
				break
			}
			all = append(all, unlock)
		}
		if free, least := limit-len(all), limit/(hanging+2); free < least {
			t.Errorf("%d slots are free while %d targets hang, want %d at least", free, hanging, least)
		}
	}

	for _, unlock := range all {
		unlock()
	}
	if left := locks.callers.Used(); left != 0 {
		t.Errorf("left behind: %d slots", left)
	}
}
