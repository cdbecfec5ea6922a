package lease_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// TestEverySettingOfAMountHasOneRow: a field without a row could not be set, and a field with two rows would be set twice.
func TestEverySettingOfAMountHasOneRow(t *testing.T) {
	names := map[string]bool{}
	var config lease.MountConfig
	for _, s := range lease.MountDurations {
		names[s.Name] = true
		*s.Of(&config) += time.Hour
	}
	for _, s := range lease.MountNumbers {
		names[s.Name] = true
		*s.Of(&config) += int(time.Hour)
	}
	fields := reflect.ValueOf(config)
	for i := range fields.NumField() {
		if got := fields.Field(i).Int(); got != int64(time.Hour) {
			t.Errorf("%s has %d rows, want 1", fields.Type().Field(i).Name, got/int64(time.Hour))
		}
	}
	if len(names) != fields.NumField() {
		t.Errorf("%d names for %d settings", len(names), fields.NumField())
	}
}

func TestMountConfigCheck(t *testing.T) {
	for _, c := range []struct {
		config lease.MountConfig
		want   string
	}{
		{lease.MountConfig{}, ""},
		{lease.MountConfig{RevokeTimeout: -time.Second}, "durations of a mount cannot be negative, got -1s"},
		{lease.MountConfig{RevokeRate: -1}, "revoke_attempts, revoke_concurrency and revoke_rate cannot be negative"},
		{lease.MountConfig{DefaultTTL: 2 * time.Hour, MaxTTL: time.Hour},
			"backend max lease TTL of 3600 would be less than backend default lease TTL of 7200"},
	} {
		got := ""
		if err := c.config.Check(); err != nil {
			got = err.Message
		}
		if got != c.want {
			t.Errorf("%+v: got %q, want %q", c.config, got, c.want)
		}
	}
}
