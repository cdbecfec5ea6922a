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
		if timeout == nil || ttl == nil {
			t.Fatalf("%s: found the timeout %q and the token_ttl %q", platform, timeout, ttl)
		}
		job, _ := time.ParseDuration(string(timeout[1]) + "m")
		if token, err := time.ParseDuration(string(ttl[1])); err != nil || token <= job {
			t.Errorf("%s: the token lives for %s (%v), the job for %v", platform, ttl[1], err, job)
		}
	}
}
