package workload

import (
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// variant is a load with or without a feature.
type variant struct {
	name  string
	run   func() (*measure.Sample, error)
	rates []float64 // by round
}

// measureCost runs a load without and with a feature in turns, and prints each run. It returns the share of the rate that the feature
// costs, in words.
func measureCost(rounds int, without, with *variant) (string, error) {
	err := measure.InTurns(rounds, []*variant{without, with}, func(_ int, v *variant) error {
		s, err := v.run()
		if err != nil {
			return err
		}
		s.Print(v.name)
		v.rates = append(v.rates, s.Rate())
		return s.Err()
	})
	if err != nil {
		return "", err
	}

	var percents []float64
	for _, ratio := range measure.Ratios(with.rates, without.rates) {
		percents = append(percents, 100*(1-ratio))
	}
	return fmt.Sprintf("%.1f %% (median of %d pairs, %.1f to %.1f)",
		measure.Median(percents), rounds, slices.Min(percents), slices.Max(percents)), nil
}
