package policy

import (
	"fmt"
	"maps"
	"strings"
	"time"
)

// Request describes the request to be checked.
type Request struct {
	Path string // after /v1/, in the namespace of the policies
	// Capability is what the operation needs. If it has several bits, any one of them suffices. With List, Path is treated
	// as if it ended in a slash.
	Capability Capability
	Sudo       bool           // the path also requires sudo
	Params     map[string]any // the decoded parameters; checked for create, read, update, patch, and the known ones for delete
	Reading    Reading        // how they are interpreted; nil means as they were sent
	WrapTTL    time.Duration  // the requested wrapping TTL; 0 for none
}

// Reading tells how the code that serves a request interprets its parameters, so that a rule is compared with the values that will be
// stored. It is used only if a rule has restrictions.
type Reading interface {
	// Names returns all names by which a rule can refer to a parameter, in lower case; nil if they are unknown.
	Names(parameter string) []string
	// Value returns the value that will be stored for a parameter, or the value itself if it will be refused. Lists may be
	// []any or []string, objects map[string]any or map[string]string, durations time.Duration.
	Value(parameter string, sent any) any
	// Implied returns values that a rule can name like parameters although they were not sent as such: those in the path,
	// and those inside an object. A rule that does not name them never refuses them.
	Implied() map[string]any
	// CanReplace returns another parameter whose restrictions this one would evade, "" if there is none.
	// named says whether the rule allows the parameter by its name.
	CanReplace(parameter string, named bool) string
}

// Refusal is the reason why a request is not allowed.
type Refusal uint8

// These are the reasons for a refusal.
const (
	NotRefused   Refusal = iota
	NoRule               // no rule matches the path
	DeniedByRule         // the rule that applies denies the request
	NotGranted           // the rule that applies lacks Decision.Missing
	BadParameter         // Decision.Parameter is required and absent, denied, or not allowed
	BadWrapping          // the wrapping TTL is outside the rule's limits
)

// Decision is the result of checking a Request.
type Decision struct {
	Allowed bool
	Sudo    bool // the rule grants sudo, whether or not it is required
	// OwnOnly means that the request is allowed only for leases of the calling token and its descendants.
	OwnOnly   bool
	Refusal   Refusal
	Missing   Capability // what the rule lacks, for NotGranted; everything that was requested, for NoRule and DeniedByRule
	Parameter string     // the name of the parameter, for BadParameter
	Rule      string     // the pattern that applied, "" if none did
	Gap       Gap        // the missing value that contributed to a refusal, if any

	// Unavailable means that the request is refused, with DeniedByRule, because a policy could not be loaded and might deny it.
	Unavailable bool
}

// Check decides whether a request is allowed.
func (a *ACL) Check(req Request) Decision {
	if a.Root() {
		return Decision{Allowed: true, Sudo: true}
	}

	e := a.evaluate()
	listing := req.Capability.Has(List)

	var res resolution
	e.resolve(&res, req.Path, scopeOf(listing))
	decision := e.check(&res, &req)

	// An operator's policy keeps its reach when the token also has the default policy. That policy's rules for own leases do not exist
	// in Vault, and they are more specific than "sys/*".
	limitedByDefaultPolicy := decision.OwnOnly && res.rule.builtin
	if limitedByDefaultPolicy && !listing {
		e.resolve(&res, req.Path, onlyWildcards)
		if byWildcard := e.check(&res, &req); byWildcard.Allowed {
			decision = byWildcard
		}
	}

	if e.failed {
		return Decision{Refusal: DeniedByRule, Missing: req.Capability | req.requiredSudo(), Unavailable: true}
	}
	return decision
}

// requiredSudo returns Sudo if the request requires it, and the empty set otherwise.
func (req *Request) requiredSudo() Capability {
	if req.Sudo {
		return Sudo
	}
	return 0
}

