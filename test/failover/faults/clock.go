package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// ClockTag is the build tag of nodes that read the error of their clock from a file; see cmd/leasehold.
const ClockTag = "faultclock"

// ClockVariable is the environment variable with the name of that file.
const ClockVariable = "FAULTCLOCK_FILE"

// CorrectedClocks is the name of the fault in which all clocks are moved forward, and all nodes are then killed.
const CorrectedClocks = "restart after slow clocks were corrected"

// skew is the error of a wrong clock. It is far more than max_clock_skew, and than the TTL of a run's short leases.
const skew = time.Hour

// buildWithClock builds a node whose clock can be set. root is the repository's directory, and to is the path for the binary.
func buildWithClock(ctx context.Context, root, to string) error {
	// "go run" keeps the linked binary in the build cache, which "go build" does not. Instead of running it, cp copies it.
	cmd := exec.CommandContext(ctx, "go", "run", "-tags", ClockTag, "-exec=cp", "./cmd/leasehold", to)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build a node whose clock can be set: %w: %s", err, out)
	}
	return nil
}

// setClock sets the error of a clock. The file is replaced atomically, so the node never reads half of it.
func setClock(file string, off time.Duration) error {
	if err := os.WriteFile(file+".new", []byte(off.String()), 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// setClocks sets the error of the clocks of several nodes.
func (p *Processes) setClocks(off time.Duration, nodes ...int) error {
	for _, n := range nodes {
		if err := setClock(p.clock(n), off); err != nil {
			return err
		}
	}
	return nil
}

// clockFaults returns the faults of the nodes' clocks. The clocks jump at the beginning and at the end of the fault.
func clockFaults(p *Processes, c Cluster) []Fault {
	to := func(off time.Duration) func(context.Context, int) (func() error, error) {
		return func(_ context.Context, node int) (func() error, error) {
			if err := p.setClocks(off, p.struck(node)...); err != nil {
				return nil, err
			}
			return func() error { return p.setClocks(0, p.struck(node)...) }, nil
		}
	}
	corrected := func(ctx context.Context, _ int) (func() error, error) { return p.correctClocks(ctx, c) }
	ahead := func(ctx context.Context, _ int) (func() error, error) { return p.startAhead(ctx, c) }

	const short, long = 3 * time.Second, 10 * time.Second
	return []Fault{
		{Name: "clock of the leader an hour ahead", Aim: Leader, Keeps: true, Strike: to(skew), Least: short, Most: long},
		{Name: "clock of the leader an hour behind", Aim: Leader, Keeps: true, Strike: to(-skew), Least: short, Most: long},
		{Name: "clock of a follower an hour ahead", Aim: Follower, Strike: to(skew), Least: short, Most: long},
		{Name: "clock of a follower an hour behind", Aim: Follower, Strike: to(-skew), Least: short, Most: long},
		{Name: CorrectedClocks, Aim: All, Strike: corrected, Most: time.Second},
		{Name: "restart with most clocks an hour ahead", Aim: All, Strike: ahead, Most: time.Second},
	}
}

// correctClocks moves all clocks forward by an hour while the nodes serve, as NTP does on machines that have booted with slow
// clocks. When the nodes have recorded this, they are killed.
func (p *Processes) correctClocks(ctx context.Context, c Cluster) (func() error, error) {
	err := p.setClocks(skew, p.net.all()...)
	for _, n := range p.net.all() {
		if err == nil {
			err = awaitReading(ctx, c.Dir(n))
		}
	}
	return p.coldStart(ctx, c, err)
}

// startAhead kills all nodes. All clocks except one are an hour ahead when the nodes start again.
func (p *Processes) startAhead(ctx context.Context, c Cluster) (func() error, error) {
	heal, err := p.coldStart(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	if err := p.setClocks(skew, p.net.all()[1:]...); err != nil {
		return nil, errors.Join(err, heal())
	}
	return heal, nil
}

// coldStart kills all nodes, and returns a heal function that starts them, waits for a leader, and sets the clocks right. failed is the
// error of an earlier step. If it is not nil, coldStart kills no node, but heals at once and returns the error.
func (p *Processes) coldStart(ctx context.Context, c Cluster, failed error) (func() error, error) {
	heal := func() error {
		ctx, cancel := context.WithTimeout(context.Background(), startLimit)
		defer cancel()

		started := make(chan error)
		for _, n := range p.net.all() {
			go func() { started <- startAgain(c, n) }()
		}
		var err error
		for range p.net.all() {
			err = errors.Join(err, <-started)
		}
		if err == nil {
			_, err = c.Leader(ctx)
		}
		return errors.Join(err, p.setClocks(0, p.net.all()...))
	}

	for _, n := range p.net.all() {
		if failed == nil {
			failed = c.Kill(ctx, n)
		}
	}
	if failed != nil {
		return nil, errors.Join(failed, heal())
	}
	return heal, nil
}

// awaitReading waits until a node has recorded that its clock is far ahead of log time.
func awaitReading(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for ctx.Err() == nil {
		text, err := os.ReadFile(filepath.Join(dir, "data", "clock"))
		if err != nil {
			return err
		}

		// The file begins with a log time and the time of day at the same moment, both in nanoseconds.
		var log, wall time.Duration
		if _, err := fmt.Sscanf(string(text), "%d %d", &log, &wall); err == nil && wall-log > skew/2 {
			return nil
		}
		sleep.For(ctx, 20*time.Millisecond)
	}
	return fmt.Errorf("%s: the node has not recorded that its clock was corrected: %w", dir, ctx.Err())
}
