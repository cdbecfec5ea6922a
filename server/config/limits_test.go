package config

import (
	"strings"
	"testing"
	"time"
)

func TestDeepNestingIsRefusedBeforeParsing(t *testing.T) {
	for begin, repeated := range map[string]string{"a = ": "[", `{"a":`: "[", "b = ": "(", "c = ": `"${`, "d = ": "!"} {
		_, err := ReadFile(writeConfig(t, "c", begin+strings.Repeat(repeated, 200_000)))
		if err == nil || !strings.Contains(err.Error(), "it has more than") {
			t.Errorf("%s%s: got %.200v, want it refused for its depth", begin, repeated, err)
		}
	}
}

func TestDurationsMayHaveDays(t *testing.T) {
	for text, hours := range map[string]time.Duration{"1d": 24, "1d12h": 36, "0.5d": 12, "3600": 1, "d": 0, "1day": 0, "999999999d": 0} {
		var c Config
		err := setFromText(&c, "storage.snapshot_every", text)
		if (err != nil) != (hours == 0) {
			t.Errorf("%s: got the error %v, want one: %v", text, err, hours == 0)
		}
		if c.Storage.SnapshotEvery != hours*time.Hour {
			t.Errorf("%s: got %v, want %v", text, c.Storage.SnapshotEvery, hours*time.Hour)
		}
	}
}
