package policy_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/internal/policy"
)

func TestReaches(t *testing.T) {
	tests := map[string]struct {
		text    string
		reached []string
		not     []string
	}{
		"nothing granted":   {`path "a/b" {} path "b/*" { policy = "deny" }`, nil, []string{"", "a", "a/b", "b", "b/c"}},
		"the folder itself": {`path "a" { policy = "read" }`, []string{"", "a", "a/"}, []string{"b", "a/b", "ab"}},
		"a listing of it":   {`path "a/b/" { capabilities = ["list"] }`, []string{"a", "a/b", "a/b/"}, []string{"a/bc"}},
		"far below": {`path "a/b/c/d" { policy = "read" }`, []string{"", "a", "a/b/", "a/b/c/d"},
			[]string{"a/c", "a/b/d"}},
		"a star below":      {`path "a/b/c*" { policy = "read" }`, []string{"", "a", "a/b/cd/e"}, []string{"a/c", "a/b/d"}},
		"a star above":      {`path "a*" { policy = "read" }`, []string{"", "a", "ab/c"}, []string{"b"}},
		"a plus within":     {`path "+/b/c" { policy = "read" }`, []string{"", "x", "x/b", "x/b/c"}, []string{"x/c", "x/b/d"}},
		"a plus and a star": {`path "x/+/b*" { policy = "read" }`, []string{"x", "x/y", "x/y/bz/q"}, []string{"y", "x/y/c"}},
		"overruled everywhere": {`path "+/b" { policy = "read" } path "a/*" { policy = "deny" }`, []string{"", "c"},
			[]string{"a", "a/b"}},
		"not overruled in one place": {`path "+/b" { policy = "read" } path "a/+/*" { policy = "deny" }`, []string{"a", "a/b"},
			[]string{"a/b/c"}},
		"overruled but for a depth": {`path "*" { policy = "read" } path "a" {} path "a/+" { policy = "deny" } path "a/+/+" {}`,
			[]string{"a", "a/b"}, nil},
		"all depths are overruled": {`path "*" { policy = "read" } path "a/*" { policy = "deny" } path "a" {}`, []string{"", "b"},
			[]string{"a", "a/b"}},
		"what only a listing reaches": {`path "a/b" {} path "+/b" { capabilities = ["list"] }`, []string{"a", "a/b"}, []string{"a/b/c"}},
	}

	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			a := acl(t, tt.text)
			for _, folder := range tt.reached {
				if !a.Reaches(folder) {
					t.Errorf("%q: got not reached, want reached by %s", folder, tt.text)
				}
			}
			for _, folder := range tt.not {
				if a.Reaches(folder) {
					t.Errorf("%q: got reached, want not by %s", folder, tt.text)
				}
			}
		})
	}

	root := policy.NewACL(policy.Root())
	if !root.Reaches("x") {
		t.Error("root does not reach x")
	}
	if root.Rules() != nil {
		t.Errorf("root has the rules %v, want none", root.Rules())
	}
	none := policy.NewACL()
	if none.Reaches("") {
		t.Error("an ACL without a policy reaches the top folder")
	}
	if (*policy.ACL)(nil).Reaches("x") {
		t.Error("a nil ACL reaches x")
	}
	if (*policy.ACL)(nil).Rules() != nil {
		t.Error("a nil ACL has rules")
	}
}

