package policy_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/internal/policy"
)

// TestItMakesNoDifferenceWhichPolicyHasARule compares rules that are merged when a policy is compiled with the same rules in a policy each,
// which are merged when they are asked.
func TestItMakesNoDifferenceWhichPolicyHasARule(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		_, rules := drawPolicies(t)
		var singles []*policy.Policy
		for _, r := range rules {
			singles = append(singles, &policy.Policy{Rules: []policy.Rule{r}})
		}
		one, many := policy.NewACL(&policy.Policy{Rules: rules}), policy.NewACL(singles...)

		for range 8 {
			req := drawRequest(t, rules)
			if got, want := many.Check(req), one.Check(req); got != want {
				t.Fatalf("%+v:\n got %+v\nwant %+v\nrules %+v", req, got, want, rules)
			}

			top, _, _ := strings.Cut(req.Path, "/")
			for _, folder := range []string{req.Path, top} {
				if got, want := many.Reaches(folder), one.Reaches(folder); got != want {
					t.Fatalf("%q is reached: got %v, want %v\nrules %+v", folder, got, want, rules)
				}
			}
		}

		if got, want := many.Rules(), one.Rules(); !reflect.DeepEqual(got, want) {
			t.Fatalf("got the rules %+v, want %+v", got, want)
		}

		var want []string
		for _, r := range one.Rules() {
			want = append(want, r.Pattern)
		}
		if got := slices.Compact(slices.Sorted(many.Patterns)); !slices.Equal(got, want) {
			t.Fatalf("got the patterns %q, want %q", got, want)
		}
	})
}

// countingSource gives a policy a number of times, and then fails.
type countingSource struct {
	compiled *policy.Compiled
	left     int
}

func (s *countingSource) Load(context.Context) *policy.Compiled {
	if s.left--; s.left < 0 {
		return nil
	}
	return s.compiled
}

func TestAPolicyThatCannotBeLoadedRefusesWhatItCouldMatch(t *testing.T) {
	grants := policy.Compile(mustParse(t, `path "a/b" { policy = "write" denied_parameters = { x = [] } } path "c/d" { policy = "read" }`))
	limits := policy.Compile(mustParse(t, `path "a/b" { policy = "write" denied_parameters = { y = [] } }`))
	join := func(loads int) *policy.ACL {
		return policy.Join([]policy.Part{grants.Part(grants), limits.Part(&countingSource{limits, loads})})
	}

	// The policy is loaded once for its capabilities, and again for its restrictions. A failure at any of these steps must refuse.
	for loads := range 5 {
		d := join(loads).Check(policy.Request{Path: "a/b", Capability: policy.Update, Params: map[string]any{"y": 1}})
		if d.Allowed {
			t.Errorf("with a failure after %d loads: got %+v, want a refusal", loads, d)
		}
		if loads == 0 && !d.Unavailable {
			t.Errorf("with a failure after %d loads: got %+v, want it marked as unavailable", loads, d)
		}
	}

	a := join(0)
	got := a.Capabilities("a/b")
	if !slices.Equal(got, []string{"deny"}) {
		t.Errorf("got the capabilities %v, want deny", got)
	}
	if a.Reaches("a") {
		t.Error("the folder a is reached, want it not to be")
	}
	if a.Rules() != nil {
		t.Errorf("got the rules %v, want none", a.Rules())
	}
	if d := a.Check(policy.Request{Path: "c/d", Capability: policy.Read}); !d.Allowed {
		t.Errorf("a path in another folder: got %+v, want allowed", d)
	}
}

func TestACheckLoadsFewOfManyPolicies(t *testing.T) {
	var parts []policy.Part
	var sources []*countingSource
	for i := range 1000 {
		c := policy.Compile(mustParse(t, fmt.Sprintf(`path "secret/team-%d/*" { policy = "read" }`, i)))
		sources = append(sources, &countingSource{c, 1})
		parts = append(parts, c.Part(sources[i]))
	}

	if d := policy.Join(parts).Check(policy.Request{Path: "secret/team-500/x", Capability: policy.Read}); !d.Allowed {
		t.Fatalf("got %+v, want allowed", d)
	}
	if loaded := slices.DeleteFunc(sources, func(s *countingSource) bool { return s.left == 1 }); len(loaded) > 30 {
		t.Errorf("got %d policies loaded, want a few", len(loaded))
	}
}

// TestNoByteOfAPathIsAWildcard checks the bytes that cannot occur in a policy, and have a meaning in its compiled form.
func TestNoByteOfAPathIsAWildcard(t *testing.T) {
	a := acl(t, `path "a/+/c" { policy = "read" } path "a/b/d" { policy = "read" }`)
	for _, odd := range []string{"\xfc", "\xfd", "\xfe", "\xff"} {
		matches := a.Check(policy.Request{Path: "a/" + odd + "/c", Capability: policy.Read}).Allowed
		other := a.Check(policy.Request{Path: "a/" + odd + "/d", Capability: policy.Read}).Allowed
		if !matches {
			t.Errorf("a + does not match the segment %q", odd)
		}
		if other {
			t.Errorf("the segment %q matches b, want it to be an ordinary segment", odd)
		}
	}
}
