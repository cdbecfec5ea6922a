// Package duration reads durations as people write them, so that a text means the same in a request, a policy, a setting and a flag.
//
//	600  86400.0  8.64e4    whole seconds
//	500ms  1h30m  1.5h      Go's units
//	7d  1d12h  1.5d         days, of 24 hours each
//
// What a place allows, such as a negative duration or a fraction of a second, is for the caller to decide. The package imports only the
// standard library, because the client uses it.
package duration

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Max is the longest time.Duration in whole seconds, 292 years.
const Max = math.MaxInt64 / time.Second * time.Second

// ErrRange is the error for more seconds or days than Max has. It comes with Max or -Max, which a caller may use instead.
var ErrRange = errors.New("the duration is longer than 292 years")

const day = 24 * time.Hour

// days matches a number of days, such as the "1d" of "1d12h".
var days = regexp.MustCompile(`[\d.]+d`)

// Parse returns the duration that text stands for. Its errors are ErrRange and those of time.ParseDuration.
func Parse(text string) (time.Duration, error) {
	if seconds, ok := WholeNumber(text); ok {
		return FromSeconds(seconds)
	}

	// Go has no unit for days, so they are taken out and counted apart.
	var count float64
	withoutDays := days.ReplaceAllStringFunc(text, func(part string) string {
		n, err := strconv.ParseFloat(strings.TrimSuffix(part, "d"), 64)
		if err != nil {
			return part
		}
		count += n
		return "0s"
	})

	// Without days, Go's result stands. So does its error for the text as it was written.
	rest, err := time.ParseDuration(withoutDays)
	if withoutDays == text || err != nil {
		return time.ParseDuration(text)
	}

	// A sign applies to the whole duration.
	sign := time.Duration(1)
	if text[0] == '-' {
		sign = -1
	}

	inDays := math.Round(count * float64(day))
	if inDays > float64(Max-rest.Abs()) {
		return sign * Max, ErrRange
	}
	return sign*time.Duration(inDays) + rest, nil
}

// FromSeconds returns the duration of a number of seconds, or ErrRange.
func FromSeconds(n int64) (time.Duration, error) {
	const most = int64(Max / time.Second)
	switch {
	case n > most:
		return Max, ErrRange
	case n < -most:
		return -Max, ErrRange
	}
	return time.Duration(n) * time.Second, nil
}

// IsBasic reports whether a valid duration is an integer or has only Go's units. Below feature.DurationForms, members can read no other
// form in a policy or in an option of an audit device.
func IsBasic(text string) bool {
	_, notInteger := strconv.ParseInt(text, 10, 64)
	_, notGo := time.ParseDuration(text)
	return notInteger == nil || notGo == nil
}

// wholeDaysFirst matches a duration that begins with its only days, and has no fraction of them.
var wholeDaysFirst = regexp.MustCompile(`^[+-]?\d+d[^d]*$`)

// HasOddDays reports whether text is a duration with a fraction of days, or with days behind another unit. Below feature.DurationForms,
// members read no such form in any place.
func HasOddDays(text string) bool {
	if !strings.Contains(text, "d") || wholeDaysFirst.MatchString(text) {
		return false
	}
	_, err := Parse(text)
	return err == nil
}

// maxExact is the limit up to which a float64 represents every whole number exactly.
const maxExact = 1 << 53

// WholeNumber reads a whole number, also with a decimal point or an exponent: spreadsheets and many libraries write 86400 as 86400.0 or
// 8.64e4.
func WholeNumber(text string) (int64, bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, true
	}

	// ParseFloat would also accept words and hexadecimal digits.
	if strings.Trim(text, "0123456789+-.eE") != "" {
		return 0, false
	}

	f, err := strconv.ParseFloat(text, 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > maxExact {
		return 0, false
	}
	return int64(f), true
}
