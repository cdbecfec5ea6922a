//go:build system && release

package fsm_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// TestModelWithMoreLists goes on where TestModel ends, up to 10,000 lists, which takes a minute. Each LEASEHOLD_SEED has its own lists.
func TestModelWithMoreLists(t *testing.T) {
	const all = 10_000
	done := min(*modelLists, all)
	runLists(t, (testseed.Get(t)-1)*all+done+1, all-done)
}
