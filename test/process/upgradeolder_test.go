//go:build system && release

package process

import (
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestT30_RollingUpgradeFromOlderReleases is TestT30_RollingUpgrade for the other releases. Each of them must be compiled. (T30)
func TestT30_RollingUpgradeFromOlderReleases(t *testing.T) {
	t.Parallel()
	all := harness.Releases(t)
	for _, release := range all[:len(all)-1] {
		t.Run(release.Commit[:7], func(t *testing.T) {
			t.Parallel()
			upgradeFrom(t, release)
		})
	}
}
