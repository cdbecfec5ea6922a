package policy

import (
	"encoding/json"
	"slices"
	"strings"
	"unsafe"
)

// Compiled is one policy in the form that checks use. Its size is proportional to the policy's text, and any number of ACLs can share it.
// It is immutable.
type Compiled struct {
	outline   outline
	tree      tree           // the rules without templates, merged by pattern
	templates *templateIndex // nil if no rule has a template
}

// Compile compiles a policy. The result shares the values of parameters with it, and does not keep the rest alive.
func Compile(p *Policy) *Compiled {
	c := &Compiled{outline: outline{root: p.root}}

	var m merger
	var templates []templateRule
	for i := range p.Rules {
		from := &p.Rules[i]
		if from.template != nil {
			templates = append(templates, newTemplateRule(from, p.Allow))
			continue
		}

		r := newRule(from.Path, from.Capabilities, from.Own)
		r.builtin = p.Name == DefaultName && from.Own
		r.constraints = constraintsOf(from)
		m.add(&r)
	}

	c.tree = newTree(slices.Clone(m.finish()))
	c.templates = newTemplateIndex(templates)
	c.outline.describe(c)
	c.outline.size = c.measure()
	return c
}

// merger merges rules by pattern. It never changes the rules that it is given.
type merger struct {
	rules   []rule
	indexes map[string]int // by pattern, the index in rules
}

// add merges a rule into the one with its pattern.
func (m *merger) add(from *rule) {
	i, ok := m.indexes[from.pattern]
	if !ok {
		if m.indexes == nil {
			m.indexes = make(map[string]int)
		}

		// The new rule gets constraints of its own below, because later rules may add to them.
		i = len(m.rules)
		m.indexes[from.pattern] = i
		m.rules = append(m.rules, *from)
		m.rules[i].constraints = nil
	}

	r := &m.rules[i]
	r.addCapabilities(from)
	if from.constraints == nil || r.granted.Has(Deny) {
		return
	}

	if r.constraints == nil {
		r.constraints = &constraints{}
	}
	r.constraints.add(from.constraints)
}

// finish returns the merged rules.
func (m *merger) finish() []rule {
	for i := range m.rules {
		if c := m.rules[i].constraints; c != nil {
			c.required = withoutRepeats(c.required)
		}
	}
	return m.rules
}

// withoutRepeats returns the first occurrence of each name, in their order.
func withoutRepeats(names []string) (distinct []string) {
	seen := make(map[string]bool)
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			distinct = append(distinct, name)
		}
	}
	return distinct
}

func segmentCount(pattern string) int { return 1 + strings.Count(pattern, "/") }

// Size returns about how many bytes of memory the compiled policy takes. That is twice the length of an ordinary text, and 15 times that
// of the shortest possible rules. The worst case, at 120 times, is parameter values that consist of tiny nested objects.
func (c *Compiled) Size() int64 { return c.outline.size }

// MaxWorkFactor is how many bytes of memory can be in use at once for each byte of a text, while it is parsed and compiled.
const MaxWorkFactor = 128

// measure computes Size.
func (c *Compiled) measure() int64 {
	size := int(unsafe.Sizeof(*c)) + sliceSize(c.tree.rules) + sliceSize(c.tree.nodes) + allocated(len(c.tree.labels))
	for i := range c.tree.rules {
		r := &c.tree.rules[i]
		size += allocated(len(r.pattern)) + r.constraints.size()
	}

	if index := c.templates; index != nil {
		size += int(unsafe.Sizeof(*index)) + sliceSize(index.rules) + sliceSize(index.groups)
		for i := range index.rules {
			size += index.rules[i].size()
		}
	}
	return int64(size)
}

// size returns the memory that the rule refers to.
func (t *templateRule) size() int {
	size := allocated(len(t.path)) + t.constraints.size()
	size += int(unsafe.Sizeof(*t.template)) + sliceSize(t.template.literals) + sliceSize(t.template.selectors)
	for _, s := range t.template.selectors {
		size += allocated(len(s.mount.Path))
	}
	return size
}

// size returns the memory of the constraints, which may be nil.
func (c *constraints) size() int {
	if c == nil {
		return 0
	}

	size := int(unsafe.Sizeof(*c)) + sliceSize(c.required)
	for _, name := range c.required {
		size += allocated(len(name))
	}

	for _, byName := range [...]map[string][]any{c.allowed, c.denied} {
		size += mapSize(byName)
		for name, values := range byName {
			size += allocated(len(name)) + listSize(values)
		}
	}
	return size
}

func listSize(values []any) int {
	size := sliceSize(values)
	for _, v := range values {
		size += valueSize(v)
	}
	return size
}

// valueSize returns the memory that the value of a parameter refers to.
func valueSize(v any) int {
	switch v := v.(type) {
	case string:
		return int(unsafe.Sizeof(v)) + allocated(len(v))
	case json.Number:
		return int(unsafe.Sizeof(v)) + allocated(len(v))
	case []any:
		return int(unsafe.Sizeof(v)) + listSize(v)
	case map[string]any:
		size := mapSize(v)
		for key, member := range v {
			size += allocated(len(key)) + valueSize(member)
		}
		return size
	default:
		return 0
	}
}

func sliceSize[T any](s []T) int {
	var element T
	return allocated(cap(s) * int(unsafe.Sizeof(element)))
}

// mapSize returns the memory of a map's table. A map has room for eight entries at least, and is half empty after it has grown.
func mapSize[V any](m map[string]V) int {
	const header, smallest = 48, 8

	var value V
	slot := 1 + int(unsafe.Sizeof("")+unsafe.Sizeof(value))
	switch {
	case m == nil:
		return 0
	case len(m) == 0:
		return header
	case len(m) <= smallest:
		return header + allocated(smallest*slot)
	default:
		return 2*header + allocated(len(m)*slot*5/2)
	}
}

// allocated returns about how much the allocator takes for a number of bytes: it rounds up, to a whole block or by an eighth.
func allocated(bytes int) int {
	const block = 16
	return (max(bytes, bytes+bytes/8-block) + block - 1) / block * block
}