// TestReachesIsThatSomePathIsGranted checks every path that could make a difference: below a folder, with up to more
// segments than any pattern has, made of all literal segments of the patterns and of one that occurs in none. A path with
// two slashes in a row may give either result, since no request has such a path.
func TestReachesIsThatSomePathIsGranted(t *testing.T) {
	segments := []string{"a", "b", "", "z", "az", "bz"}
	level, tails := segments, slices.Clone(segments)
	for range 3 {
		var next []string
		for _, head := range level {
			for _, s := range segments {
				next = append(next, head+"/"+s)
			}
		}
		level, tails = next, append(tails, next...)
	}

	rapid.Check(t, func(t *rapid.T) {
		var rules []policy.Rule
		for i := range rapid.IntRange(1, 6).Draw(t, "rules") {
			pattern := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "", "+", "+"}), 0, 3).Draw(t, "pattern")
			r := drawRule(t, strings.Join(pattern, "/"))
			r.Line = i + 1
			if rapid.Bool().Draw(t, "nothing") {
				r.Capabilities = rapid.SampledFrom([]policy.Capability{policy.Deny, 0, policy.List}).Draw(t, "little")
			}
			rules = append(rules, r)
		}
		a := policy.NewACL(&policy.Policy{Rules: rules})
		folder := strings.Join(rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "z"}), 0, 2).Draw(t, "folder"), "/")

		granted, usable := "", ""
		for _, tail := range tails {
			for _, path := range []string{folder, folder + "/" + tail, folder + "/" + tail + "/"} {
				if caps := a.Capabilities(path); caps[0] != "deny" {
					granted = fmt.Sprintf("%v on %q", caps, path)
					if !strings.Contains(strings.TrimLeft(path, "/"), "//") {
						usable = granted
					}
				}
			}
		}

		switch got := a.Reaches(folder); {
		case got && granted == "":
			t.Fatalf("%q is reached, but nothing in it is granted\nrules %+v", folder, rules)
		case !got && usable != "":
			t.Fatalf("%q is not reached, but granted is %q\nrules %+v", folder, usable, rules)
		}
	})
}

// BenchmarkReaches measures a question that is asked for each mount when a token lists the mounts it may see. It must not
// visit all rules.
func BenchmarkReaches(b *testing.B) {
	a := policy.NewACL(thousandPolicies(b)...)
	a.Reaches("warm") // the first call sorts the patterns
	for name, folder := range map[string]string{"literal": "team-999", "plus": "team-500/x/svc-95", "none": "elsewhere/x/y/z"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				a.Reaches(folder)
			}
		})
	}
}

// TestReachesIsBounded checks that the author of policies cannot make a check expensive, with a thousand overruled patterns
// of a thousand segments. Each path that is tried is built anew, so the allocated memory measures the work.
func TestReachesIsBounded(t *testing.T) {
	rules := []policy.Rule{{Path: "a/*", Capabilities: policy.Deny}, {Path: "a", Capabilities: policy.Deny}}
	for i := range 1000 {
		rules = append(rules, policy.Rule{Path: strings.Repeat("+/", 1000) + fmt.Sprint(i) + "*", Capabilities: policy.Read})
	}
	a := policy.NewACL(&policy.Policy{Rules: rules})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if a.Reaches("a") {
		t.Error("got reached, want not: all of it is denied")
	}
	runtime.ReadMemStats(&after)
	if mb := (after.TotalAlloc - before.TotalAlloc) >> 20; mb > 64 {
		t.Errorf("it allocated %d MiB, want at most 64; trying all paths takes gigabytes", mb)
	}
}

func TestManyFoldersShareOneBound(t *testing.T) {
	rules := []policy.Rule{{Path: "a/*", Capabilities: policy.Deny}, {Path: "b/c/creds", Capabilities: policy.Read}}
	for i := range 1000 {
		rules = append(rules, policy.Rule{Path: strings.Repeat("+/", 1000) + fmt.Sprint(i) + "*", Capabilities: policy.Read})
	}
	reacher := policy.NewACL(&policy.Policy{Rules: rules}).Reacher()

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range 100 {
		if reacher.Reaches(fmt.Sprint("a/", i)) {
			t.Fatal("got reached, want not: all of it is denied")
		}
	}
	runtime.ReadMemStats(&after)
	if mb := (after.TotalAlloc - before.TotalAlloc) >> 20; mb > 64 {
		t.Errorf("it allocated %d MiB, want at most the 64 of one folder", mb)
	}

	if !reacher.Reaches("b/c") {
		t.Error("an ordinary rule is no longer found once the bound is used up")
	}
}
