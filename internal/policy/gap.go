package policy

import (
	"bytes"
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
	exact         bool // the pattern has no wildcard
	glob          bool // the pattern ends in "*"
	firstWildcard int  // the position of its first wildcard, or of its end
	plusCount     int  // number of "+" segments
}

func (r *rule) rank() rank {
	return rank{exact: r.isExact(), glob: r.glob, firstWildcard: int(r.firstWildcard), plusCount: int(r.plusCount)}
}

// compare is positive if r has priority over other, and negative if other has. If it is 0 for two patterns without "+" that match one
// path, they are the same.
func (r rank) compare(other rank) int {
	switch {
	case r.exact != other.exact:
		return priorityIf(r.exact)
	case r.firstWildcard != other.firstWildcard:
		return priorityIf(r.firstWildcard > other.firstWildcard)
	case r.glob != other.glob:
		return priorityIf(!r.glob)
	case r.plusCount != other.plusCount:
		return priorityIf(r.plusCount < other.plusCount)
	default:
		return 0
	}
}

// priorityIf returns the result of compare for two ranks that differ.
func priorityIf(wins bool) int {
	if wins {
		return 1
	}
	return -1
}

// couldMatch reports whether some values in its gaps make a pattern match a path, and the highest rank that it could then have.
// wildcards means that the values may be wildcards too.
func couldMatch(pattern []byte, path string, wildcards bool) (rank, bool) {
	// For a very long path the worst is assumed, a match of the highest rank, which bounds the work.
	if len(path) > MaxPattern {
		return rank{exact: true, firstWildcard: len(path) + 1}, true
	}

	// The array keeps the usual case on the stack.
	var buf [128]int16
	var ends matchEnds
	if len(path) < len(buf) {
		ends = buf[:len(path)+1]
	} else {
		ends = make(matchEnds, len(path)+1)
	}

	body, glob := bytes.CutSuffix(pattern, []byte("*"))
	plusCount, ok := ends.follow(body, path, wildcards)
	if !ok {
		return rank{}, false
	}

	if !glob {
		firstWildcard := ends.firstWildcard(len(path))
		matchesWholePath := firstWildcard >= 0
		if matchesWholePath {
			return rank{exact: plusCount == 0, firstWildcard: firstWildcard, plusCount: plusCount}, true
		}

		// The pattern matches only the beginning of the path, which is enough if a value can supply the closing "*".
		valueCanEndInGlob := wildcards && isGap(body[len(body)-1])
		if !valueCanEndInGlob {
			return rank{}, false
		}
	}

	// The "*" matches any rest, so the part before it may end wherever that ranks highest.
	best := rank{glob: true, plusCount: plusCount}
	for pos := range ends {
		best.firstWildcard = max(best.firstWildcard, ends.firstWildcard(pos))
	}
	return best, true
}

func isGap(c byte) bool { return c == narrowGap || c == wideGap }

// matchEnds has an element for each position in a path, including its end. It is 0 if the part of a pattern that was followed so far
// cannot end there. Otherwise it is noPlus, or 1 more than the latest position that the first "+" can have. So of two elements, the
// greater stands for the higher rank.
type matchEnds []int16

// noPlus is the element of matchEnds for a match that has used no "+". It is greater than all others.
const noPlus = MaxPattern + 2

// firstWildcard returns the position of the first wildcard of a pattern that ends at pos, -1 if it cannot end there.
func (ends matchEnds) firstWildcard(pos int) int {
	if ends[pos] == noPlus {
		return pos
	}
	return int(ends[pos]) - 1
}

// follow finds where in path a pattern without its "*" can end, and returns the number of its "+" segments. ok is false if it can end
// nowhere.
func (ends matchEnds) follow(body []byte, path string, wildcards bool) (plusCount int, ok bool) {
	ends[0] = noPlus
	for i := 0; i < len(body); {
		length := literalLength(body, i)
		switch {
		case length > 0:
			ends.followLiteral(body[i:i+length], path)
			i += length
		case body[i] == '+':
			ends.followPlus(path)
			plusCount++
			i++
		default:
			wide := body[i] == wideGap
			ends.followGap(path, wide, wildcards)
			i++
		}

		if slices.Max(ends) == 0 {
			return plusCount, false
		}
	}
	return plusCount, true
}

// literalLength returns the number of bytes from a position to the next gap or "+" segment.
func literalLength(body []byte, from int) int {
	for i := from; i < len(body); i++ {
		if isGap(body[i]) || isPlusSegment(body, i) {
			return i - from
		}
	}
	return len(body) - from
}

// isPlusSegment reports whether the byte at i is a "+" that is a whole segment, and so a wildcard.
func isPlusSegment(body []byte, i int) bool {
	return body[i] == '+' && isWholeSegment(body, i)
}

func isWholeSegment(body []byte, i int) bool {
	beginsSegment := i == 0 || body[i-1] == '/'
	endsSegment := i+1 == len(body) || body[i+1] == '/'
	return beginsSegment && endsSegment
}

// followLiteral follows text without wildcards or gaps.
func (ends matchEnds) followLiteral(text []byte, path string) {
	// Going backward, each element is read before it is overwritten.
	for end := len(path); end >= 0; end-- {
		start := end - len(text)
		canStart := start >= 0 && ends[start] != 0
		if canStart && path[start:end] == string(text) {
			ends[end] = ends[start]
		} else {
			ends[end] = 0
		}
	}
}

// followPlus follows a "+", which takes each match to the end of its segment.
func (ends matchEnds) followPlus(path string) {
	var best int16 // the best of the matches that have reached the current segment
	for pos := range ends {
		if ends[pos] != 0 {
			withPlus := int16(ends.firstWildcard(pos) + 1)
			best = max(best, withPlus)
		}

		endsSegment := pos == len(path) || path[pos] == '/'
		if endsSegment {
			ends[pos] = best
			best = 0
		} else {
			ends[pos] = 0
		}
	}
}

// followGap follows a missing value. A value neither is empty nor has an empty segment, but wildcards in it can match these.
func (ends matchEnds) followGap(path string, wide, wildcards bool) {
	var running int16 // the best of the matches whose value has begun before pos
	for pos := range ends {
		beginning := ends[pos] // the match whose value would begin at pos
		atSlash := pos < len(path) && path[pos] == '/'
		afterSlash := pos > 0 && path[pos-1] == '/'

		// Can a value end here? Without wildcards, it must not be empty or end in a slash.
		switch {
		case wildcards:
			ends[pos] = max(running, beginning)
		case afterSlash:
			ends[pos] = 0
		default:
			ends[pos] = running
		}

		// Can a value include the byte at pos? Only a wide one can include a slash, and without wildcards not as its first byte or
		// after another slash.
		anyValueContinues := !atSlash || (wide && wildcards)
		runningValueContinues := wide && !afterSlash
		if anyValueContinues {
			running = max(running, beginning)
		} else if !runningValueContinues {
			running = 0
		}
	}
}

// matchesPath reports whether a pattern without gaps matches a path.
func matchesPath(pattern []byte, path string) bool {
	body, glob := bytes.CutSuffix(pattern, []byte("*"))
	pos := 0
	for i, c := range body {
		switch {
		case isPlusSegment(body, i):
			for pos < len(path) && path[pos] != '/' {
				pos++
			}
		case pos < len(path) && path[pos] == c:
			pos++
		default:
			return false
		}
	}
	return glob || pos == len(path)
}
