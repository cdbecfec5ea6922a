//go:build system && release

package process

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// A node of 0.8.0 ignores the parameters of these commands, and its result would look complete.
func TestCommandsFailAtANodeThatCoversOneNamespace(t *testing.T) {
	t.Parallel()
	releases := harness.Releases(t)
	release := releases[slices.IndexFunc(releases, func(r harness.Release) bool { return strings.HasPrefix(r.Commit, "172ccc5") })]
	c := started(t)(harness.StartBinary(release.Build(t, t.TempDir()), 1, takePorts(t)))

	c.must(200, 1, "POST", "sys/namespaces/shop", "")
	for _, ns := range []string{"", "shop/"} {
		c.must(204, 1, "POST", ns+"sys/mounts/names", `{"type":"lease"}`)
		c.must(200, 1, "POST", ns+"names/a", `{"ttl":"1h"}`)
	}
	c.Bin = cmp.Or(os.Getenv("LEASEHOLD_BIN"), filepath.Join(c.Root, "bin/leasehold"))

	for _, command := range []string{
		"search -all-namespaces", "search -all-namespaces -format=csv", "search -all-namespaces -format=json", "stats -all-namespaces",
		"stats -all-namespaces -by=role", "history -all-namespaces", "search -existed-at=-1s -mount=names",
	} {
		stdout, stderr, code := c.CLI(strings.Fields("lease " + command)...)
		if code == 0 {
			t.Errorf("lease %s: exit code = 0, want a failure:\n%s%s", command, stdout, stderr)
		}
		if !strings.Contains(stderr, "older than 0.10.0") {
			t.Errorf("lease %s: standard error = %q, want it to name the release", command, stderr)
		}
		if strings.Contains(stdout, "names/a") {
			t.Errorf("lease %s: standard output = %q, want no lease", command, stdout)
		}
	}

	switch stdout, stderr, code := c.CLI("lease", "search"); {
	case code != 0:
		t.Errorf("a search in one namespace: exit code = %d, want 0:\n%s%s", code, stdout, stderr)
	case !strings.Contains(stdout, "names/a"):
		t.Errorf("a search in one namespace: got\n%s%s\nwant the lease of names/a", stdout, stderr)
	}
}
