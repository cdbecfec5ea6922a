package policy

import (
	"cmp"
	"slices"
	"strings"
)

// rule merges everything that the policies of an ACL say about one pattern, with its rank among patterns.
type rule struct {
	pattern string // as written
	body    string // pattern without its closing "*"
	glob    bool   // the pattern ends in "*"
	wild    int    // the position in body of its first "+" segment, or of its end
	plus    int    // number of "+" segments

	granted     Capability
	unscoped    Capability // the part of granted that a rule grants without lease_scope
	builtin     bool       // it comes only from the default policy's rules for own leases
	constraints *constraints
}

// setPattern initializes a rule that grants nothing yet.
func (r *rule) setPattern(pattern string) {
	r.pattern = pattern
	r.body, r.glob = strings.CutSuffix(pattern, "*")
	r.wild = len(r.body)
	at := 0
	for segment := range strings.SplitSeq(r.body, "/") {
		if segment == "+" {
			r.plus++
			r.wild = min(r.wild, at)
		}
		at += len(segment) + 1
	}
}

// outranks reports whether r applies when both r and s match a path. It is a total order.
func (r *rule) outranks(s *rule) bool {
	switch {
	case s == nil:
		return true
	case r.wild != s.wild:
		return r.wild > s.wild
	case r.glob != s.glob:
		return s.glob
	case r.plus != s.plus:
		return r.plus < s.plus
	case len(r.body) != len(s.body):
		return len(r.body) > len(s.body)
	default:
		return r.body > s.body
	}
}

// prefixTable finds the longest of many prefixes of a string: by a binary search, then by following links from each prefix
// to the next shorter one.
type prefixTable struct {
	entries []prefixEntry // sorted
	shorter []int32       // index of the longest other prefix of this one; -1 if there is none
}

type prefixEntry struct {
	prefix string
	rule   *rule
}

// newPrefixTable takes ownership of entries, which must have different prefixes.
func newPrefixTable(entries []prefixEntry) prefixTable {
	slices.SortFunc(entries, func(a, b prefixEntry) int { return cmp.Compare(a.prefix, b.prefix) })
	t := prefixTable{entries: entries, shorter: make([]int32, len(entries))}
	var open []int32 // prefixes of the current entry; each is a prefix of the next
	for i := range entries {
		for len(open) > 0 && !strings.HasPrefix(entries[i].prefix, entries[open[len(open)-1]].prefix) {
			open = open[:len(open)-1]
		}
		t.shorter[i] = -1
		if len(open) > 0 {
			t.shorter[i] = open[len(open)-1]
		}
		open = append(open, int32(i))
	}
	return t
}

func (t *prefixTable) longest(s string) *rule {
	if i := t.index(s); i >= 0 {
		return t.entries[i].rule
	}
	return nil
}

// index returns the entry with the longest prefix of s, -1 if there is none.
func (t *prefixTable) index(s string) int {
	// All entries between the longest prefix of s and s itself, in byte order, begin with that prefix. So the result is the
	// last entry that does not sort after s, or a prefix of that entry.
	i, found := slices.BinarySearchFunc(t.entries, s, func(e prefixEntry, s string) int { return cmp.Compare(e.prefix, s) })
	if !found {
		i--
	}
	if i < 0 {
		return -1
	}
	shared := commonLength(t.entries[i].prefix, s)
	for j := int32(i); j >= 0; j = t.shorter[j] {
		if len(t.entries[j].prefix) <= shared {
			return int(j)
		}
	}
	return -1
}

func commonLength(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// segmentTree stores the patterns with "+" by their segments.
type segmentTree struct {
	literal map[string]*segmentTree
	plus    *segmentTree
	exact   *rule         // the pattern that ends here
	globs   []prefixEntry // used while building: patterns that end here in "<prefix>*"
	globTab prefixTable   // the same patterns once the tree is built
}

func (t *segmentTree) insert(r *rule) {
	segments := strings.Split(r.body, "/")
	last := ""
	if r.glob {
		last, segments = segments[len(segments)-1], segments[:len(segments)-1]
	}
	for _, segment := range segments {
		t = t.child(segment)
	}
	if !r.glob {
		t.exact = r
		return
	}
	t.globs = append(t.globs, prefixEntry{last, r})
}

func (t *segmentTree) child(segment string) *segmentTree {
	if segment == "+" {
		if t.plus == nil {
			t.plus = &segmentTree{}
		}
		return t.plus
	}
	next := t.literal[segment]
	if next == nil {
		if t.literal == nil {
			t.literal = map[string]*segmentTree{}
		}
		next = &segmentTree{}
		t.literal[segment] = next
	}
	return next
}

// build prepares the tree for searches.
func (t *segmentTree) build() {
	if t == nil {
		return
	}
	t.globTab, t.globs = newPrefixTable(t.globs), nil
	t.plus.build()
	for _, next := range t.literal {
		next.build()
	}
}

// walk is one search through a segmentTree.
type walk struct {
	path string
	best *rule // the highest-ranking match so far
	// bare means that the path is that of a folder to list, without its slash, and that it was already searched with the
	// slash. That search found all patterns that end in "*".
	bare bool
}

func (w *walk) through(t *segmentTree) {
	if t != nil {
		w.visit(t, 0, -1, 0)
	}
}

// visit searches the subtree t. at is where the next segment of the path begins, beyond the end of the path if there is
// none. wild is where the first "+" was used, -1 if none was. plus is the number of "+" so far.
func (w *walk) visit(t *segmentTree, at, wild, plus int) {
	if at > len(w.path) {
		if !w.bare || (t.exact != nil && t.exact.mentionsList()) {
			w.consider(t.exact)
		}
		return
	}
	if !w.bare {
		w.consider(t.globTab.longest(w.path[at:]))
	}
	end := strings.IndexByte(w.path[at:], '/')
	if end < 0 {
		end = len(w.path) - at
	}
	end += at
	if next := t.literal[w.path[at:end]]; next != nil {
		w.visit(next, end+1, wild, plus)
	}
	if t.plus == nil {
		return
	}
	if wild < 0 {
		wild = at
	}
	if w.cannotOutrank(wild, plus+1) {
		return
	}
	w.visit(t.plus, end+1, wild, plus+1)
}

func (w *walk) consider(r *rule) {
	if r != nil && r.outranks(w.best) {
		w.best = r
	}
}

// cannotOutrank reports whether no pattern with its first "+" at wild and at least plus of them can outrank the best match.
// Without this check, a path of k segments could take 2^k steps.
func (w *walk) cannotOutrank(wild, plus int) bool {
	b := w.best
	return b != nil && (b.wild > wild || (b.wild == wild && !b.glob && b.plus < plus))
}