// check decides a request by the capabilities of the rule that applies to it, which is nil if there is none.
func (r *rule) check(req *Request) Decision {
	sudo := req.requiredSudo()
	if r == nil {
		return Decision{Refusal: NoRule, Missing: req.Capability | sudo}
	}
	if r.granted.Has(Deny) {
		return Decision{Refusal: DeniedByRule, Missing: req.Capability | sudo, Rule: r.pattern}
	}

	// Any one of the requested capabilities suffices, but sudo is needed in addition. A request for no capability is never allowed.
	d := Decision{Sudo: r.granted.Has(Sudo), Rule: r.pattern}
	grantsOperation := r.granted.hasAny(req.Capability)
	if !grantsOperation {
		d.Missing |= req.Capability
	}
	grantsSudo := r.granted.Has(sudo)
	if !grantsSudo {
		d.Missing |= sudo
	}
	if !grantsOperation || !grantsSudo {
		d.Refusal = NotGranted
		return d
	}

	reachesAllLeases := r.unscoped.hasAny(req.Capability) && r.unscoped.Has(sudo)
	d.Allowed = true
	d.OwnOnly = !reachesAllLeases
	return d
}

// checkRestrictions returns why the constraints of a match in res refuse a request, as restrictions.check does.
func (e *evaluation) checkRestrictions(m *match, res *resolution, req *Request) (refusal Refusal, parameter string) {
	r := restrictions{evaluation: *e, rule: m.rule, from: m.from, to: m.to, query: res.query, filled: res.filledConstraints}
	if r.from < r.to {
		r.key = r.rule.key()
	}

	// Usually one policy has all constraints, and it need not be searched again for each parameter.
	if r.to-r.from == 1 {
		r.loaded = r.ofPart(r.from)
		r.from = r.to
	}

	// The restrictions have a copy of the evaluation, because a pointer would move that of every check to the heap.
	refusal, parameter = r.check(req)
	*e = r.evaluation
	return refusal, parameter
}

// check returns why the restrictions refuse a request, NotRefused if they do not. parameter is set for BadParameter.
func (r *restrictions) check(req *Request) (refusal Refusal, parameter string) {
	s := r.summarize()
	switch {
	case !s.allowsWrapTTL(req.WrapTTL):
		return BadWrapping, ""
	case !s.requires && !s.limitsParams:
		return NotRefused, ""
	}

	reading := req.Reading
	if reading == nil {
		reading = plainReading{}
	}

	var ok bool
	switch {
	case req.Capability.hasAny(Create | Read | Update | Patch):
		implied := reading.Implied()
		if name, missing := r.missingParam(req.Params, implied, reading); missing {
			return BadParameter, name
		}
		parameter, ok = r.checkParams(req.Params, implied, s, reading)
	case req.Capability.Has(Delete):
		// Parameters of a deletion, such as force, can be denied, but required_parameters is meant for writes.
		known := knownParams(req.Params, reading)
		parameter, ok = r.checkParams(known, reading.Implied(), s, reading)
	default:
		return NotRefused, ""
	}
	if !ok {
		return BadParameter, parameter
	}
	return NotRefused, ""
}

// knownParams returns a copy of params without those that the code that serves the request does not know.
func knownParams(params map[string]any, reading Reading) map[string]any {
	known := maps.Clone(params)
	maps.DeleteFunc(known, func(name string, _ any) bool { return reading.Names(name) == nil })
	return known
}

// Explain returns one sentence that says why the request was refused, for a caller who may know its own policies. It is
// empty if the request was allowed.
func (d Decision) Explain(path string) string {
	why := d.explainRule(path)
	switch {
	case d.Unavailable:
		return "a policy of the token was changed while the request was checked: try again"
	case d.Gap == Gap{}:
		return why
	case d.Gap.Rule == d.Rule:
		return fmt.Sprintf("%s: it applies wherever it could match, because %s", why, d.Gap)
	default:
		return fmt.Sprintf("%s; the rule for %q grants nothing and limits broader rules, because %s", why, d.Gap.Rule, d.Gap)
	}
}

func (d Decision) explainRule(path string) string {
	path = strings.TrimLeft(path, "/")
	switch d.Refusal {
	case NoRule:
		return fmt.Sprintf("no policy has a rule for %q, which needs %s", path, d.Missing)
	case DeniedByRule:
		return fmt.Sprintf("the policy rule for %q denies %q", d.Rule, path)
	case NotGranted:
		return fmt.Sprintf("the policy rule for %q does not grant %s on %q", d.Rule, d.Missing, path)
	case BadParameter:
		return fmt.Sprintf("the policy rule for %q does not allow this request: parameter %q", d.Rule, d.Parameter)
	case BadWrapping:
		return fmt.Sprintf("the policy rule for %q does not allow this wrapping TTL", d.Rule)
	default:
		return ""
	}
}
