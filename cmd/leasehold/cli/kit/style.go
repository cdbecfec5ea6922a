package kit

import (
	"fmt"
	"os"
	"time"

	"github.com/leasehold/leasehold/client"
)

// Color is the number of a color in a terminal's control sequence; "" is the default color.
type Color string

const (
	Plain  Color = ""
	Red    Color = "31"
	Green  Color = "32"
	Yellow Color = "33"
)

// pretty reports whether output to w may have colors, progress bars and relative times. That takes a terminal that is not "dumb", no
// NO_COLOR, and no format chosen by flag or variable, not even table.
func (out *Output) pretty(w any) bool {
	_, variable := client.Env("FORMAT")
	return out.chosen == "" && variable == "" && os.Getenv("NO_COLOR") == "" &&
		os.Getenv("TERM") != "dumb" && IsTerminal(w)
}

// Paint colors text if pretty allows it for w.
func (out *Output) Paint(w any, c Color, text string) string {
	if c == Plain || !out.pretty(w) {
		return text
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

// StatusColor returns the color for the status of a lease.
func StatusColor(status string) Color {
	switch status {
	case client.StatusIrrevocable:
		return Red
	case client.StatusRevoking:
		return Yellow
	}
	return Plain
}

// relativeTime formats t relative to from: "in 4m", "2d ago".
func relativeTime(from, t time.Time) string {
	d := t.Sub(from).Round(time.Second)
	if d < 0 {
		return RoundDuration(-d) + " ago"
	}
	return "in " + RoundDuration(d)
}

// RoundDuration formats a duration as a whole number of seconds, minutes, hours or, from 48 hours on, days. It rounds down, so that it
// never shows more time than is left.
func RoundDuration(d time.Duration) string {
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}

// WithRelativeTime appends the relative time to the text of a table cell, as in "(in 4m)", if key is one of the fields listed below and
// pretty allows it. Otherwise it returns text.
func (out *Output) WithRelativeTime(key, text string) string {
	switch key {
	case "expire_time", "max_expire_time", "token_max_expire_time", "issue_time",
		"last_renewal", "last_renewal_time", "next_attempt", "next_expiry":
	default:
		return text
	}

	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil || !out.pretty(out.Stdout) {
		return text
	}
	return text + " (" + relativeTime(time.Now(), t) + ")"
}
