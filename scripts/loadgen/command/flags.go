package command

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/duration"
)

// Count defines a flag for a number of at least 1.
func Count(flags *flag.FlagSet, name string, value int, usage string) *int {
	return positive(flags, name, value, usage, strconv.Atoi)
}

// Factor defines a flag for a number above 0, which is 1 by default.
func Factor(flags *flag.FlagSet, name, usage string) *float64 {
	return positive(flags, name, 1, usage, func(text string) (float64, error) { return strconv.ParseFloat(text, 64) })
}

// Length defines a flag for a duration above 0.
func Length(flags *flag.FlagSet, name string, value time.Duration, usage string) *time.Duration {
	return positive(flags, name, value, usage, duration.Parse)
}

// Duration defines a flag for a duration that may be 0, and stores it in to.
func Duration(flags *flag.FlagSet, to *time.Duration, name string, value time.Duration, usage string) {
	*to = value
	flags.Func(name, fmt.Sprintf("%s (default %v)", usage, value), func(text string) (err error) {
		*to, err = duration.Parse(text)
		return err
	})
}

func positive[T int | float64 | time.Duration](flags *flag.FlagSet, name string, value T, usage string, parse func(string) (T, error)) *T {
	flags.Func(name, fmt.Sprintf("%s (default %v)", usage, value), func(text string) (err error) {
		if value, err = parse(text); err == nil && value <= 0 {
			return errors.New("it must be positive")
		}
		return err
	})
	return &value
}

// List defines a flag that may be repeated, and whose values may also be separated by commas.
func List(flags *flag.FlagSet, name, usage string) *[]string {
	var values []string
	flags.Func(name, usage+"; repeat the flag, or separate them by commas", func(text string) error {
		values = append(values, strings.Split(text, ",")...)
		return nil
	})
	return &values
}
