package failover

import (
	"bufio"
	"fmt"
	"maps"
	"os"
	"sync"
	"time"

	"github.com/leasehold/leasehold/test/failover/history"
)

// recorder writes every event to a file and passes it to the checker. It is safe for concurrent use.
type recorder struct {
	mu         sync.Mutex // guards the fields below; Run.report reads violations and checker without it, at the end of the run
	file       *os.File
	buffer     *bufio.Writer
	checker    *history.Checker
	violations []history.Violation
	failed     error // the first error of writing the file

	acked     map[history.Verb]int // acknowledged calls of clients, by verb
	unknown   int                  // attempts whose outcome is unknown
	calls     int                  // attempts of clients, also those without effect
	missed    int                  // attempts that were not sent or not served, or whose outcome is unknown
	writeGaps writeGaps
}

// writeGaps measures the pauses between acknowledged writes during one strike. Its points in time count from the start of the run.
type writeGaps struct {
	last, gap time.Duration // the latest acknowledgment, and the longest pause between two
	done      time.Duration // when the fault was in place; 0 before that
	since     time.Duration // when the strike began, or when all nodes were restarted
	first     time.Duration // the earliest acknowledgment of a write that began after done; 0 if there is none yet
}

func newRecorder(path string) (*recorder, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &recorder{
		file: file, buffer: bufio.NewWriterSize(file, 1<<16), checker: history.NewChecker(), acked: map[history.Verb]int{},
	}, nil
}

// add writes an event to the file, passes it to the checker, and counts it.
func (r *recorder) add(e history.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if err := history.Write(r.buffer, e); err != nil && r.failed == nil {
		r.failed = err
	}
	r.violations = append(r.violations, r.checker.Add(e)...)

	// Only calls of clients count: those of audits have the client 0.
	if e.Client > 0 && e.Outcome == history.OK {
		r.acked[e.Verb]++
		if e.Verb != history.Lookup && e.Verb != history.List {
			r.writeGaps.acknowledged(e.Call, e.Back)
		}
	}
}

// countAttempt counts a client's attempt.
func (r *recorder) countAttempt(a response) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++
	if a.unknown() {
		r.unknown++
	}
	if a.unknown() || a.didNothing() {
		r.missed++
	}
}

// violate records a violation that the checker cannot see.
func (r *recorder) violate(rule, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, history.Violation{Rule: rule, What: fmt.Sprintf(format, args...)})
}

// acknowledged records a write that began at call and was acknowledged at back.
func (p *writeGaps) acknowledged(call, back time.Duration) {
	// Clients may report their writes in another order than they were acknowledged, so the earliest one can come later.
	if p.done > 0 && call > p.done && (p.first == 0 || back < p.first) {
		p.first = back
	}
	p.gap = max(p.gap, back-p.last)
	p.last = max(p.last, back)
}

// watch starts a new measurement of the pauses between writes.
func (r *recorder) watch(from time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeGaps = writeGaps{since: from, last: from}
}

// struck records that the fault is in place. A write that began earlier may still have been served by the struck node, so it does not count
// as the first one after the strike.
func (r *recorder) struck(now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeGaps.done = now
}

// restarted records that all nodes are being started. The time until the next write counts from here.
func (r *recorder) restarted(now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writeGaps.since = now
}

// measured returns two durations. first lasts from the start of the measurement, or from the restart of all nodes, until the acknowledgment
// of the first write that began after the strike; it is 0 if there is none yet. gap is the longest time without an acknowledged write.
func (r *recorder) measured(now time.Duration) (first, gap time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.writeGaps.first > 0 {
		first = r.writeGaps.first - r.writeGaps.since
	}
	return first, max(r.writeGaps.gap, now-r.writeGaps.last)
}

// counts is a copy of the counters.
type counts struct {
	checked, violations, calls, missed, unknown, acked int
}

func (r *recorder) counts() counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := counts{checked: r.checker.Checked, violations: len(r.violations), calls: r.calls, missed: r.missed, unknown: r.unknown}
	for _, a := range r.acked {
		n.acked += a
	}
	return n
}

// tally returns what the run has seen so far.
func (r *recorder) tally(kills int) history.Tally {
	r.mu.Lock()
	defer r.mu.Unlock()
	return history.Tally{
		Acked: maps.Clone(r.acked), Unknown: r.unknown, Kills: kills,
		Expired: r.checker.Expired, Undecided: r.checker.Undecided, Locks: r.checker.Locks(),
	}
}

// close flushes and closes the file, and returns the first error of writing it.
func (r *recorder) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.buffer.Flush(); err != nil && r.failed == nil {
		r.failed = err
	}
	if err := r.file.Close(); err != nil && r.failed == nil {
		r.failed = err
	}
	return r.failed
}
