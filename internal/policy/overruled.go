package policy

import (
	"fmt"
	"slices"
	"strings"
)

// Overruled returns a warning for each deny rule that can never apply, because on every path that it matches a broader rule
// of the same policy has priority and grants something. People write "secret/+/private/*" beside "secret/*" and expect the
// first to be more specific; it is not, since the first wildcards of both are at the same position.
func (p *Policy) Overruled() []string {
	p = p.asWritten()

	var warnings []string
	var c *Compiled // compiled only if a rule has to be checked
	for i := range p.Rules {
		r := &p.Rules[i]

		// Only a deny with both a "+" and a closing "*" can be overruled on all of its paths.
		hasBothWildcards := strings.HasSuffix(r.Path, "*") && strings.Contains(r.Path, "+")
		if r.Capabilities != Deny || !hasBothWildcards {
			continue
		}

		if c == nil {
			c = Compile(p)
		}
		winner := c.overrulingRule(r.Path)
		if !winner.grants() {
			continue
		}

		warning := fmt.Sprintf("path %q on line %d denies nothing: path %q on line %d takes precedence wherever it matches, "+
			"since the first wildcards of both are at the same position: write out what the first + stands for",
			shorten(r.Path), r.Line, shorten(winner.pattern), p.lineOf(winner.pattern))
		warnings = append(warnings, warning)
	}
	return warnings
}

// asWritten returns the policy with its templates as ordinary text, which ranks like a value.
func (p *Policy) asWritten() *Policy {
	if !p.Templated() {
		return p
	}
	plain := &Policy{Name: p.Name, Rules: slices.Clone(p.Rules)}
	for i := range plain.Rules {
		plain.Rules[i].template = nil
	}
	return plain
}

// overrulingRule returns the rule that has priority on every path that a pattern matches, nil if there is none. One path is enough for the
// check: one where the pattern's wildcards match segments that no pattern contains literally, and which has more segments than any pattern
// with a "+". A different rule that applies there covers those wildcards with its own, so it matches every path that the pattern matches.
func (c *Compiled) overrulingRule(pattern string) *rule {
	segments := strings.Split(strings.TrimSuffix(pattern, "*"), "/")
	for i, segment := range segments {
		if segment == "+" {
			segments[i] = unusedSegment
		}
	}
	extraSegments := strings.Repeat("/"+unusedSegment, int(c.outline.depth))
	path := strings.Join(segments, "/") + unusedSegment + extraSegments

	winner := c.tree.find(path, allPatterns)
	if winner == nil || winner.pattern == pattern {
		return nil
	}
	return winner
}

// lineOf returns the first line with a rule for a pattern.
func (p *Policy) lineOf(pattern string) int {
	for i := range p.Rules {
		if p.Rules[i].Path == pattern {
			return p.Rules[i].Line
		}
	}
	return 0
}
