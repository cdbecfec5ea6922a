package mounts

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// TestEverySettingOfAMountIsStored: the settings of a mount pass through the log unchanged.
func TestEverySettingOfAMountIsStored(t *testing.T) {
	var want lease.MountConfig
	for i, s := range lease.MountDurations {
		*s.Of(&want) = time.Duration(i+1) * time.Hour
	}
	for i, s := range lease.MountNumbers {
		*s.Of(&want) = i + 1
	}
	if got := configFromRecord(ConfigRecord(want)); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := ConfigRecord(lease.MountConfig{RevokeRate: 1 << 32}).RevokeRate; got != 1<<31-1 {
		t.Errorf("a number that is too large became %d, want the largest there is", got)
	}
}
