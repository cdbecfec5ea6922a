package kit

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/duration"
)

// Seconds is a flag for a duration in the forms that the server accepts: "3600", "1h30m", "7d".
type Seconds time.Duration

// String returns the default that help shows: nothing for 0, which means "not set".
func (s *Seconds) String() string {
	if *s == 0 {
		return ""
	}
	return s.Wire()
}

// Type implements pflag.Value.
func (s *Seconds) Type() string { return "duration" }

// Wire returns the duration as requests carry it, in Go's form: "1h30m0s".
func (s *Seconds) Wire() string { return time.Duration(*s).String() }

// Duration returns the value of the flag.
func (s *Seconds) Duration() time.Duration { return time.Duration(*s) }

// Set implements pflag.Value. It refuses negative durations.
func (s *Seconds) Set(text string) error {
	d, err := duration.Parse(text)
	if err != nil {
		return fmt.Errorf("%q is not a duration: write seconds (3600) or a number with a unit (90s, 30m, 1h, 7d)", text)
	}
	if d < 0 {
		return fmt.Errorf("%q is negative", text)
	}

	*s = Seconds(d)
	return nil
}

// IncrementFlag adds the flag for the requested TTL to cmd.
func IncrementFlag(cmd *cobra.Command, increment *Seconds) {
	cmd.Flags().VarP(increment, "increment", "i", "how long the lease or token should live from now: 3600, 30m, 1h")
}
