package kit_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func TestADurationFlagTakesDaysWithOtherUnits(t *testing.T) {
	const refused = 0
	for text, want := range map[string]time.Duration{
		"1d": 24 * time.Hour, "1d12h": 36 * time.Hour, "1d12": refused, "1d-12h": refused, "-1d12h": refused, "d12h": refused,
	} {
		var flag kit.Seconds
		err := flag.Set(text)
		if flag.Duration() != want {
			t.Errorf("%s: duration = %v, want %v", text, flag.Duration(), want)
		}
		if (err != nil) != (want == refused) {
			t.Errorf("%s: error = %v, want one: %t", text, err, want == refused)
		}
	}
}
