package policy

import (
	"slices"
	"strings"
)

// unusedSegment is a segment that no pattern contains literally: policies are UTF-8, which has no such byte. Only wildcards
// match it.
const unusedSegment = "\xff"

// These limit the work of a search, roughly in bytes of paths.
const (
	// reachBudget is for all folders of one Reacher together: some 50,000 ordinary paths, or a tenth of a second with the longest
	// possible patterns.
	reachBudget = 4 << 20
	// folderBudget is what each folder gets even when that is used up: some 200 ordinary paths.
	folderBudget = 16 << 10
)

// Reaches reports whether there is a path, folder itself or below it, on which anything is granted, that is, for which
// Capabilities returns something other than deny. A slash at the end of folder does not matter; "" is everything. It
// usually costs a few searches. Only patterns with "+" that grant something below folder and are all overruled by others
// cost more; if there are tens of thousands of them, folder is reported as out of reach.
func (a *ACL) Reaches(folder string) bool { return a.Reacher().Reaches(folder) }

// Reacher is ACL.Reaches for many folders, such as all mounts of a namespace. They share the limit on work, so that a costly policy is
// not paid for once for each. It is for one goroutine.
type Reacher struct {
	a    *ACL
	left int // the rest of reachBudget

	// For an ACL with templates, these are set at the first use.
	filled *ACL // the rules whose templates have values
	depth  int  // as in reach
}

// Reacher returns a Reacher with its full budget.
func (a *ACL) Reacher() *Reacher { return &Reacher{a: a, left: reachBudget} }

// Reaches is ACL.Reaches.
func (m *Reacher) Reaches(folder string) bool {
	a := m.a
	if a.Root() {
		return true
	}
	if a.Len() == 0 {
		return false
	}

	r := reach{a: a, depth: a.depth, left: max(m.left, folderBudget)}
	defer func() { m.left = min(m.left, r.left) }()

	folder = strings.TrimSuffix(strings.TrimLeft(folder, "/"), "/")
	if r.anyGranted(folder) {
		return true
	}
	if folder != "" {
		folder += "/"
	}
	if a.Templated() {
		m.fillTemplates()
		r.depth = m.depth
		return r.withTemplates(m.filled, folder)
	}
	return a.literalBelow(folder) || r.grantedBelow(folder+unusedSegment) || r.plusBelow(a.segments, folder)
}

// fillTemplates compiles the rules whose templates have values, unless that has been done.
func (m *Reacher) fillTemplates() {
	if m.filled != nil {
		return
	}

	complete, incomplete := m.a.filled()
	m.filled = NewACL(&Policy{Rules: complete})
	m.depth = max(m.a.depth, m.filled.depth)
	for i := range incomplete {
		m.depth = max(m.depth, 1+strings.Count(incomplete[i].Path, "/"))
	}
}

// withTemplates tries the paths of the rules with and without templates. A rule that lacks a value can take away what any other
// grants, so no pattern is taken at its word.
func (r *reach) withTemplates(filled *ACL, folder string) bool {
	for _, list := range [][]string{filled.literals(), r.a.literals()} {
		for i, _ := slices.BinarySearch(list, folder); i < len(list) && strings.HasPrefix(list[i], folder) && r.left > 0; i++ {
			if r.anyGranted(list[i]) || r.grantedBelow(list[i]+unusedSegment) {
				return true
			}
		}
	}
	return r.grantedBelow(folder+unusedSegment) || r.plusBelow(filled.segments, folder) || r.plusBelow(r.a.segments, folder)
}

// literalBelow reports whether a pattern without "+" that begins with folder grants anything. It does so on its literal
// path. If it ends in "*", it does so on a path that continues with a segment that no pattern contains and has more
// segments than any pattern: no other pattern that matches there outranks it.
func (a *ACL) literalBelow(folder string) bool {
	list := a.literals()
	i, _ := slices.BinarySearch(list, folder)
	return i < len(list) && strings.HasPrefix(list[i], folder)
}

// grantingLiterals returns the patterns without "+" that grant anything, sorted and without their "*". The list is built on
// first use because few callers need it.
func grantingLiterals(rules map[string]*rule) []string {
	var literals []string
	for _, r := range rules {
		if r.plus == 0 && r.grants() {
			literals = append(literals, r.body)
		}
	}
	slices.Sort(literals)
	return literals
}

// reach is one search for a path on which anything is granted.
type reach struct {
	a     *ACL
	depth int // number of segments of the longest pattern with a "+" or a gap
	left  int // the rest of its budget
}

// anyGranted reports whether anything is granted on a path or on listing it.
func (r *reach) anyGranted(path string) bool {
	if r.left -= len(path) + 16; r.left < 0 {
		return false
	}
	return r.a.applying(path, true).grants() || (!strings.HasSuffix(path, "/") && r.a.applying(path, false).grants())
}

// grantedBelow reports whether anything is granted on path, or on path with further segments that no pattern contains
// literally. There are so many of them that more would make no difference.
func (r *reach) grantedBelow(path string) bool {
	for range r.depth + 1 {
		if r.anyGranted(path) {
			return true
		}
		if r.left < 0 {
			return false
		}
		path += "/" + unusedSegment
	}
	return r.anyGranted(path)
}

// plusBelow checks the patterns with "+" that are longer than folder. Each is tried with wildcards that match segments no
// other pattern contains literally: any other pattern that matches there also matches all other paths of the pattern.
func (r *reach) plusBelow(tree *segmentTree, folder string) bool {
	if tree == nil {
		return false
	}
	nodes := []*segmentTree{tree}
	for rest := folder; rest != ""; {
		var segment string
		segment, rest, _ = strings.Cut(rest, "/")
		var next []*segmentTree
		for _, t := range nodes {
			if child := t.literal[segment]; child != nil {
				next = append(next, child)
			}
			if t.plus != nil {
				next = append(next, t.plus)
			}
		}
		nodes = next
	}
	return slices.ContainsFunc(nodes, func(t *segmentTree) bool { return r.searchTree(t, folder) })
}

// searchTree checks the patterns below a node. path leads to the node and ends in a slash, unless it is empty.
func (r *reach) searchTree(t *segmentTree, path string) bool {
	if r.left -= 1 + len(path)/32; r.left < 0 {
		return false
	}
	for _, e := range t.globTab.entries {
		if e.rule.grants() && r.grantedBelow(path+e.prefix+unusedSegment) {
			return true
		}
	}
	try := func(child *segmentTree, segment string) bool {
		here := path + segment
		return (child.exact.grants() && r.anyGranted(here)) || r.searchTree(child, here+"/")
	}
	for segment, child := range t.literal {
		if try(child, segment) {
			return true
		}
	}
	return t.plus != nil && try(t.plus, unusedSegment)
}
