package cluster

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// linkInterval is the pause between two rounds of linkWatch. linkRetry replaces it while an attempt has failed.
	linkInterval = 10 * time.Second
	linkRetry    = 2 * time.Second
	// linkFailures is how many attempts in a row must fail for a link to count as cut. Attempts are counted and not time, so that a pause
	// of this process costs only one.
	linkFailures = 6
	// runningAge is how old the last news of a member may be for it to count as running. The leader passes on what it has heard in the
	// round before, so the news is normally up to two rounds old. This must stay well below linkFailures times linkRetry, or a member that
	// has just stopped would count as cut off.
	runningAge = 3 * disksInterval
)

// linkWatch finds members that run, but to which this node cannot connect. Raft does not notice that between followers, which need each
// other only when the leader is lost. Each attempt opens a new connection, as an election does: a firewall may let established ones go on.
// It is safe for concurrent use.
type linkWatch struct {
	*peers
	dial func(context.Context, peer.Addr, byte) (net.Conn, error)
	last *lastReports // when each member last responded to this node or to the leader
	now  func() time.Time

	mu      sync.Mutex             // guards failing
	failing map[string]failingLink // by member ID; replaced as a whole
}

// failingLink is a series of failed attempts to connect to a member that runs.
type failingLink struct {
	attempts int
	err      error // why the last one failed
}

// run connects to all other members again and again, until ctx ends.
func (w *linkWatch) run(ctx context.Context) {
	var failing map[string]failingLink
	for pause := linkInterval; sleep.For(ctx, pause) == nil; {
		// A member that is down is another matter, which the leader reports. So a restart ends the series.
		next := make(map[string]failingLink)
		for id, err := range w.tryAll(ctx) {
			if report, known := w.last.of(id, w.now()); known && report.Ago <= runningAge {
				next[id] = failingLink{attempts: failing[id].attempts + 1, err: err}
			}
		}
		failing = next

		w.mu.Lock()
		w.failing = failing
		w.mu.Unlock()

		pause = linkInterval
		if len(failing) > 0 {
			pause = linkRetry
		}
	}
}

// tryAll connects to the other members at the same time, and returns the errors of the attempts that fail, by member ID.
func (w *linkWatch) tryAll(ctx context.Context) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, peer.DialLimit)
	defer cancel()

	var (
		dials  sync.WaitGroup
		mu     sync.Mutex // guards failed
		failed = make(map[string]error)
	)
	for _, to := range w.addrs() {
		if to.ID == w.self {
			continue
		}
		dials.Go(func() {
			conn, err := w.dial(ctx, to, peer.ProtoCall)
			if err == nil {
				conn.Close()
				return
			}

			mu.Lock()
			defer mu.Unlock()
			failed[to.ID] = err
		})
	}

	dials.Wait()
	return failed
}

// cut returns the members whose links count as cut, by ID, with the error of the last attempt.
func (w *linkWatch) cut() map[string]error {
	w.mu.Lock()
	defer w.mu.Unlock()

	cut := make(map[string]error)
	for id, link := range w.failing {
		if link.attempts >= linkFailures {
			cut[id] = link.err
		}
	}
	return cut
}

// unreachable returns the IDs of the members whose links count as cut, sorted.
func (w *linkWatch) unreachable() []string { return slices.Sorted(maps.Keys(w.cut())) }

// check returns an error for each link that counts as cut.
func (w *linkWatch) check() (problems []error) {
	for id, err := range w.cut() {
		problems = append(problems, fmt.Errorf("%s is running, but %s cannot connect to it: %w", id, w.self, err))
	}
	return problems
}
