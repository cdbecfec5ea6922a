package kit

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// Seconds is a flag for a duration in the usual forms that the server accepts: "3600", "1h30m", "7d".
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
	d, err := parseDuration(text)
	if err != nil {
		return err
	}
	*s = Seconds(d)
	return nil
}

// parseDuration parses seconds, a Go duration, or whole days that a Go duration may follow.
func parseDuration(text string) (time.Duration, error) {
	// Go's syntax has neither bare numbers nor days, so these two forms replace its result. Days are rewritten as hours: "1d12h" is parsed
	// as "24h12h".
	d, err := time.ParseDuration(text)
	if n, numeric := strconv.ParseInt(text, 10, 32); numeric == nil {
		d, err = time.Duration(n)*time.Second, nil
	} else if days, rest, ok := strings.Cut(text, "d"); ok {
		if n, numeric := strconv.ParseInt(days, 10, 16); numeric == nil {
			d, err = time.ParseDuration(fmt.Sprintf("%dh%s", n*24, rest))
		}
	}

	if err != nil {
		return 0, fmt.Errorf("%q is not a duration: write seconds (3600) or a number with a unit (90s, 30m, 1h, 7d)", text)
	}
	if d < 0 {
		return 0, fmt.Errorf("%q is negative", text)
	}
	return d, nil
}

// IncrementFlag adds the flag for the requested TTL to cmd.
func IncrementFlag(cmd *cobra.Command, increment *Seconds) {
	cmd.Flags().VarP(increment, "increment", "i", "how long the lease or token should live from now: 3600, 30m, 1h")
}
