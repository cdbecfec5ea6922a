package runcmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// defaultOverlap outlasts the connections of common pools: half an hour in HikariCP and sqlx, and an hour in pgx and psycopg.
const defaultOverlap = 70 * time.Minute

// longestOverlap is the most that -overlap may ask of a credential with the given life.
func longestOverlap(life time.Duration) time.Duration { return life / 2 }

// longestDefaultOverlap is less, so that a third credential is never needed, and an outage does not at once shorten the overlap.
func longestDefaultOverlap(life time.Duration) time.Duration {
	return (life / 5 * 2).Truncate(time.Second)
}

// checkFirst returns an error if the first credential shows that the flags cannot be obeyed.
func (f *fileRunner) checkFirst(first *client.Secret, life time.Duration) error {
	wanted := f.flags.overlap.Duration()
	switch {
	// A second holder of a lock is what a lock prevents, and a command must not outlive its lock.
	case first.MountType == "lock":
		return kit.Usagef(`-file cannot be used with a lock. Use "leasehold lock".`)

	case isStaticPassword(first) && wanted != 0:
		return kit.Usagef("-overlap cannot be used with a static role. Set the overlap of the role instead.")

	case wanted > longestOverlap(life):
		err := fmt.Errorf("the credential can live for %s, which allows an overlap of %s at most", kit.FormatDuration(life),
			kit.FormatDuration(longestOverlap(life)))
		return kit.Local(err, "planning an overlap of "+kit.FormatDuration(wanted),
			"a shorter -overlap, or a higher maximum TTL for the role and for the token.")
	}
	return nil
}

// chooseOverlap sets the overlap for a credential with the given life, and says so if that is less than the command may count on.
func (f *fileRunner) chooseOverlap(life time.Duration) {
	given := f.flags.overlap.Duration()
	overlap := min(given, longestOverlap(life))
	if given == 0 {
		overlap = min(defaultOverlap, longestDefaultOverlap(life))
	}

	isShortened := life != 0 && overlap < cmp.Or(given, defaultOverlap)
	if isShortened && overlap != f.overlap {
		fmt.Fprintf(f.out.Stderr, "Note: the credential can live for %s, so the overlap is %s. A connection must not be kept for longer.\n",
			kit.FormatDuration(life), kit.FormatDuration(overlap))
	}
	f.overlap = overlap
}
