package policy

import "strings"

// rule merges what policies say about one pattern, with its rank among patterns.
type rule struct {
	pattern       string       // the pattern as written
	constraints   *constraints // nil if there are none
	firstWildcard int32        // the position of its first "+" segment, or of the end of its body
	plusCount     int32        // number of "+" segments

	granted  Capability
	unscoped Capability // the part of granted that a rule grants without lease_scope
	glob     bool       // the pattern ends in "*"
	builtin  bool       // it comes only from the default policy's rules for own leases
}

// newRule returns a rule without constraints. own limits its capabilities to the token's own leases.
func newRule(pattern string, capabilities Capability, own bool) rule {
	r := rule{pattern: pattern, glob: strings.HasSuffix(pattern, "*"), granted: capabilities}
	if capabilities.Has(Deny) {
		r.granted = Deny
	} else if !own {
		r.unscoped = capabilities
	}

	body := r.body()
	r.firstWildcard = int32(len(body))
	for pos := 0; pos < len(body); {
		end := segmentEnd(body, pos)
		if body[pos:end] == "+" {
			r.plusCount++
			r.firstWildcard = min(r.firstWildcard, int32(pos))
		}
		pos = end + 1
	}
	return r
}

// body returns the pattern without its closing "*".
func (r *rule) body() string { return strings.TrimSuffix(r.pattern, "*") }

// addCapabilities merges the capabilities of a rule with the same pattern into r.
func (r *rule) addCapabilities(from *rule) {
	r.builtin = r.builtin && from.builtin
	r.granted |= from.granted
	r.unscoped |= from.unscoped

	// A deny replaces everything else, whether it comes first or last.
	if r.granted.Has(Deny) {
		r.granted = Deny
		r.unscoped = 0
		r.constraints = nil
	}
}

// precedes reports whether r applies when both r and other match a path. It is a total order.
func (r *rule) precedes(other *rule) bool {
	switch {
	case r.isExact() != other.isExact():
		return r.isExact()
	case r.firstWildcard != other.firstWildcard:
		return r.firstWildcard > other.firstWildcard
	case r.glob != other.glob:
		return !r.glob
	case r.plusCount != other.plusCount:
		return r.plusCount < other.plusCount
	case len(r.pattern) != len(other.pattern):
		return len(r.pattern) > len(other.pattern)
	default:
		return r.pattern > other.pattern
	}
}

// mentionsList reports whether the rule grants or denies listing. A rule that matches a folder's path only without its
// slash applies to listing only in that case.
func (r *rule) mentionsList() bool { return r.granted.hasAny(List | Deny) }

// find returns the rule of the tree that applies to a path, nil if none matches. For listing, the path ends in a slash.
func (t *tree) find(path string, in scope) *rule {
	if len(t.nodes) == 0 {
		return nil
	}

	w := walk{tree: t, path: path, in: in, best: noRule}
	w.visit(&t.nodes[0], 0, -1, 0)

	if in == forListing {
		w.path = path[:len(path)-1]
		w.withoutSlash = true
		w.visit(&t.nodes[0], 0, -1, 0)
	}
	return t.ruleAt(w.best)
}

// walk is one search through a tree. It visits no node twice.
type walk struct {
	tree *tree
	path string
	in   scope

	best int32 // the index of the highest-ranking match so far, or noRule

	// withoutSlash means that the path is that of a folder to list, without its slash, and that it was already searched with the
	// slash. That search found all patterns that end in "*".
	withoutSlash bool
}

// visit searches the subtree of a node. pos is how much of the path the nodes above have matched. firstPlus is where the first "+" was
// used, -1 if none was. plusCount is the number of "+" so far.
func (w *walk) visit(n *node, pos int, firstPlus, plusCount int32) {
	t, path := w.tree, w.path
	for n != nil {
		label := t.label(n)
		for i := range len(label) {
			switch {
			case label[i] == plusByte:
				if firstPlus < 0 {
					firstPlus = int32(pos)
				}
				plusCount++
				if !w.couldOutrank(firstPlus, plusCount) {
					return
				}
				pos = segmentEnd(path, pos)
			case pos < len(path) && path[pos] == label[i]:
				pos++
			default:
				return
			}
		}

		if n.glob != noRule && !w.withoutSlash {
			w.consider(n.glob)
		}

		// A path can contain any byte, and plusByte in it must not lead to the child for "+" a second time.
		var literal *node
		if pos == len(path) {
			w.considerExact(n.exact)
		} else if path[pos] != plusByte {
			literal = t.child(n, path[pos])
		}

		if !n.hasPlus {
			n = literal
			continue
		}

		// The literal child comes first, because a match there often makes the other unnecessary.
		w.visit(literal, pos, firstPlus, plusCount)
		n = t.child(n, plusByte)
	}
}

// considerExact is consider for a pattern that ends where the path does. index may be noRule.
func (w *walk) considerExact(index int32) {
	r := w.tree.ruleAt(index)
	switch {
	case r == nil:
	case w.withoutSlash && !r.mentionsList():
	case w.in == onlyWildcards && r.isExact():
	default:
		w.consider(index)
	}
}

// consider keeps a matching rule if it precedes the best so far.
func (w *walk) consider(index int32) {
	rules := w.tree.rules
	if w.best == noRule || rules[index].precedes(&rules[w.best]) {
		w.best = index
	}
}

// couldOutrank reports whether a pattern with its first "+" at firstPlus, and at least plusCount of them, could precede the best match.
// Without this check, a path could be compared with every pattern of the tree.
func (w *walk) couldOutrank(firstPlus, plusCount int32) bool {
	if w.best == noRule {
		return true
	}

	best := &w.tree.rules[w.best]
	if firstPlus != best.firstWildcard {
		return firstPlus > best.firstWildcard
	}
	return best.glob || plusCount <= best.plusCount
}
