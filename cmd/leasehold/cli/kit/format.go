package kit

import (
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/leasehold/leasehold/client"
)

// FormatDuration formats a duration as Vault does, without minutes or seconds that are zero: "1h", "1h5s". Zero is "0s".
func FormatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if i := strings.Index(text, "h0m"); i > 0 {
		text = text[:i+1] + text[i+3:]
	}
	return text
}

// FormatTime formats a time to the second, in its own time zone.
func FormatTime(t time.Time) string { return t.Format(time.RFC3339) }

// HumanSeconds formats a number of seconds as FormatDuration does.
func HumanSeconds(n int64) string { return FormatDuration(time.Duration(n) * time.Second) }

// Thousands formats a count with commas between groups of three digits: "12,345".
func Thousands(n int) string { return humanize.Comma(int64(n)) }

// FormatSize formats a size in binary units: "1.5 MiB", "32 MiB".
func FormatSize(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }

// FormatFrozen describes a freeze for a table cell; "" if there is none.
func FormatFrozen(f *client.Frozen) string {
	if f == nil {
		return ""
	}
	until := "it is thawed"
	if f.Until != nil {
		until = FormatTime(*f.Until)
	}
	return "since " + FormatTime(f.Since) + " until " + until + ": " + f.Reason
}

// FormatTargetDown describes the outage of a target for a table cell; "" if d is nil. If target is given, the text begins with the names of
// its connections that are down.
func FormatTargetDown(d *client.TargetDown, target *client.TargetStatus) string {
	if d == nil {
		return ""
	}

	text := "since " + FormatTime(d.Since) + ": " + d.Error
	if target != nil && len(target.DownConnections) > 0 {
		text = strings.Join(target.DownConnections, ", ") + " " + text
	}
	return text
}
