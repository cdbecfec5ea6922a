package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// failsMark is the comment above a block whose commands are meant to fail. The block of output after it shows how.
const failsMark = "<!-- fails -->"

const (
	datePattern     = `\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d| [A-Z]{3,4}\b| [+-]\d{2,4}\b)?`
	durationPattern = `(?:\d+[hms]?)+`
)

// variableParts are the parts of shown output that differ in each run: how a page writes each, and what it stands for. The first one
// that matches applies.
var variableParts = []struct{ shown, real string }{
	{`(?m:^ ?…\n)`, `(?:.*\n)*`}, // lines that are left out
	{`\w+…`, `[^\s"]+`},          // the beginning of an ID or a secret
	{`…`, `.*`},                  // a part of a line that is left out
	{datePattern, datePattern},
	{`(?:\d+h)?\d+m\d+s\b`, durationPattern},    // a time that counts down
	{`"ttl": ?\d+`, `"ttl": ?\d+`},              // the same in JSON
	{`(?m:^ttl \w+)`, `ttl ` + durationPattern}, // and in a table
}

// outputPattern returns a regular expression for the real output that a block of output shows.
func outputPattern(shown string) *regexp.Regexp {
	var alternatives []string
	for _, part := range variableParts {
		alternatives = append(alternatives, "("+part.shown+")")
	}
	variable := regexp.MustCompile(strings.Join(alternatives, "|"))

	var pattern strings.Builder
	done := 0
	for _, at := range variable.FindAllStringSubmatchIndex(shown, -1) {
		// Only the group of the part that has matched has a position.
		part := slices.IndexFunc(at[2:], func(position int) bool { return position >= 0 }) / 2

		pattern.WriteString(regexp.QuoteMeta(shown[done:at[0]]))
		pattern.WriteString(variableParts[part].real)
		done = at[1]
	}
	pattern.WriteString(regexp.QuoteMeta(shown[done:]))

	return regexp.MustCompile(`^` + pattern.String() + `$`)
}

// withoutLayout removes what depends on the lengths of values: the widths of columns and of their rules. It also drops empty lines.
func withoutLayout(text string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		line = strings.Join(strings.Fields(line), " ")
		if line != "" {
			out.WriteString(regexp.MustCompile(`-{4,}`).ReplaceAllString(line, "---") + "\n")
		}
	}
	return out.String()
}

// shows reports whether a block of output shows what was really printed, apart from IDs, times and secrets.
func shows(shown, printed string) bool {
	return outputPattern(withoutLayout(shown)).MatchString(withoutLayout(printed))
}

func TestShownOutputIsComparedApartFromIDsTimesAndSecrets(t *testing.T) {
	for _, c := range []struct {
		shown, printed string
		want           bool
	}{
		{"lease_id   demo/a/sRYM…", "lease_id demo/a/30OmYx\n", true},
		{"lease_id   demo/a/sRYM…", "lease_id demo/b/30OmYx\n", false},
		{"lease_id   demo/a/sRYM…", "lease_id demo/a/30OmYx and more\n", false},
		{`"id": "8f2c…",`, `"id": "01a4-77c1",`, true},
		{"Error: … denied", "Error: 403: permission denied", true},
		{"ends 2027-01-04T17:02:11.52Z", "ends 2031-10-14T07:12:00+02:00", true},
		{"ends 2027-01-04 17:02 CET", "ends 2031-10-14 07:12 -03", true}, // a time zone without a name
		{"ends 2027-01-04T17:02:11.52Z", "ends never", false},
		{"in 59m58s", "in 1h", true},
		{`"ttl": 3599,`, `"ttl": 3600,`, true},
		{"ttl  599", "ttl  600", true},
		{"lease_duration 2h", "lease_duration 1h", false},
		{`"lease_duration": 7200`, `"lease_duration": 3600`, false},
		{"a\n  …\nd", "a\nb\nc\nd", true},
		{"a\nd", "a\nb\nc\nd", false},
		{"a", "a\nWARNING! b", false},
		{"a\nb", "a", false},
	} {
		if got := shows(c.shown, c.printed); got != c.want {
			t.Errorf("shows(%q, %q): got %v, want %v", c.shown, c.printed, got, c.want)
		}
	}
}
