package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"
)

// sample is the result of a load.
type sample struct {
	took   time.Duration   // how long the whole load ran
	each   []time.Duration // the latencies of the successful calls, sorted
	failed int             // the number of failed calls
	cpu    time.Duration   // processor time of the nodes, if it is measured
	first  string          // the message of the first failure
}

// add includes the results of another load.
func (s *sample) add(more *sample) {
	s.took, s.failed, s.cpu, s.first = s.took+more.took, s.failed+more.failed, s.cpu+more.cpu, cmp.Or(s.first, more.first)
	s.each = append(s.each, more.each...)
	slices.Sort(s.each)
}

// rate returns the successful calls per second.
func (s *sample) rate() float64 { return float64(len(s.each)) / s.took.Seconds() }

// at returns a quantile of the latencies, such as the median for 0.5.
func (s *sample) at(q float64) time.Duration { return quantile(s.each, q) }

// quantile returns the value below which the share q of the sorted values lies, 0 if there are none.
func quantile(sorted []time.Duration, q float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(int(q*float64(len(sorted))), len(sorted)-1)]
}

// print prints the sample in one line, and a failure's message in another, if there is one.
func (s *sample) print(w io.Writer, name string) {
	fmt.Fprintf(w, "%-14s %9.0f/s   p50 %8s   p99 %8s   max %8s   %d done, %d failed%s\n", name, s.rate(),
		round(s.at(0.5)), round(s.at(0.99)), round(s.at(1)), len(s.each), s.failed, perOperation(s.cpu, len(s.each)))
	if s.first != "" {
		fmt.Fprintf(w, "%-14s first failure: %s\n", "", s.first)
	}
}

// round formats a duration with no more digits than are of interest.
func round(d time.Duration) string {
	if d > 10*time.Second {
		return d.Round(10 * time.Millisecond).String()
	}
	return d.Round(10 * time.Microsecond).String()
}

// request is an HTTP request without its header.
type request struct {
	method, path string
	body         []byte
}

// work defines the requests of a load. A worker is one of the load's connections. Both functions are called from a single goroutine.
type work struct {
	// next returns the n-th request of worker w, or false if there is none left for it.
	next func(w, n int) (request, bool)
	// check returns an error unless a response to worker w is the expected one. The body is valid until check returns.
	check func(w, status int, body []byte) error
}

// load opens clients connections, spread over the addresses. Each sends one request after the other, until ctx ends or no requests are
// left. Requests that fail are counted in the sample, and are no error of load.
func load(ctx context.Context, t target, clients int, do work) (*sample, error) {
	p, err := newPoller(t, clients, do)
	if err != nil {
		return nil, err
	}
	defer p.close()

	begin, cpu := time.Now(), t.processorTime()
	if err := p.run(ctx); err != nil {
		return nil, err
	}

	p.result.took, p.result.cpu = time.Since(begin), t.processorTime()-cpu
	slices.Sort(p.result.each)
	return &p.result, nil
}

// want takes the results of conn.do. It returns err if there is one, and otherwise an error unless the status is one of codes.
func want(status int, body []byte, err error, codes ...int) error {
	if err != nil {
		return err
	}
	if slices.Contains(codes, status) {
		return nil
	}
	return fmt.Errorf("status %d: %.200s", status, body)
}
