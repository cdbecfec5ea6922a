package compare

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/measure"
)

// settle is how long a new cluster takes to raise its feature level and come to rest.
const settle = 5 * time.Second

func defineIdle(flags *flag.FlagSet, s *Setting) command.Run {
	length := command.Length(flags, "duration", 10*time.Second, "for how long the followers are watched")
	against := againstFlag(flags)
	s.production, s.audit = true, true

	return func(ctx context.Context) error {
		fmt.Print("| an idle follower of | wake-ups per second | CPU time per second |\n|---|---|---|\n")
		for _, binary := range append([]string{s.binary}, *against...) {
			if err := s.watchIdle(ctx, binary, *length); err != nil {
				return fmt.Errorf("%s: %w", binary, err)
			}
		}
		return nil
	}
}

// watchIdle starts a cluster of a binary, watches its idle followers for length, and prints their row of the table.
func (s *Setting) watchIdle(ctx context.Context, binary string, length time.Duration) error {
	l, err := s.startLeasehold(ctx, binary, binary)
	if err != nil {
		return err
	}
	defer l.nodes.Kill()

	measure.Sleep(ctx, settle)
	leader, err := l.Leader(ctx)
	if err != nil {
		return err
	}
	followers := slices.Delete(l.nodes.IDs(), leader, leader+1)

	before, err := activityOf(followers)
	if err != nil {
		return err
	}
	if !measure.Sleep(ctx, length) {
		return ctx.Err()
	}
	after, err := activityOf(followers)
	if err != nil {
		return err
	}

	// The figures are for one follower and one second.
	seconds := length.Seconds() * float64(len(followers))
	fmt.Printf("| %s | %.0f | %.1f ms |\n", binary,
		float64(after.wakeUps-before.wakeUps)/seconds, 1000*(after.cpu-before.cpu).Seconds()/seconds)
	return nil
}

// activity is what processes have done so far.
type activity struct {
	wakeUps int // voluntary context switches of all threads
	cpu     time.Duration
}

func activityOf(p measure.Processes) (activity, error) {
	wakeUps, wakeUpsErr := p.WakeUps()
	cpu, cpuErr := p.CPUTime()
	return activity{wakeUps, cpu}, errors.Join(wakeUpsErr, cpuErr)
}
