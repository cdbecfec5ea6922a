//go:build system && release

package packaging

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// series is what TestBehindOneAddress plays behind each balancer.
type series struct {
	balancers []string
	rounds    int           // how often each kind of planned work and fault happens
	ttl       time.Duration // the TTL of the holders' locks and leases
	settings  []string      // the settings with which the nodes start
	short     bool
}

// chosenSeries returns the series that scripts/failover.sh asks for, or else the short one. That has longer times, so that a stall
// of the machine fails no call and costs no lease.
func chosenSeries(t *testing.T) series {
	balancers := []string{"haproxy", "nginx", "caddy", "tcp"}
	switch behind := os.Getenv("LEASEHOLD_BEHIND"); behind {
	case "":
		settings := append(harness.Steady(), "LEASEHOLD_DRAIN_TIME=8s", "LEASEHOLD_FORWARD_HOLD=8s")
		return series{balancers: balancers, rounds: 1, ttl: 40 * time.Second, settings: settings, short: true}
	case "all":
	default:
		balancers = []string{behind}
	}
	rounds, err := strconv.Atoi(os.Getenv("LEASEHOLD_OTHERS"))
	if err != nil || rounds < 1 {
		t.Fatal("LEASEHOLD_OTHERS must be the number of rounds, at least 1")
	}
	return series{balancers: balancers, rounds: rounds, ttl: 15 * time.Second}
}

// TestBehindOneAddress checks that planned work fails no call, that a lost node costs no lease, and that one client's errors stay
// its own. It prints the table of docs/internals/reliability.md.
//
// Most of its time is waiting, so each part has its own cluster, and all run at once whatever -parallel says. The balancers share
// these clusters: more nodes would starve each other on two cores.
func TestBehindOneAddress(t *testing.T) {
	s := chosenSeries(t)
	var rows []*row
	addRow := func(format string, args ...any) *row {
		r := &row{name: fmt.Sprintf(format, args...), failed: make(map[string]int), all: make(map[string]int)}
		rows = append(rows, r)
		return r
	}

	calls := callRows{
		restarts:  addRow("failed calls in %d rolling restarts", s.rounds),
		stepDowns: addRow("failed calls in %d step-downs", s.rounds),
		waiters:   addRow("failed waits of `client` and `lock` in both"),
		others:    addRow("others' failed calls while one client only gets errors"),
	}

	var parts sync.WaitGroup
	parts.Go(func() { t.Run("calls", func(t *testing.T) { s.playCalls(t, calls) }) })
	for _, f := range nodeFaults {
		time.Sleep(5 * time.Second) // or all parts would start their processes at the same moments
		lost := addRow("lost locks and leases, a node %s %d times", f.name, s.rounds)
		parts.Go(func() { t.Run(f.name, func(t *testing.T) { s.playFault(t, f, lost) }) })
	}
	parts.Wait()

	fmt.Printf("\n| behind | %s |\n|---|%s\n", strings.Join(s.balancers, " | "), strings.Repeat("---|", len(s.balancers)))
	for _, r := range rows {
		r.print(s.balancers)
	}
}

// start starts a cluster with the balancers before it.
func (s series) start(t *testing.T) (*cluster, []balancer) {
	c := startCluster(t, s.settings...)
	var balancers []balancer
	for _, kind := range s.balancers {
		balancers = append(balancers, startBalancer(t, c, kind))
	}
	return c, balancers
}

// narrate logs a step, but only with -v. The summary of a failed run shows a test's first messages, which must be its errors.
func narrate(t *testing.T, format string, args ...any) {
	t.Helper()
	if testing.Verbose() {
		t.Logf(format, args...)
	}
}

// row counts the outcomes for a row of the table.
type row struct {
	name string

	mu          sync.Mutex     // guards the fields below
	failed, all map[string]int // by kind of balancer
}

// note counts an outcome, and fails the test if it is an error. The time is for finding it in the nodes' logs.
func (r *row) note(t *testing.T, b balancer, what string, err error) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all[b.kind]++
	if err != nil {
		r.failed[b.kind]++
		t.Errorf("%s behind %s: %s: %s", time.Now().Format("15:04:05.000"), b.kind, what, strings.Join(strings.Fields(err.Error()), " "))
	}
}

// print prints the row as Markdown, unless its part was not played.
func (r *row) print(kinds []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.all) == 0 {
		return
	}
	fmt.Print("| ", r.name)
	for _, kind := range kinds {
		fmt.Printf(" | %d of %d", r.failed[kind], r.all[kind])
	}
	fmt.Println(" |")
}
