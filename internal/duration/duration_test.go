package duration_test

import (
	"errors"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/duration"
)

const day = 24 * time.Hour

func TestParse(t *testing.T) {
	for _, test := range []struct {
		text  string
		want  time.Duration
		basic bool
	}{
		{"0", 0, true},
		{"600", 10 * time.Minute, true},
		{"-5", -5 * time.Second, true},
		{"9223372036", duration.Max, true},
		{"500ms", 500 * time.Millisecond, true},
		{"1.5h", 90 * time.Minute, true},
		{"86400.0", day, false},
		{"8.64e4", day, false},
		{"7d", 7 * day, false},
		{"106751d", 106751 * day, false},
		{"1d12h", 36 * time.Hour, false},
		{"12h1d", 36 * time.Hour, false},
		{"1.5d", 36 * time.Hour, false},
		{"0.1d", 144 * time.Minute, false},
		{"-1d12h", -36 * time.Hour, false},
	} {
		if got, err := duration.Parse(test.text); got != test.want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", test.text, got, err, test.want)
		}
		if got := duration.IsBasic(test.text); got != test.basic {
			t.Errorf("IsBasic(%s): got %t, want %t", test.text, got, test.basic)
		}
	}
}

func TestWhatIsNoDurationIsRefused(t *testing.T) {
	for _, text := range []string{
		"", "d", ".d", "soon", "1.5", "1,5h", "1 h", "1w", "1d12", "1d-12h", "1m2ds", "1.2.3d", "1e3d", "0x10", "Inf",
	} {
		if got, err := duration.Parse(text); got != 0 || err == nil {
			t.Errorf("%q: got %v, %v; want an error", text, got, err)
		}
	}
}

func TestNothingOverflows(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"9223372037": duration.Max, "18446744075": duration.Max, "-9223372037": -duration.Max,
		"106752d": duration.Max, "106751d24h": duration.Max, "-106751d2562047h": -duration.Max, "99999999999999999999d": duration.Max,
	} {
		if got, err := duration.Parse(text); got != want || !errors.Is(err, duration.ErrRange) {
			t.Errorf("%s: got %v, %v; want %v and ErrRange", text, got, err, want)
		}
	}
}
