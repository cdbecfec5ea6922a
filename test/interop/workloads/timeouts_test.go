//go:build integration

package workloads

import (
	"regexp"
	"testing"
	"time"
)

// TestTokensOutliveTheJobs: a login ends with the token that leased it, so the documented roles must cover the workflows' timeouts.
func TestTokensOutliveTheJobs(t *testing.T) {
	for _, platform := range []string{"github", "gitlab"} {
		timeout := regexp.MustCompile(`timeout(?:-minutes)?: (\d+)`).FindSubmatch(read(t, root+"/packaging/ci/"+platform+".yml"))
		ttl := regexp.MustCompile(`(?s)auth/` + platform + `/role/deploy .*?"token_ttl": "(\w+)"`).
			FindSubmatch(read(t, root+"/docs/use/ci.md"))
		if timeout == nil {
			t.Fatalf("%s: the job has no timeout", platform)
		}
		if ttl == nil {
			t.Fatalf("%s: docs/use/ci.md gives the role no token_ttl", platform)
		}

		job, _ := time.ParseDuration(string(timeout[1]) + "m")
		if token, err := time.ParseDuration(string(ttl[1])); err != nil || token <= job {
			t.Errorf("%s: the token lives for %s (%v), want longer than the job's %v", platform, ttl[1], err, job)
		}
	}
}
