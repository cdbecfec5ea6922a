package policy_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// templated is the naive reference for templates. It replaces text, and tries every value in the place of a missing one.
type templated struct {
	known   reference // the rules that have all their values
	dropped []droppedRule
}

type droppedRule struct {
	policy.Rule // with "?" for a missing value, and "!" for one that may have slashes
	allow       policy.Allow
}

var drawnSelector = regexp.MustCompile(`\{\{identity.entity.aliases.m.metadata.(.)\}\}`)

func usable(value string, allow policy.Allow) bool {
	return !slices.Contains(strings.Split(value, "/"), "") && (allow.Slashes || !strings.Contains(value, "/")) &&
		(allow.Wildcards || !strings.ContainsAny(value, "*+"))
}

func (ref *templated) add(r policy.Rule, allow policy.Allow, values map[string]string) {
	fill := func(none bool) string {
		return drawnSelector.ReplaceAllStringFunc(r.Path, func(s string) string {
			switch value := values[drawnSelector.FindStringSubmatch(s)[1]]; {
			case usable(value, allow) && !none:
				return value
			case allow.Slashes || strings.Contains(value, "/"):
				return "!"
			}
			return "?"
		})
	}

	path := fill(false)
	if strings.Contains(path, "+*") && !strings.ContainsAny(path, "?!") {
		path = fill(true)
	}

	r.Path = path
	if strings.ContainsAny(path, "?!") {
		ref.dropped = append(ref.dropped, droppedRule{r, allow})
	} else {
		ref.known = append(ref.known, r)
	}
}

// candidates returns the rules that d could have been and that match a path, with or without a slash at its end.
func (d droppedRule) candidates(path string, list bool) (rules []policy.Rule) {
	var values []string
	for from := range len(path) {
		for to := from + 1; to <= len(path); to++ {
			values = append(values, path[from:to])
		}
	}
	values = append(values, "+", "*", "a*", "+/+", "+/*")
	slices.Sort(values)
	values = slices.Compact(values)

	for patterns := []string{d.Path}; len(patterns) > 0; patterns = patterns[1:] {
		p := patterns[0]
		if at := strings.IndexAny(p, "?!"); at >= 0 {
			for _, v := range values {
				if usable(v, policy.Allow{Slashes: p[at] == '!', Wildcards: d.allow.Wildcards}) {
					patterns = append(patterns, p[:at]+v+p[at+1:])
				}
			}
			continue
		}

		if literal := p[:strings.IndexAny(p+"*", "*+")]; !strings.HasPrefix(path+"/", literal) || strings.Contains(p, "+*") {
			continue // saves time
		}
		r := d.Rule
		r.Path, r.Capabilities = p, policy.List
		if _, found := (reference{r}).pattern(path, list); found {
			r.Capabilities = d.Capabilities
			rules = append(rules, r)
		}
	}
	return rules
}

// check reports whether a request is allowed whatever the missing values are, and whether some deny could match.
func (ref *templated) check(req policy.Request) (d policy.Decision, denied bool) {
	d = ref.known.check(req)
	for _, dropped := range ref.dropped {
		for _, r := range dropped.candidates(strings.TrimLeft(req.Path, "/"), req.Capability == policy.List) {
			if r.Capabilities == policy.Deny {
				return policy.Decision{}, true
			}
			if d.Allowed {
				with := append(slices.Clone(ref.known), r).check(req)
				d.Allowed, d.OwnOnly = with.Allowed, d.OwnOnly || with.OwnOnly
			}
		}
	}
	return d, false
}

// exact reports whether the ACL must refuse no more than the reference. Otherwise it may assume the worst: of a value that may be
// a wildcard, of the order of two patterns with "+", and of merged restrictions.
func (ref *templated) exact(applying string) bool {
	return pluses(applying) == 0 && !slices.ContainsFunc(ref.dropped, func(d droppedRule) bool {
		return d.allow.Wildcards || len(d.Allowed)+len(d.Denied)+len(d.Required) > 0 || d.MinWrap+d.MaxWrap > 0
	})
}

