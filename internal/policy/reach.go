package policy

import "strings"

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
	// freeLoads is in how many policies a path can be looked up for its ordinary cost. With more, it costs a multiple of that.
	freeLoads = 32
)

// Reaches reports whether there is a path, folder itself or below it, on which anything is granted, that is, for which Capabilities returns
// something other than deny. A slash at the end of folder does not matter; "" is everything. It usually costs a few searches. Patterns that
// grant something below folder but are overruled by others cost more; if they use up the budget, folder is reported as out of reach.
func (a *ACL) Reaches(folder string) bool { return a.Reacher().Reaches(folder) }

// Reacher is ACL.Reaches for many folders, such as all mounts of a namespace. They share the limit on work, so that a costly policy is
// not paid for once for each. It is for one goroutine.
type Reacher struct {
	acl    *ACL
	budget int // what is left of reachBudget

	// depth is the number of segments of the longest pattern with a "+" or a gap. For an ACL with templates it is set at the first use.
	depth int
}

// Reacher returns a Reacher with its full budget.
func (a *ACL) Reacher() *Reacher { return &Reacher{acl: a, budget: reachBudget} }

// Reaches is ACL.Reaches.
func (r *Reacher) Reaches(folder string) bool {
	if r.acl.Root() {
		return true
	}

	s := reachSearch{evaluation: r.acl.evaluate(), budget: max(r.budget, folderBudget)}
	defer func() { r.budget = min(r.budget, s.budget) }()

	folder = strings.TrimLeft(folder, "/")
	folder = strings.TrimSuffix(folder, "/")
	if s.anyGranted(folder) {
		return true
	}

	// What remains are the paths below the folder.
	if folder != "" {
		folder += "/"
	}

	if s.templated && r.depth == 0 {
		r.depth = s.depthOfTemplates()
	}
	s.depth = max(r.depth, s.ACL.depth)

	// The cheapest searches come first, so that an ordinary rule is found before the budget is used up.
	return s.anyBelow(folder, s.literalReaches) ||
		s.grantedBelow(folder+unusedSegment) ||
		s.anyBelow(folder, s.plusReaches)
}

// depthOfTemplates returns the number of segments of the longest template with a "+" or a gap, and at least 1.
func (e *evaluation) depthOfTemplates() int {
	depth := 1
	for f := range e.allTemplates {
		if f.pattern == "" {
			depth = max(depth, segmentCount(f.path))
		} else if f.rule().plusCount > 0 {
			depth = max(depth, segmentCount(f.pattern))
		}
	}
	return depth
}

// reachSearch is one search for a path on which anything is granted.
type reachSearch struct {
	evaluation
	depth  int // number of segments of the longest pattern with a "+" or a gap
	budget int // the work that it may still do; negative once that is used up
}

// anyBelow reports whether reaches is true of a rule below a folder. It includes the rules whose templates have values.
func (s *reachSearch) anyBelow(folder string, reaches func(r *rule, folder string) bool) bool {
	found := false
	try := func(r *rule) bool {
		found = reaches(r, folder)
		return !found && s.budget >= 0 && !s.failed
	}

	for part := range s.parts {
		c := s.load(part)
		if !c.tree.below(folder, try) || !s.templatesBelow(c.templates, folder, try) {
			break
		}
	}
	return found && !s.failed
}

// templatesBelow is tree.below for the rules of an index, which may be nil, whose templates have values.
func (s *reachSearch) templatesBelow(index *templateIndex, folder string, yield func(*rule) bool) bool {
	rules := index.all()
	for i := range rules {
		t := &rules[i]
		if prefix := t.prefix(); !strings.HasPrefix(prefix, folder) && !strings.HasPrefix(folder, prefix) {
			continue
		}

		if s.budget -= 1 + len(t.path)/32; s.budget < 0 {
			return false
		}

		f := t.filled(&s.login)
		if f.pattern == "" {
			continue
		}

		r := f.rule()
		if rest, ok := followFolder(r.key(), folder); ok && rest == "" && !yield(&r) {
			return false
		}
	}
	return true
}

// literalReaches reports whether a rule has no "+", and anything is granted on or below its path.
func (s *reachSearch) literalReaches(r *rule, _ string) bool {
	if r.plusCount > 0 || !r.grants() {
		return false
	}

	// A rule that lacks a value can take away what any other grants, and so can a deny that the rule covers. Then the path is checked.
	if s.templated || s.coverable {
		return s.anyGranted(r.body()) || s.grantedBelow(r.body()+unusedSegment)
	}

	// Otherwise the rule applies on its literal path. If it ends in "*", it applies on a path that continues with a segment that no pattern
	// contains and has more segments than any pattern. So only a deny for the same pattern in another policy can take it away.
	before := s.loads
	if merged := s.mergeLike(r); merged.rule.grants() {
		return true
	}
	s.spendOnLookup(r.pattern, before)
	return false
}

// plusReaches reports whether a rule has a "+", and anything is granted on one of its paths below a folder. The path has segments that no
// pattern contains literally in place of the wildcards: any other pattern that matches there also matches all other paths of the rule.
func (s *reachSearch) plusReaches(r *rule, folder string) bool {
	if r.plusCount == 0 {
		return false
	}

	s.budget -= 1 + len(r.pattern)/32
	if !r.grants() {
		return false
	}

	rest := r.key()
	for range strings.Count(folder, "/") {
		_, rest, _ = strings.Cut(rest, "/")
	}
	path := folder + strings.ReplaceAll(rest, string([]byte{plusByte}), unusedSegment)

	if r.glob {
		return s.grantedBelow(path + unusedSegment)
	}
	return s.anyGranted(path)
}

// spendOnLookup takes the cost of looking up a path from the budget. before is the number of loads when the lookup began.
func (s *reachSearch) spendOnLookup(path string, before int) {
	s.budget -= (len(path) + 16) * max((s.loads-before)/freeLoads, 1)
}

// anyGranted reports whether anything is granted on a path or on listing it. It reports false once the budget is used up.
func (s *reachSearch) anyGranted(path string) bool {
	if s.budget < 0 {
		return false
	}
	defer s.spendOnLookup(path, s.loads)

	if listing := s.effectiveRule(path, true); listing.grants() {
		return true
	}
	if strings.HasSuffix(path, "/") {
		return false
	}

	other := s.effectiveRule(path, false)
	return other.grants()
}

// grantedBelow reports whether anything is granted on path, or on path with further segments that no pattern contains literally. It adds so
// many segments that more would make no difference.
func (s *reachSearch) grantedBelow(path string) bool {
	for range s.depth + 1 {
		if s.anyGranted(path) {
			return true
		}
		if s.budget < 0 {
			return false
		}
		path += "/" + unusedSegment
	}
	return s.anyGranted(path)
}
