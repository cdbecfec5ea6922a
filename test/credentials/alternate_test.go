//go:build integration

package credentials

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
)

var (
	otherBinary = flag.String("other", "", "binary of another build, for benchmarks that compare two")
	buildRounds = flag.Int("rounds", 3, "how often the builds take turns")
)

// alternate runs a benchmark in turns with this build and the other one, if there is one, so that other load on the machine affects both.
func alternate(b *testing.B, name string, fn func(b *testing.B)) {
	binaries := map[string]string{"this": cmp.Or(os.Getenv("LEASEHOLD_BIN"), "bin/leasehold"), "other": *otherBinary}
	order := []string{"this"}
	if *otherBinary != "" {
		order = append(order, "other")
	}
	for round := range *buildRounds {
		for _, build := range order {
			b.Run(fmt.Sprintf("%s/%s/round%d", name, build, round+1), func(b *testing.B) {
				b.Setenv("LEASEHOLD_BIN", binaries[build])
				fn(b)
				b.ReportMetric(0, "ns/op") // it would include the set-up
			})
		}
		slices.Reverse(order)
	}
}
