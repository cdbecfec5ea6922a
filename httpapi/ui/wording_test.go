package ui_test

import (
	"regexp"
	"testing"
)

// TestWording looks for mistakes that show only once a sentence is filled in, often in states that are hard to reach in a browser.
func TestWording(t *testing.T) {
	mistakes := map[string]*regexp.Regexp{
		`a relative time such as "17s ago" or "in 4m" takes no preposition`: regexp.MustCompile(
			`(?i)\b(since|until|from|to|for|at|in|after|before) (["\x60],\s*|\$\{)(when|time|coming|relative)\(`),
		`a target that is down may respond with errors, so say "is down"`: regexp.MustCompile(
			`(?i)\btargets?\b.*\b(no|not|stopped) (answer|respon)`),
	}
	eachFile(t, func(name, text string) {
		for rule, pattern := range mistakes {
			for _, found := range pattern.FindAllString(text, -1) {
				t.Errorf("%s has %q: %s", name, found, rule)
			}
		}
	})
}