func drawTemplated(t *rapid.T) (*policy.ACL, *templated, []string) {
	const x, y = "{{identity.entity.aliases.m.metadata.x}}", "{{identity.entity.aliases.m.metadata.y}}"
	value := rapid.SampledFrom([]string{"a", "a", "b", "ab", "", "", "*", "+", "a*", "a/b", "/", "a/", "+/b"})
	values := map[string]string{"x": value.Draw(t, "x"), "y": value.Draw(t, "y")}
	segment := rapid.SampledFrom([]string{"a", "a", "b", "ab", "", "+", x, x, y, "a" + x, y + "b"})
	pool := rapid.SliceOfN(rapid.SliceOfN(segment, 0, 3).Filter(func(s []string) bool {
		return strings.Count(strings.Join(s, ""), "{{") <= 2
	}), 1, 5).Draw(t, "patterns")

	var policies []*policy.Policy
	var patterns []string
	ref := &templated{}
	for range rapid.IntRange(1, 2).Draw(t, "policies") {
		allow := rapid.SampledFrom([]policy.Allow{{}, {}, {Slashes: true}, {Wildcards: true}, {Slashes: true, Wildcards: true}}).Draw(t,
			"allow")
		var rules []policy.Rule
		if rapid.Bool().Draw(t, "a broad grant") {
			rules = append(rules, policy.Rule{Path: "*", Capabilities: policy.Create | policy.Read | policy.Update | policy.List})
		}
		for range rapid.IntRange(1, 4).Draw(t, "rules") {
			rules = append(rules, drawRule(t, strings.Join(rapid.SampledFrom(pool).Draw(t, "pattern"), "/")))
		}

		p, err := policy.Parse("drawn", printRules(rules, rapid.Bool().Draw(t, "json")))
		if err != nil {
			t.Fatal(err)
		}
		p.Allow, policies = allow, append(policies, p)
		for _, r := range rules {
			ref.add(r, allow, values)
			patterns = append(patterns, drawnSelector.ReplaceAllString(r.Path, "+"))
		}
	}

	return policy.NewACL(policies...).For(policy.Login{Identity: lease.NewIdentity("id", "", values, ""), Path: "auth/m/"}), ref, patterns
}

// drawPath draws a path that one of the patterns is likely to match.
func drawPath(t *rapid.T, patterns []string) string {
	var path strings.Builder
	for _, c := range rapid.SampledFrom(patterns).Draw(t, "like") {
		if c == '+' || c == '*' {
			path.WriteString(rapid.SampledFrom([]string{"a", "a", "b", "ab", "", "a/b", "a/"}).Draw(t, "wildcard"))
		} else {
			path.WriteRune(c)
		}
	}
	return path.String()
}

func TestTemplatesDecideAsANaiveReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, ref, patterns := drawTemplated(t)
		for range 6 {
			req := drawRequest(t, nil)
			req.Path = drawPath(t, patterns)
			got := a.Check(req)
			want, denied := ref.check(req)
			if len(ref.dropped) == 0 && got.Refusal == policy.BadParameter {
				want.Parameter = got.Parameter // if several required parameters are absent, another one may be named
			}

			oneCapability := req.Capability != policy.Create|policy.Update
			switch {
			case len(ref.dropped) == 0 && got != want:
				t.Fatalf("%+v is decided otherwise although no rule is dropped:\n got %+v\nwant %+v\n%+v", req, got, want, ref)
			case denied && got.Refusal != policy.DeniedByRule:
				t.Fatalf("%+v:\n got %+v\nwant it denied by a rule\n%+v", req, got, ref)
			case got.Allowed && (!want.Allowed || (want.OwnOnly && !got.OwnOnly)):
				t.Fatalf("%+v is granted too much:\n got %+v\nwant %+v, denied %v\n%+v", req, got, want, denied, ref)
			case oneCapability && ref.exact(want.Rule) && want.Allowed && (!got.Allowed || got.OwnOnly != want.OwnOnly):
				t.Fatalf("%+v is not granted as its exact rule says:\n got %+v\nwant %+v, denied %v\n%+v", req, got, want, denied, ref)
			}
			checkCapabilities(t, a, ref, req.Path)
		}

		if len(ref.dropped) == 0 {
			checkRules(t, a.Rules(), ref.known)
		}
	})
}

// checkCapabilities compares what Capabilities and Reaches say of a path with the decisions and with the reference.
func checkCapabilities(t *rapid.T, a *policy.ACL, ref *templated, path string) {
	got := a.Capabilities(path)
	if want := ref.known.capabilities(path); len(ref.dropped) == 0 && !slices.Equal(got, want) {
		t.Fatalf("capabilities on %q: got %v, want %v\n%+v", path, got, want, ref)
	}

	needs := []policy.Capability{policy.Create, policy.Read, policy.Update, policy.Delete}
	if strings.HasSuffix(path, "/") {
		needs = []policy.Capability{policy.List}
	}
	for _, need := range needs {
		d := a.Check(policy.Request{Path: path, Capability: need})
		granted := d.Allowed || d.Refusal == policy.BadParameter || d.Refusal == policy.BadWrapping
		if granted != slices.Contains(got, need.String()) {
			t.Fatalf("capabilities on %q are %v, but %s gives %+v\n%+v", path, got, need, d, ref)
		}
	}

	folder, _, _ := strings.Cut(path, "/")
	if got[0] != "deny" && !a.Reaches(path) {
		t.Fatalf("capabilities on %q are %v, but it is not reached\n%+v", path, got, ref)
	}
	if plain := policy.NewACL(&policy.Policy{Rules: ref.known}).Reaches(folder); a.Reaches(folder) != plain &&
		(len(ref.dropped) == 0 || !plain) {
		t.Fatalf("%q: reached is %v by the rules that have their values, but not so with templates\n%+v", folder, plain, ref)
	}
}
