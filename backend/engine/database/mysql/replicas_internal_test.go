package mysql

import "testing"

func TestTheEndOfEveryIntervalOfGTIDsIsAwaited(t *testing.T) {
	const a, b = "11111111-2222-3333-4444-555555555555", "22222222-2222-3333-4444-555555555555"
	for set, want := range map[string]string{
		"":                               "",
		a + ":7":                         a + ":7",
		a + ":1-25":                      a + ":25",
		a + ":1-25:1000012-1000013":      a + ":25:1000013",
		a + ":1-5:9,\n" + b + ":3-4":     a + ":5:9,\n" + b + ":4",
		a + ":1-5:tag_1:1-3:1000-100001": a + ":5:tag_1:3:100001",
	} {
		if got := newestGTIDs(set); got != want {
			t.Errorf("%q: got %q, want %q", set, got, want)
		}
	}
}
