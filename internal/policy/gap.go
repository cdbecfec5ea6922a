package policy

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
)

// Gap is a value that a rule's template lacks.
type Gap struct {
	Rule     string // the pattern as written
	Selector string
	Reason   string
}

func (g Gap) String() string { return fmt.Sprintf("%s for {{%s}}", g.Reason, g.Selector) }

// These bytes stand for missing values in a pattern. Policies and values are UTF-8, which has neither.
const (
	narrowGap = 0xfe // any text within one segment
	wideGap   = 0xfd // any text, also of several segments
)

// rank is the part of the order of patterns that can be told without knowing the values in them.
type rank struct {
	exact, glob bool
	wild, plus  int // as in rule
}

func (r *rule) rank() rank { return rank{r.exact(), r.glob, r.wild, r.plus} }

// compare is positive if r has priority over s, and negative if s has. If it is 0 for two patterns without "+" that match one path,
// they are the same.
func (r rank) compare(s rank) int {
	first := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return 1
		}
		return -1
	}
	return cmp.Or(first(r.exact, s.exact), cmp.Compare(r.wild, s.wild), first(s.glob, r.glob), cmp.Compare(s.plus, r.plus))
}

// couldMatch reports whether some values in its gaps make a pattern match a path, and the highest rank that it could then have.
// wildcards means that the values may be wildcards too.
func couldMatch(pattern []byte, path string, wildcards bool) (rank, bool) {
	body, glob := bytes.CutSuffix(pattern, []byte("*"))
	if len(path) > MaxPattern {
		return rank{exact: true, wild: len(path) + 1}, true // assuming the worst bounds the work
	}
	var room [128]int16
	s := ends(room[:min(len(room), len(path)+1)])
	if len(path) >= len(room) {
		s = make(ends, len(path)+1)
	}
	plus, some := s.follow(body, path, wildcards)
	if !some {
		return rank{}, false
	}
	if wild := s.wild(len(path)); !glob && wild >= 0 {
		return rank{exact: plus == 0, wild: wild, plus: plus}, true
	}
	if last := body[len(body)-1]; !glob && !(wildcards && (last == narrowGap || last == wideGap)) {
		return rank{}, false
	}
	best := rank{glob: true, plus: plus}
	for at := range s {
		best.wild = max(best.wild, s.wild(at))
	}
	return best, true
}

// ends has an element for each position in a path. It is 0 if the part of a pattern that was followed so far cannot end there.
// Otherwise it is noPlus, or 1 more than the latest position that the first "+" can have.
type ends []int16

const noPlus = MaxPattern + 2

// wild returns the position of the first wildcard of a pattern that ends at a position, -1 if it cannot end there.
func (s ends) wild(at int) int {
	if s[at] == noPlus {
		return at
	}
	return int(s[at]) - 1
}

// follow finds where in path a pattern without its "*" can end, and returns the number of its "+" segments.
func (s ends) follow(body []byte, path string, wildcards bool) (plus int, some bool) {
	s[0] = noPlus
	for i := 0; i < len(body); {
		switch length := literalLength(body, i); {
		case length > 0:
			s.literal(body[i:i+length], path)
			i += length - 1
		case body[i] == '+':
			s.segment(path)
			plus++
		default:
			s.gap(path, body[i] == wideGap, wildcards)
		}
		i++
		if slices.Max(s) == 0 {
			return plus, false
		}
	}
	return plus, true
}

// literalLength returns the number of bytes from a position to the next gap or "+" segment.
func literalLength(body []byte, from int) int {
	for i := from; i < len(body); i++ {
		if c := body[i]; c == narrowGap || c == wideGap || (c == '+' && isSegment(body, i)) {
			return i - from
		}
	}
	return len(body) - from
}

// isSegment reports whether the byte at i is a whole segment.
func isSegment(body []byte, i int) bool {
	return (i == 0 || body[i-1] == '/') && (i+1 == len(body) || body[i+1] == '/')
}

func (s ends) literal(text []byte, path string) {
	for end := len(path); end >= 0; end-- {
		start := end - len(text)
		s[end] = 0
		if start >= 0 && s[start] != 0 && path[start:end] == string(text) {
			s[end] = s[start]
		}
	}
}

// segment follows a "+".
func (s ends) segment(path string) {
	var open int16
	for at := range s {
		if s[at] != 0 {
			open = max(open, int16(s.wild(at)+1))
		}
		s[at] = 0
		if at == len(path) || path[at] == '/' {
			s[at], open = open, 0
		}
	}
}

// gap follows a missing value. A value neither is empty nor has an empty segment, but wildcards in it can match these.
func (s ends) gap(path string, wide, wildcards bool) {
	var open int16 // the best of the values that have begun before at
	for at := range s {
		begins, slash, afterSlash := s[at], at < len(path) && path[at] == '/', at > 0 && path[at-1] == '/'
		switch {
		case wildcards:
			s[at] = max(open, begins)
		case afterSlash:
			s[at] = 0
		default:
			s[at] = open
		}
		switch {
		case !slash, wide && wildcards:
			open = max(open, begins)
		case !wide, afterSlash:
			open = 0
		}
	}
}

// fits reports whether a pattern without gaps matches a path.
func fits(pattern []byte, path string) bool {
	body, glob := bytes.CutSuffix(pattern, []byte("*"))
	at := 0
	for i, c := range body {
		switch {
		case c == '+' && isSegment(body, i):
			for at < len(path) && path[at] != '/' {
				at++
			}
		case at < len(path) && path[at] == c:
			at++
		default:
			return false
		}
	}
	return glob || at == len(path)
}
