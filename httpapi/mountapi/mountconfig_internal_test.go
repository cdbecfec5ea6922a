package mountapi

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// TestEverySettingOfAMountIsShown checks that every setting is returned under the name with which it is written, durations
// in seconds.
func TestEverySettingOfAMountIsShown(t *testing.T) {
	var config lease.MountConfig
	want := map[string]float64{}
	for i, s := range lease.MountDurations {
		*s.Of(&config), want[s.Name] = time.Duration(i+1)*time.Second, float64(i+1)
	}
	for i, s := range lease.MountNumbers {
		*s.Of(&config), want[s.Name] = i+50, float64(i+50)
	}

	text, err := json.Marshal(describeConfig(&lease.Mount{}, config))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]any{}
	if err := json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}

	for name, n := range want {
		if got[name] != n {
			t.Errorf("%s: got %v, want %v", name, got[name], n)
		}
	}
}
