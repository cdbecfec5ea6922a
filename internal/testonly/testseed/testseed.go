// Package testseed gives tests their seed: always the same one, unless a new one is asked for.
package testseed

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Get returns the seed for a test's random choices, and logs it. It is 1 unless LEASEHOLD_SEED is another number, or "random".
func Get(t testing.TB) uint64 {
	t.Helper()

	seed := uint64(1)
	switch text := os.Getenv("LEASEHOLD_SEED"); text {
	case "":
	case "random":
		seed = uint64(rand.Uint32())
	default:
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatalf(`LEASEHOLD_SEED is %q: use a number or "random"`, text)
		}
	}

	t.Logf("LEASEHOLD_SEED=%d", seed)
	return seed
}
