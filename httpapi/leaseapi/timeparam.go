package leaseapi

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxUnixSeconds is the largest number that is read as seconds since 1970. Larger numbers are milliseconds.
const maxUnixSeconds = 100_000_000_000

// parseTime reads a time as people write it: RFC 3339, a date, seconds or milliseconds since 1970, "now", or a duration from now, such as
// "+1h" or "-7d". ok is false for any other text. A time before 1970 becomes 1, because 0 stands for no time.
func parseTime(text string, now lease.Time) (at lease.Time, ok bool) {
	// An unescaped "+" in a query arrives as a space. It can begin a duration, or the zone of an RFC 3339 time.
	if strings.HasPrefix(text, " ") || strings.Contains(text, "T") {
		text = strings.ReplaceAll(text, " ", "+")
	}
	if text == "now" {
		return now, true
	}

	if text != "" && (text[0] == '+' || text[0] == '-') {
		d, err := field.ParseDuration(text[1:])
		if text[0] == '-' {
			d = -d
		}
		return max(now.Add(d), 1), err == nil && len(text) > 1
	}

	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if n > maxUnixSeconds {
			return inRange(time.UnixMilli(n)), true
		}
		return inRange(time.Unix(n, 0)), true
	}

	for _, layout := range [...]string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return inRange(t), true
		}
	}
	return 0, false
}

// inRange returns t as log time, which begins in 1970 and ends in 2262. A time outside of that range becomes the earliest or the latest
// one.
func inRange(t time.Time) lease.Time {
	switch {
	case t.Year() > 2261:
		return math.MaxInt64
	case t.Year() < 1970:
		return 1
	}
	return max(lease.At(t), 1)
}

// timeOf reads a parameter with a time, 0 if it is absent. If it is invalid, the error is recorded in the reader.
func timeOf(in *field.Reader, name string, now lease.Time) lease.Time {
	text := in.String(name)
	if text == "" {
		return 0
	}

	at, ok := parseTime(text, now)
	if !ok {
		in.Failf("%s: %q is not a time: expected something like 2026-01-31T15:04:05Z, seconds since 1970, or +1h and -2h from now",
			name, lease.Printable(text))
	}
	return at
}
