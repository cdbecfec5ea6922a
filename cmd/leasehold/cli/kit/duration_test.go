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
		if err := flag.Set(text); flag.Duration() != want || (err != nil) != (want == refused) {
			t.Errorf("%s: got %v and the error %v, want %v", text, flag.Duration(), err, want)
		}
	}
}
