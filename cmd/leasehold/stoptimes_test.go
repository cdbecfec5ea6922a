package main

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/leasehold/leasehold/server/config"
)

// TestUnit does this for systemd.
func TestContainersGetTimeForAnOrderlyStop(t *testing.T) {
	needed := config.Default().DrainTime + stopGrace
	for file, pattern := range map[string]string{
		"docker-compose.yml":                    `(?s)x-node:.*?stop_grace_period: (\d+)s`,
		"packaging/kubernetes/statefulset.yaml": `terminationGracePeriodSeconds: (\d+)`,
	} {
		text, err := os.ReadFile("../../" + file)
		found := regexp.MustCompile(pattern).FindSubmatch(text)
		if found == nil {
			t.Fatalf("%s has nothing like %s: %v", file, pattern, err)
		}
		if got, _ := time.ParseDuration(string(found[1]) + "s"); got <= needed {
			t.Errorf("%s allows %v, want more than %v", file, got, needed)
		}
	}
}
