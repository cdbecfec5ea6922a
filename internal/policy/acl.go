package policy

import (
	"context"
	"strings"
	"unsafe"
)

// ACL decides what a token with a list of policies may do. It only refers to the compiled policies, and merges what they say about a path
// when it is asked. It is immutable and safe for concurrent use. The nil ACL allows nothing.
type ACL struct {
	parts     []Part
	root      bool
	templated bool
	coverable bool // a grant could cover and outrank one of its denies
	size      int64
	depth     int // number of segments of the longest pattern with a "+" and no template

	login Login
	ctx   context.Context // for loading; nil if that cannot be cancelled
}

// Source provides a compiled policy each time it is needed, so that an ACL does not keep it in memory. It must be safe for concurrent use.
type Source interface {
	// Load returns the policy, always with the same rules. If it returns nil, because ctx has ended or the policy is gone, the ACL refuses
	// whatever the policy could have had a say in.
	Load(ctx context.Context) *Compiled
}

// Load implements Source for a policy that stays in memory.
func (c *Compiled) Load(context.Context) *Compiled { return c }

// Part is one policy of an ACL.
type Part struct {
	outline outline
	source  Source
}

// PartSize is how many bytes an ACL takes for each of its policies.
const PartSize = int64(unsafe.Sizeof(Part{}))

// Part returns the part of an ACL that stands for c, and gets it from source.
func (c *Compiled) Part(source Source) Part { return Part{outline: c.outline, source: source} }

// Join returns the ACL of some policies, and takes ownership of parts. With the root policy the ACL allows everything, whatever the others
// say.
func Join(parts []Part) *ACL {
	a := &ACL{parts: parts}
	for i := range parts {
		o := &parts[i].outline
		if o.root {
			return &ACL{root: true}
		}
		a.size += o.size
		a.templated = a.templated || o.templated
		a.coverable = a.coverable || o.coverable
		a.depth = max(a.depth, int(o.depth))
	}
	return a
}

// NewACL compiles policies and joins them. Nil policies are ignored.
func NewACL(policies ...*Policy) *ACL {
	parts := make([]Part, 0, len(policies))
	for _, p := range policies {
		if p != nil {
			c := Compile(p)
			parts = append(parts, c.Part(c))
		}
	}
	return Join(parts)
}

// WithContext returns the ACL with a context for its sources.
func (a *ACL) WithContext(ctx context.Context) *ACL {
	if a == nil {
		return nil
	}

	bound := *a
	bound.ctx = ctx
	return &bound
}

// Err returns the error of the ACL's context, if it has one. After that, a refusal says nothing about the policies.
func (a *ACL) Err() error {
	if a == nil || a.ctx == nil {
		return nil
	}
	return a.ctx.Err()
}

// Size returns the Size of all its compiled policies together, whether they are in memory or not.
func (a *ACL) Size() int64 {
	if a == nil {
		return 0
	}
	return a.size
}

// Root reports whether the ACL allows everything.
func (a *ACL) Root() bool { return a != nil && a.root }

// Capabilities returns the sorted names of the capabilities at a path, as sys/capabilities does: ["root"] for root,
// ["deny"] for none. A path that ends in a slash is treated as a path to list.
func (a *ACL) Capabilities(path string) []string {
	if a.Root() {
		return []string{"root"}
	}

	e := a.evaluate()
	r := e.effectiveRule(path, strings.HasSuffix(path, "/"))
	return r.names()
}

// evaluation is the work on one question to an ACL. It takes the policies one at a time, and keeps none while it loads the next.
type evaluation struct {
	*ACL
	loads  int  // how often it has loaded a policy
	failed bool // a policy could not be loaded, so nothing may be granted
}

// These stand in for the nil ACL, and for a policy that could not be loaded.
var (
	emptyACL    ACL
	emptyPolicy Compiled
)

func (a *ACL) evaluate() evaluation {
	if a == nil {
		a = &emptyACL
	}
	return evaluation{ACL: a}
}

// load returns the policy of a part.
func (e *evaluation) load(part int) *Compiled {
	if e.failed {
		return &emptyPolicy
	}

	ctx := e.ctx
	if ctx == nil {
		ctx = context.Background()
	}

	e.loads++
	c := e.parts[part].source.Load(ctx)
	if c == nil {
		e.failed = true
		return &emptyPolicy
	}
	return c
}

// match is what all policies say about the best pattern that was found so far. The zero value is no match.
type match struct {
	rule  rule // it has no constraints, which would keep a large part of a policy in memory
	found bool

	// The policies that have constraints for the pattern are among parts[from:to].
	from, to int
}

// consider takes a rule if its pattern precedes the match, or merges it if it has the same pattern. It reports whether it did either.
func (m *match) consider(r *rule) bool {
	switch {
	case !m.found || r.precedes(&m.rule):
		*m = match{rule: *r, found: true}
		m.rule.constraints = nil
	case r.pattern == m.rule.pattern:
		m.rule.addCapabilities(r)
	default:
		return false
	}
	return true
}

// considerFrom is consider for the rule of a part, which may be nil. Parts must come in their order.
func (m *match) considerFrom(part int, r *rule) {
	if r == nil || !m.consider(r) || r.constraints == nil {
		return
	}

	if m.to == 0 {
		m.from = part
	}
	m.to = part + 1
}

// mergeLike returns what the rules without templates say about the pattern of a rule.
func (e *evaluation) mergeLike(r *rule) (m match) {
	folders, key := foldersOf(r.pattern), r.key()
	for i := range e.parts {
		if e.parts[i].outline.mayMatch(&folders) {
			m.considerFrom(i, e.load(i).tree.ruleLike(r, key))
		}
	}
	return m
}
