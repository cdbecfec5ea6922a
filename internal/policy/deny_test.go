package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/policy"
)

// rulesOf returns a policy for rules such as "secret/* read,list". A third word is a further argument.
func rulesOf(t testing.TB, rules ...string) *policy.Policy {
	t.Helper()
	var text strings.Builder
	for _, rule := range rules {
		words := strings.SplitN(rule+" ", " ", 3)
		capabilities := strings.FieldsFunc(words[1], func(r rune) bool { return r == ',' })
		fmt.Fprintf(&text, "path %q { capabilities = %s %s }\n", words[0], printValue(append([]string{}, capabilities...)), words[2])
	}
	return mustParse(t, text.String())
}

func TestAGrantThatCoversADenyIsIgnored(t *testing.T) {
	for name, tt := range map[string]struct {
		rules      []string
		path, want string
	}{
		"a prefix":             {[]string{"s/* read", "s/+/private/* deny"}, "s/a/private/k", "deny"},
		"beside the deny":      {[]string{"s/* read", "s/+/private/* deny"}, "s/a/public/k", "read"},
		"a list":               {[]string{"s/* list", "s/+/private/* deny"}, "s/a/private/", "deny"},
		"the list above":       {[]string{"s/* list", "s/+/private/* deny"}, "s/a/", "list"},
		"several grants":       {[]string{"s/* read", "s/+/* update", "s/+/+/private/* deny"}, "s/a/b/private/k", "deny"},
		"every namespace":      {[]string{"* read", "+/sys/auth/* deny"}, "shop/sys/auth/x", "deny"},
		"templates":            {[]string{loginName + "/* read", loginName + "/+/x/* deny"}, "ann/a/x/k", "deny"},
		"a value in the deny":  {[]string{"s/* read", "s/+/" + loginName + "/* deny"}, "s/a/ann/k", "deny"},
		"a narrower grant":     {[]string{"s/* read", "s/+/private/* deny", "s/a/private/k update"}, "s/a/private/k", "update"},
		"an overlapping grant": {[]string{"s/a/* read", "s/+/private/* deny"}, "s/a/private/k", "read"},
		"the next grant":       {[]string{"s/* read,list", "s/+/b/* read,update", "s/+/+/private/* deny"}, "s/a/b/private/k", "read"},
	} {
		var singles []*policy.Policy
		for _, rule := range tt.rules {
			singles = append(singles, rulesOf(t, rule))
		}

		for _, a := range []*policy.ACL{policy.NewACL(rulesOf(t, tt.rules...)), policy.NewACL(singles...)} {
			if got := strings.Join(a.For(loginAs("ann")).Capabilities(tt.path), ","); got != tt.want {
				t.Errorf("%s: got %s on %s, want %s", name, got, tt.path, tt.want)
			}
		}
	}
}

func TestTheRestrictionsOfAnIgnoredGrantHold(t *testing.T) {
	a := policy.NewACL(rulesOf(t, "s/* update denied_parameters = { x = [] }", "s/+/b/* update", "s/+/+/private/* deny"))

	d := a.Check(policy.Request{Path: "s/a/b/private/k", Capability: policy.Update, Params: map[string]any{"x": 1}})
	if d.Refusal != policy.BadParameter || d.Rule != "s/*" {
		t.Errorf("got %+v, want the parameter refused by s/*", d)
	}
}

func TestACoveredDenyLimitsTheReach(t *testing.T) {
	a := policy.NewACL(rulesOf(t, "s/* read", "s/+/private/* deny", "t/* read", "t/+/* deny", "t/+ deny"))

	for folder, want := range map[string]bool{"s": true, "s/a": true, "s/a/private/x": false, "t": false} {
		if got := a.Reaches(folder); got != want {
			t.Errorf("%s is reached: got %v, want %v", folder, got, want)
		}
	}
}

// Comparing each grant with each deny would take quadratic time.
func TestVeryManyMatchingDeniesDeny(t *testing.T) {
	path := strings.Repeat("a/", 30)
	for denies, want := range map[int]string{16: "read", 17: "deny"} {
		rules := []string{"* read", "+/a/* read"}
		for i := range denies {
			rules = append(rules, strings.Repeat("+/", 2+i)+"* deny")
		}

		// A deny that two policies have counts once.
		if got := policy.NewACL(rulesOf(t, rules...), rulesOf(t, rules...)).Capabilities(path); got[0] != want {
			t.Errorf("with %d denies: got %v, want %s", denies, got, want)
		}
	}
}
