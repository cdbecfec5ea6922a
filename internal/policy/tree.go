package policy

import (
	"cmp"
	"slices"
	"strings"
)

// plusByte stands for a "+" segment in the keys of a tree. Patterns are UTF-8, which has no such byte.
const plusByte = 0xfc

// tree is a radix tree of the rules of one policy. It has at most two nodes for each rule, however many segments the patterns have.
type tree struct {
	rules  []rule
	nodes  []node // the root comes first; empty if there are no rules
	labels string // the labels of all nodes
}

// node stands for the key that the labels on the way from the root spell.
type node struct {
	from, to    int32 // its label in tree.labels; only the root's can be empty
	children    int32 // the index of its first child; the others follow, sorted by their labels
	exact, glob int32 // the indexes of the rules with this key, without and with a closing "*"; noRule if there is none
	childCount  uint8
	first       byte // the first byte of its label
	hasPlus     bool // one of its children begins with plusByte
}

const noRule = -1

// key returns the rule's pattern without its closing "*", and with plusByte for each "+" that is a wildcard.
func (r *rule) key() string {
	body := r.body()
	if r.plusCount == 0 {
		return body
	}

	key := []byte(body)
	for i := range key {
		beforeGlob := r.glob && i == len(key)-1
		if isPlusSegment(key, i) && !beforeGlob {
			key[i] = plusByte
		}
	}
	return string(key)
}

// newTree takes ownership of rules, which must have different patterns.
func newTree(rules []rule) tree {
	if len(rules) == 0 {
		return tree{}
	}

	keys := make([]treeKey, len(rules))
	for i := range rules {
		keys[i] = treeKey{text: rules[i].key(), rule: int32(i)}
	}
	slices.SortFunc(keys, func(a, b treeKey) int { return cmp.Compare(a.text, b.text) })

	b := treeBuilder{rules: rules, nodes: make([]node, 1, 2*len(rules))}
	b.build(0, keys, 0)

	// The copies have no spare capacity.
	return tree{rules: rules, nodes: slices.Clone(b.nodes), labels: string(b.labels)}
}

// treeKey is the key of a rule, with the rule's index.
type treeKey struct {
	text string
	rule int32
}

// treeBuilder is a tree while it is built.
type treeBuilder struct {
	rules  []rule
	nodes  []node
	labels []byte
}

// build makes the node at an index the root of sorted keys. The nodes above it spell their first depth bytes.
func (b *treeBuilder) build(index int, keys []treeKey, depth int) {
	// In sorted order, what the first and the last key have in common is common to all.
	lowest, highest := keys[0].text[depth:], keys[len(keys)-1].text[depth:]
	label := lowest[:commonPrefixLength(lowest, highest)]
	depth += len(label)

	n := node{from: int32(len(b.labels)), children: int32(len(b.nodes)), exact: noRule, glob: noRule}
	b.labels = append(b.labels, label...)
	n.to = int32(len(b.labels))
	if label != "" {
		n.first = label[0]
	}

	for ; len(keys) > 0 && len(keys[0].text) == depth; keys = keys[1:] {
		if i := keys[0].rule; b.rules[i].glob {
			n.glob = i
		} else {
			n.exact = i
		}
	}

	// The children must be adjacent, so all are added before any gets children of its own.
	for rest := keys; len(rest) > 0; rest = rest[runLength(rest, depth):] {
		b.nodes = append(b.nodes, node{})
		n.childCount++
		n.hasPlus = n.hasPlus || rest[0].text[depth] == plusByte
	}
	b.nodes[index] = n

	for child := int(n.children); len(keys) > 0; child++ {
		count := runLength(keys, depth)
		b.build(child, keys[:count], depth)
		keys = keys[count:]
	}
}

// runLength returns how many keys at the beginning have the same byte at a position.
func runLength(keys []treeKey, pos int) int {
	count := 1
	for count < len(keys) && keys[count].text[pos] == keys[0].text[pos] {
		count++
	}
	return count
}

func commonPrefixLength(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

func (t *tree) label(n *node) string { return t.labels[n.from:n.to] }

func (t *tree) childrenOf(n *node) []node {
	return t.nodes[n.children : n.children+int32(n.childCount)]
}

// child returns the child whose label begins with a byte, nil if there is none.
func (t *tree) child(n *node, first byte) *node {
	children := t.childrenOf(n)
	for i := range children {
		if children[i].first == first {
			return &children[i]
		}
	}
	return nil
}

// ruleAt returns the rule with an index, nil for noRule.
func (t *tree) ruleAt(index int32) *rule {
	if index == noRule {
		return nil
	}
	return &t.rules[index]
}

// ruleLike returns the rule with the pattern of another, whose key is given; nil if there is none.
func (t *tree) ruleLike(other *rule, key string) *rule {
	if len(t.nodes) == 0 {
		return nil
	}

	for n := &t.nodes[0]; n != nil; n = t.child(n, key[0]) {
		var ok bool
		key, ok = strings.CutPrefix(key, t.label(n))
		switch {
		case !ok:
			return nil
		case key == "" && other.glob:
			return t.ruleAt(n.glob)
		case key == "":
			return t.ruleAt(n.exact)
		}
	}
	return nil
}

// below calls yield for the rules whose patterns spell out all segments of a folder, literally or with "+". folder is empty or ends in a
// slash. It returns false once yield has.
func (t *tree) below(folder string, yield func(*rule) bool) bool {
	return len(t.nodes) == 0 || t.descend(&t.nodes[0], folder, yield)
}

// descend is below for the subtree of a node. rest is the part of the folder that the nodes above have not matched.
func (t *tree) descend(n *node, rest string, yield func(*rule) bool) bool {
	rest, ok := followFolder(t.label(n), rest)
	if !ok {
		return true
	}

	if rest == "" {
		for _, index := range [...]int32{n.exact, n.glob} {
			if index != noRule && !yield(&t.rules[index]) {
				return false
			}
		}
	}

	children := t.childrenOf(n)
	for i := range children {
		child := &children[i]
		fits := rest == "" || child.first == rest[0] || child.first == plusByte
		if fits && !t.descend(child, rest, yield) {
			return false
		}
	}
	return true
}

// followFolder matches a key, or a part of one, with a folder until either ends. It returns what is left of the folder.
func followFolder(key, folder string) (rest string, ok bool) {
	for ; key != "" && folder != ""; key = key[1:] {
		switch key[0] {
		case plusByte:
			folder = folder[segmentEnd(folder, 0):]
		case folder[0]:
			folder = folder[1:]
		default:
			return "", false
		}
	}
	return folder, true
}

// segmentEnd returns the position of the first slash from pos on, or the end of the path.
func segmentEnd(path string, pos int) int {
	for pos < len(path) && path[pos] != '/' {
		pos++
	}
	return pos
}
