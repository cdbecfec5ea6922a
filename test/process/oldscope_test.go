//go:build system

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
		if code == 0 || !strings.Contains(stderr, "older than 0.9.0") || strings.Contains(stdout, "names/a") {
			t.Errorf("lease %s: got exit code %d, want a failure that names the release, and no lease:\n%s%s", command, code, stdout, stderr)
		}
	}

	if stdout, stderr, code := c.CLI("lease", "search"); code != 0 || !strings.Contains(stdout, "names/a") {
		t.Errorf("a search in one namespace: got exit code %d:\n%s%s", code, stdout, stderr)
	}
}
