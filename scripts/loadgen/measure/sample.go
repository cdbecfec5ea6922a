package measure

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Sample is the result of many calls. Record may be called concurrently; all else is for when the calls have ended.
type Sample struct {
	Took time.Duration // how long all calls took together
	CPU  time.Duration // what the nodes have used meanwhile; 0 if it was not measured

	// Items is the number of items that each call has, as in a batch. Rates and CPU times are for one item. 0 counts as 1.
	Items int

	mu           sync.Mutex      // guards the fields below in Record
	Latencies    []time.Duration // those of the successful calls
	Failed       int             // the number of the other calls
	FirstFailure string
}

// Record adds a call: its latency if err is nil, and otherwise a failure.
func (s *Sample) Record(latency time.Duration, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.Latencies = append(s.Latencies, latency)
		return
	}
	s.Failed++
	s.FirstFailure = cmp.Or(s.FirstFailure, err.Error())
}

// Add includes the results of another load of the same kind.
func (s *Sample) Add(more *Sample) {
	s.Took += more.Took
	s.CPU += more.CPU
	s.Items = more.Items
	s.Latencies = append(s.Latencies, more.Latencies...)
	s.Failed += more.Failed
	s.FirstFailure = cmp.Or(s.FirstFailure, more.FirstFailure)
}

// Err returns an error if any call has failed.
func (s *Sample) Err() error {
	if s.Failed == 0 {
		return nil
	}
	return fmt.Errorf("%d calls failed; the first: %s", s.Failed, s.FirstFailure)
}

// Done returns the number of items in the successful calls.
func (s *Sample) Done() int { return len(s.Latencies) * max(s.Items, 1) }

// Rate returns the items that were done per second.
func (s *Sample) Rate() float64 { return float64(s.Done()) / s.Took.Seconds() }

// MicrosEach returns the nodes' CPU time for one item, in microseconds.
func (s *Sample) MicrosEach() float64 { return float64(s.CPU.Microseconds()) / float64(s.Done()) }

// At returns a quantile of the latencies, such as the median for 0.5, rounded for printing.
func (s *Sample) At(q float64) time.Duration { return Round(Quantile(s.Latencies, q)) }

// Print prints the sample in one line, and the first failure, if there is one, in another. Scripts read these lines.
func (s *Sample) Print(name string) {
	fmt.Printf("%-14s %9.0f/s   p50 %8s   p99 %8s   max %8s   %d done, %d failed",
		name, s.Rate(), s.At(0.5), s.At(0.99), s.At(1), s.Done(), s.Failed)
	if s.CPU > 0 && s.Done() > 0 {
		fmt.Printf("   %.1f µs of the nodes' processor time each", s.MicrosEach())
	}
	fmt.Println()

	if s.Failed > 0 {
		fmt.Printf("%-14s first failure: %s\n", "", s.FirstFailure)
	}
}

// Round leaves a duration no more digits than are of interest.
func Round(d time.Duration) time.Duration {
	if d > 10*time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(10 * time.Microsecond)
}

// Quantile returns the value below which the share q of the values lies; 0 if there are none.
func Quantile[T float64 | time.Duration](values []T, q float64) T {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(int(q*float64(len(sorted))), len(sorted)-1)]
}

// Median returns the middle one of some values, or the mean of the two in the middle. It is for the few results of rounds.
func Median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Ratios divides each result in a by the result of the same round in b.
func Ratios(a, b []float64) []float64 {
	each := make([]float64, len(a))
	for i := range each {
		each[i] = a[i] / b[i]
	}
	return each
}
