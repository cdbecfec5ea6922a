//go:build system && release

package docs

import (
	"slices"
	"testing"
)

// TestKeysAreReplacedWithEachStepTwice deploys three nodes, and replaces the root token and every key.
func TestKeysAreReplacedWithEachStepTwice(t *testing.T) {
	t.Parallel()
	newSite(t, 1).follow(slices.Concat(deploy, replaceKeys))
}

// TestMachinesAreReplacedWithEachStepTwice deploys three nodes, replaces one, adds one, loses the majority, and tries a backup.
func TestMachinesAreReplacedWithEachStepTwice(t *testing.T) {
	t.Parallel()
	newSite(t, 2).follow(slices.Concat(deploy, replaceMachines))
}
